package access

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	promapi "github.com/prometheus/client_golang/api"
	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/approval/rules"
)

// checkTimeout bounds one check. All of a cluster's run at the same time.
const checkTimeout = 10 * time.Second

// EvaluateChecks returns a result for each check, in the same order. An error makes a check unknown.
func (p *Provider) EvaluateChecks(ctx context.Context, cluster desired.Cluster, checks []rules.Check) []validation.CheckResult {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	results := make([]validation.CheckResult, len(checks))
	var all sync.WaitGroup
	for i, check := range checks {
		all.Go(func() {
			r := &results[i]
			if check = check.For(cluster.Name); check.Alarm != "" {
				r.State, r.Message = p.evaluateAlarm(ctx, cluster, check.Alarm)
			} else {
				r.State, r.Message = evaluateQuery(ctx, check)
			}
			r.Name = check.Name
		})
	}
	all.Wait()
	return results
}

func (p *Provider) evaluateAlarm(ctx context.Context, cluster desired.Cluster, name string) (validation.CheckState, string) {
	c, err := p.clients(ctx, cluster)
	if err != nil {
		return validation.Unknown, awsapi.Explain(err)
	}
	out, err := c.reader.CloudWatch.DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{
		AlarmNames: []string{name}, AlarmTypes: []cwtypes.AlarmType{cwtypes.AlarmTypeMetricAlarm, cwtypes.AlarmTypeCompositeAlarm},
	})
	var state cwtypes.StateValue
	switch {
	case err != nil:
		return validation.Unknown, awsapi.Explain(err)
	case len(out.MetricAlarms) > 0:
		state = out.MetricAlarms[0].StateValue
	case len(out.CompositeAlarms) > 0:
		state = out.CompositeAlarms[0].StateValue
	default:
		return validation.Unknown, "there is no alarm " + name + " in " + cluster.Region
	}
	states := map[cwtypes.StateValue]validation.CheckState{cwtypes.StateValueOk: validation.Passing, cwtypes.StateValueAlarm: validation.Failing}
	return states[state], fmt.Sprintf("alarm %s is in state %s", name, state)
}

// evaluateQuery never quotes labels or a response body: its message ends up in a commit status.
func evaluateQuery(ctx context.Context, check rules.Check) (validation.CheckState, string) {
	client, err := promapi.NewClient(promapi.Config{Address: check.Prometheus})
	if err != nil {
		return validation.Unknown, err.Error()
	}
	result, _, err := promv1.NewAPI(client).Query(ctx, check.Query, time.Time{})
	if err != nil {
		if request, is := errors.AsType[*url.Error](err); is {
			err = request.Err // the URL would fill the status
		}
		return validation.Unknown, err.Error()
	}
	return compareSamples(result, check.Max)
}

// compareSamples does not take an empty result for a good one: a misspelt metric would never fail.
func compareSamples(result model.Value, limit float64) (validation.CheckState, string) {
	samples, _ := result.(model.Vector)
	if scalar, is := result.(*model.Scalar); is {
		samples = model.Vector{{Value: scalar.Value}}
	}
	state := validation.Unknown
	message := "the query returns no number"
	for _, sample := range samples {
		if value := float64(sample.Value); value > limit {
			return validation.Failing, fmt.Sprintf("%.4g is above the maximum of %g", value, limit)
		} else if !math.IsNaN(value) && sample.Histogram == nil {
			state = validation.Passing
			message = ""
		}
	}
	return state, message
}
