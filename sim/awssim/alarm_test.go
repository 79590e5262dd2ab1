package awssim_test

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asg "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	cw "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/google/go-cmp/cmp"
)

const topic = "arn:aws:sns:us-east-1:123456789012:alarms"

// alarmFixture is a scalingFixture with an alarm. The alarm fires if the group has fewer than two instances in service for two
// out of three minutes.
type alarmFixture struct {
	*scalingFixture
	cw *cw.Client
}

func newAlarmFixture(t *testing.T, metrics ...string) alarmFixture {
	t.Helper()
	f := newScalingFixture(t)
	w := alarmFixture{f, cw.NewFromConfig(f.aws)}
	f.createGroupAndWait(t, "masters", 2, 2)
	if len(metrics) > 0 {
		call(f.asg.EnableMetricsCollection(t.Context(), &asg.EnableMetricsCollectionInput{
			AutoScalingGroupName: aws.String("masters"), Granularity: aws.String("1Minute"), Metrics: metrics,
		})).must(t)
	}
	w.put(t, w.lostInstanceAlarm())
	return w
}

func (w alarmFixture) lostInstanceAlarm() *cw.PutMetricAlarmInput {
	return &cw.PutMetricAlarmInput{
		AlarmName: aws.String("lost"), Namespace: aws.String("AWS/AutoScaling"), MetricName: aws.String("GroupInServiceInstances"),
		Dimensions: []cwtypes.Dimension{{Name: aws.String("AutoScalingGroupName"), Value: aws.String("masters")}},
		Statistic:  cwtypes.StatisticMinimum, ComparisonOperator: cwtypes.ComparisonOperatorLessThanThreshold, Threshold: aws.Float64(2),
		Period: aws.Int32(60), EvaluationPeriods: aws.Int32(3), DatapointsToAlarm: aws.Int32(2), TreatMissingData: aws.String("breaching"),
		AlarmActions: []string{topic}, OKActions: []string{topic}, Tags: []cwtypes.Tag{{Key: aws.String("team"), Value: aws.String("blue")}},
	}
}

func (w alarmFixture) put(t *testing.T, in *cw.PutMetricAlarmInput) {
	t.Helper()
	call(w.cw.PutMetricAlarm(t.Context(), in)).must(t)
}

func (w alarmFixture) alarm(t *testing.T) cwtypes.MetricAlarm {
	t.Helper()
	out := call(w.cw.DescribeAlarms(t.Context(), &cw.DescribeAlarmsInput{AlarmNames: []string{"lost"}})).must(t)
	if len(out.MetricAlarms) != 1 {
		t.Fatalf("got %d alarms, want 1", len(out.MetricAlarms))
	}
	return out.MetricAlarms[0]
}

func (w alarmFixture) wantState(t *testing.T, want cwtypes.StateValue) {
	t.Helper()
	if got := w.alarm(t).StateValue; got != want {
		t.Errorf("at %s the alarm is %s, want %s", w.clock.Now().Format(time.TimeOnly), got, want)
	}
}

func TestAlarmFiresOnInstanceLossAndRecovers(t *testing.T) {
	w := newAlarmFixture(t, "GroupInServiceInstances")
	w.wantState(t, cwtypes.StateValueInsufficientData)
	w.clock.Advance(time.Minute)
	w.wantState(t, cwtypes.StateValueOk)

	call(w.asg.SuspendProcesses(t.Context(), &asg.SuspendProcessesInput{AutoScalingGroupName: aws.String("masters"), ScalingProcesses: []string{"Launch"}})).must(t)
	instance := w.describe(t, "masters").Instances[0].InstanceId
	call(w.asg.TerminateInstanceInAutoScalingGroup(t.Context(), &asg.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: instance, ShouldDecrementDesiredCapacity: aws.Bool(false),
	})).must(t)
	w.clock.Advance(time.Minute)
	w.wantState(t, cwtypes.StateValueOk) // one breaching data point is not enough
	w.clock.Advance(time.Minute)
	w.wantState(t, cwtypes.StateValueAlarm)

	call(w.asg.ResumeProcesses(t.Context(), &asg.ResumeProcessesInput{AutoScalingGroupName: aws.String("masters"), ScalingProcesses: []string{"Launch"}})).must(t)
	w.clock.Advance(5 * time.Minute)
	w.wantState(t, cwtypes.StateValueOk)
	var sent []string
	for _, n := range w.Notifications() {
		sent = append(sent, n.Topic+" "+n.Alarm+" "+n.State)
	}
	if diff := cmp.Diff([]string{topic + " lost OK", topic + " lost ALARM", topic + " lost OK"}, sent); diff != "" {
		t.Error(diff)
	}
}

func TestAlarmWithoutDataFollowsTreatMissingData(t *testing.T) {
	for treat, want := range map[string]cwtypes.StateValue{
		"breaching": cwtypes.StateValueAlarm, "notBreaching": cwtypes.StateValueOk,
		"missing": cwtypes.StateValueInsufficientData, "ignore": cwtypes.StateValueInsufficientData,
	} {
		t.Run(treat, func(t *testing.T) {
			w := newAlarmFixture(t) // the group collects nothing
			in := w.lostInstanceAlarm()
			in.TreatMissingData = &treat
			w.put(t, in)
			w.clock.Advance(5 * time.Minute)
			w.wantState(t, want)
		})
	}
}

func TestSilencedAlarmSendsNothing(t *testing.T) {
	w := newAlarmFixture(t)
	call(w.cw.DisableAlarmActions(t.Context(), &cw.DisableAlarmActionsInput{AlarmNames: []string{"lost"}})).must(t)
	w.clock.Advance(5 * time.Minute)
	w.wantState(t, cwtypes.StateValueAlarm)
	if sent := w.Notifications(); len(sent) > 0 {
		t.Errorf("notifications = %v, want none", sent)
	}
}

func TestAlarmsAreFoundByPrefixAndKeepTheirTags(t *testing.T) {
	w := newAlarmFixture(t)
	again := w.lostInstanceAlarm()
	again.Tags = []cwtypes.Tag{{Key: aws.String("team"), Value: aws.String("red")}}
	w.put(t, again)
	for _, name := range []string{"a/2", "a/1", "b/1"} {
		in := w.lostInstanceAlarm()
		in.AlarmName = &name
		w.put(t, in)
	}
	var found []string
	pages := cw.NewDescribeAlarmsPaginator(w.cw, &cw.DescribeAlarmsInput{AlarmNamePrefix: aws.String("a/"), MaxRecords: aws.Int32(1)})
	for pages.HasMorePages() {
		for _, a := range call(pages.NextPage(t.Context())).must(t).MetricAlarms {
			found = append(found, *a.AlarmName)
		}
	}
	if diff := cmp.Diff([]string{"a/1", "a/2"}, found); diff != "" {
		t.Error(diff)
	}

	arn := w.alarm(t).AlarmArn
	call(w.cw.TagResource(t.Context(), &cw.TagResourceInput{ResourceARN: arn, Tags: []cwtypes.Tag{{Key: aws.String("a"), Value: aws.String("b")}}})).must(t)
	call(w.cw.UntagResource(t.Context(), &cw.UntagResourceInput{ResourceARN: arn, TagKeys: []string{"a"}})).must(t)
	tags := call(w.cw.ListTagsForResource(t.Context(), &cw.ListTagsForResourceInput{ResourceARN: arn})).must(t).Tags
	if len(tags) != 1 || *tags[0].Value != "blue" {
		t.Errorf("tags = %+v, want only team=blue: a second PutMetricAlarm must not change tags", tags)
	}
}

func TestCloudWatchRejectsInvalidRequests(t *testing.T) {
	w := newAlarmFixture(t)
	put := func(change func(*cw.PutMetricAlarmInput)) error {
		in := w.lostInstanceAlarm()
		change(in)
		_, err := w.cw.PutMetricAlarm(t.Context(), in)
		return err
	}
	_, gone := w.cw.DeleteAlarms(t.Context(), &cw.DeleteAlarmsInput{AlarmNames: []string{"lost", "none"}})
	_, untagged := w.cw.ListTagsForResource(t.Context(), &cw.ListTagsForResourceInput{ResourceARN: aws.String("arn:aws:cloudwatch:us-east-1:123456789012:alarm:none")})
	_, both := w.cw.DescribeAlarms(t.Context(), &cw.DescribeAlarmsInput{AlarmNames: []string{"a"}, AlarmNamePrefix: aws.String("a")})
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"an odd period":          {put(func(in *cw.PutMetricAlarmInput) { in.Period = aws.Int32(45) }), "InvalidParameterValue"},
		"more than a day":        {put(func(in *cw.PutMetricAlarmInput) { in.EvaluationPeriods = aws.Int32(1500) }), "InvalidParameterValue"},
		"more points than looks": {put(func(in *cw.PutMetricAlarmInput) { in.DatapointsToAlarm = aws.Int32(4) }), "InvalidParameterValue"},
		"no threshold":           {put(func(in *cw.PutMetricAlarmInput) { in.Threshold = nil }), "MissingParameter"},
		"an action of no ARN":    {put(func(in *cw.PutMetricAlarmInput) { in.AlarmActions = []string{"me"} }), "InvalidParameterValue"},
		"no such alarm":          {gone, "ResourceNotFound"},
		"no such resource":       {untagged, "ResourceNotFoundException"},
		"two ways to ask":        {both, "InvalidParameterCombination"},
	} {
		if errorCode(c.err) != c.want {
			t.Errorf("%s: got error %v, want %s", name, c.err, c.want)
		}
	}
	w.alarm(t) // DeleteAlarms deletes nothing if one of the alarms does not exist
}

// AWS creates and deletes the alarms of a target tracking policy itself.
func TestScalingPolicyCreatesAndDeletesItsAlarms(t *testing.T) {
	w := newAlarmFixture(t)
	policy := &asg.PutScalingPolicyInput{AutoScalingGroupName: aws.String("masters"), PolicyName: aws.String("cpu"), PolicyType: aws.String("TargetTrackingScaling"),
		TargetTrackingConfiguration: &types.TargetTrackingConfiguration{TargetValue: aws.Float64(50),
			PredefinedMetricSpecification: &types.PredefinedMetricSpecification{PredefinedMetricType: types.MetricTypeASGAverageCPUUtilization}}}
	count := func() int {
		return len(call(w.cw.DescribeAlarms(t.Context(), &cw.DescribeAlarmsInput{AlarmNamePrefix: aws.String("TargetTracking-masters-")})).must(t).MetricAlarms)
	}
	call(w.asg.PutScalingPolicy(t.Context(), policy)).must(t)
	if count() != 2 {
		t.Errorf("got %d alarms after creating the policy, want 2", count())
	}
	call(w.asg.DeletePolicy(t.Context(), &asg.DeletePolicyInput{AutoScalingGroupName: aws.String("masters"), PolicyName: aws.String("cpu")})).must(t)
	if count() != 0 {
		t.Errorf("got %d alarms after deleting the policy, want 0", count())
	}
	call(w.asg.PutScalingPolicy(t.Context(), policy)).must(t)
	call(w.asg.DeleteAutoScalingGroup(t.Context(), &asg.DeleteAutoScalingGroupInput{AutoScalingGroupName: aws.String("masters"), ForceDelete: aws.Bool(true)})).must(t)
	w.clock.Advance(10 * time.Minute)
	if count() != 0 {
		t.Errorf("got %d alarms after deleting the group, want 0", count())
	}
}
