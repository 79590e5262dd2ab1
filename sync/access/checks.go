package access

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	promapi "github.com/prometheus/client_golang/api"
	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/rules"
)

// checkTimeout limits the time to evaluate a cluster's health checks, which run concurrently.
const checkTimeout = 10 * time.Second

// EvaluateChecks evaluates CloudWatch alarms and Prometheus queries, and returns the results in the order of checks. A check that
// cannot be evaluated has the state Unknown.
func (a *Accounts) EvaluateChecks(ctx context.Context, cluster desired.Cluster, checks []rules.Check) []actual.CheckResult {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	results := make([]actual.CheckResult, len(checks))
	var wg sync.WaitGroup
	for i, check := range checks {
		wg.Go(func() {
			check = check.ForCluster(cluster.Name)
			result := &results[i]
			result.Name = check.Name
			result.Source = fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendln(nil, check.Alarm, check.Prometheus, check.Query)))

			if check.Alarm != "" {
				result.State, result.Message = a.evaluateAlarm(ctx, cluster, check.Alarm)
			} else {
				result.State, result.Message = evaluateQuery(ctx, check)
			}
		})
	}
	wg.Wait()
	return results
}

// evaluateAlarm returns the state of a CloudWatch alarm, and a message about it.
func (a *Accounts) evaluateAlarm(ctx context.Context, cluster desired.Cluster, name string) (actual.CheckState, string) {
	opened, err := a.clusterClients(ctx, cluster)
	if err != nil {
		return actual.CheckUnknown, awscall.Explain(err)
	}

	out, err := opened.reader.CloudWatch.DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{
		AlarmNames: []string{name},
		AlarmTypes: []cwtypes.AlarmType{cwtypes.AlarmTypeMetricAlarm, cwtypes.AlarmTypeCompositeAlarm},
	})
	if err != nil {
		return actual.CheckUnknown, awscall.Explain(err)
	}

	var state cwtypes.StateValue
	switch {
	case len(out.MetricAlarms) > 0:
		state = out.MetricAlarms[0].StateValue
	case len(out.CompositeAlarms) > 0:
		state = out.CompositeAlarms[0].StateValue
	default:
		return actual.CheckUnknown, "there is no alarm " + name + " in " + cluster.Region
	}

	message := fmt.Sprintf("alarm %s is in state %s", name, state)
	switch state {
	case cwtypes.StateValueOk:
		return actual.CheckPassing, message
	case cwtypes.StateValueAlarm:
		return actual.CheckFailing, message
	default:
		return actual.CheckUnknown, message
	}
}

// evaluateQuery runs a Prometheus check and returns its state and a message. The message ends up in a commit status, so it must
// not quote labels or the response body.
func evaluateQuery(ctx context.Context, check rules.Check) (actual.CheckState, string) {
	client, err := promapi.NewClient(promapi.Config{Address: check.Prometheus})
	if err != nil {
		return actual.CheckUnknown, err.Error()
	}

	result, _, err := promv1.NewAPI(client).Query(ctx, check.Query, time.Time{})
	if err != nil {
		return actual.CheckUnknown, printable.WithoutURL(err).Error() // the URL would fill the status
	}
	return compareSamples(result, check.Max)
}

// compareSamples fails if any sample is above limit. A result without a number is Unknown, not Passing, because a misspelled
// metric would otherwise never fail.
func compareSamples(result model.Value, limit float64) (actual.CheckState, string) {
	samples, _ := result.(model.Vector)
	if scalar, ok := result.(*model.Scalar); ok {
		samples = model.Vector{{Value: scalar.Value}}
	}

	state := actual.CheckUnknown
	message := "the query returns no number"
	for _, sample := range samples {
		value := float64(sample.Value)
		if value > limit {
			return actual.CheckFailing, fmt.Sprintf("%.4g is above the maximum of %g", value, limit)
		}
		if !math.IsNaN(value) && sample.Histogram == nil {
			state = actual.CheckPassing
			message = ""
		}
	}
	return state, message
}
