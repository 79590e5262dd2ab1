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
	"github.com/quorate/quorate/sync/rules"
)

// checkTimeout limits the time to evaluate a cluster's health checks, which run concurrently.
const checkTimeout = 10 * time.Second

// EvaluateChecks evaluates CloudWatch alarms and Prometheus queries, and returns the results in the order of checks. A check that
// cannot be evaluated has the state Unknown.
func (p *Provider) EvaluateChecks(ctx context.Context, cluster desired.Cluster, checks []rules.Check) []validation.CheckResult {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	results := make([]validation.CheckResult, len(checks))
	var wg sync.WaitGroup
	for i, check := range checks {
		wg.Go(func() {
			r := &results[i]
			check = check.ForCluster(cluster.Name)
			if check.Alarm != "" {
				r.State, r.Message = p.evaluateAlarm(ctx, cluster, check.Alarm)
			} else {
				r.State, r.Message = evaluateQuery(ctx, check)
			}
			r.Name = check.Name
		})
	}
	wg.Wait()
	return results
}

func (p *Provider) evaluateAlarm(ctx context.Context, cluster desired.Cluster, name string) (validation.CheckState, string) {
	c, err := p.clusterClients(ctx, cluster)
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

// evaluateQuery runs a Prometheus check and returns its state and a message. The message ends up in a commit status, so it must
// not quote labels or the response body.
func evaluateQuery(ctx context.Context, check rules.Check) (validation.CheckState, string) {
	client, err := promapi.NewClient(promapi.Config{Address: check.Prometheus})
	if err != nil {
		return validation.Unknown, err.Error()
	}
	result, _, err := promv1.NewAPI(client).Query(ctx, check.Query, time.Time{})
	if err != nil {
		if urlErr, ok := errors.AsType[*url.Error](err); ok {
			err = urlErr.Err // the URL would fill the status
		}
		return validation.Unknown, err.Error()
	}
	return compareSamples(result, check.Max)
}

// compareSamples fails if any sample is above limit. A result without a number is Unknown, not Passing, because a misspelled
// metric would otherwise never fail.
func compareSamples(result model.Value, limit float64) (validation.CheckState, string) {
	samples, _ := result.(model.Vector)
	if scalar, ok := result.(*model.Scalar); ok {
		samples = model.Vector{{Value: scalar.Value}}
	}
	state := validation.Unknown
	message := "the query returns no number"
	for _, sample := range samples {
		value := float64(sample.Value)
		if value > limit {
			return validation.Failing, fmt.Sprintf("%.4g is above the maximum of %g", value, limit)
		}
		if !math.IsNaN(value) && sample.Histogram == nil {
			state = validation.Passing
			message = ""
		}
	}
	return state, message
}
