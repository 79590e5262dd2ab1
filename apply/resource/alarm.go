package resource

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

var alarmBusy = BusyWith("the alarm")

// Alarms are bound to their names.
func (e env) alarms() row {
	a := alarms{e}
	return handled(handler[topology.Alarm]{
		// It checks first, because PutMetricAlarm would take over a stranger's alarm.
		make: func(ctx context.Context, t task[topology.Alarm]) (string, error) {
			if err := a.free(ctx, t.want); err != nil {
				return "", err
			}
			return t.want.Name, a.put(ctx, t)
		},
		tag:    a.tag,
		fields: []field[topology.Alarm]{{"*", a.put, later}},
		remove: calling(a.clients.CloudWatch.DeleteAlarms, func(t task[topology.Alarm], in *cloudwatch.DeleteAlarmsInput) { in.AlarmNames = []string{t.have.Name} }),
		late:   alarmBusy, inUse: alarmBusy,
	})
}

type alarms struct{ env }

// free checks that no foreign alarm has the name.
func (a alarms) free(ctx context.Context, want topology.Alarm) error {
	arn, err := a.arn(ctx, want.Name)
	if err != nil || arn == nil {
		return err
	}
	tags, err := a.clients.CloudWatch.ListTagsForResource(ctx, &cloudwatch.ListTagsForResourceInput{ResourceARN: arn})
	if err != nil {
		return WaitIfBusy(err, tagsLate)
	}
	if !slices.ContainsFunc(tags.Tags, func(t cwtypes.Tag) bool { return owns(a.cluster, t.Key, t.Value) }) {
		return foreignNameError(want.Ref(), errors.New("CloudWatch has an alarm of that name"))
	}
	return nil
}

// arn is nil if there is no such alarm.
func (a alarms) arn(ctx context.Context, name string) (*string, error) {
	out, err := a.clients.CloudWatch.DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{AlarmNames: []string{name}})
	if err != nil || len(out.MetricAlarms) == 0 {
		return nil, err
	}
	return out.MetricAlarms[0].AlarmArn, nil
}

// put makes the alarm, or makes the one of its name what is wanted; AWS takes the tags
// for a new one only.
func (a alarms) put(ctx context.Context, t task[topology.Alarm]) error {
	want := t.want
	_, err := a.clients.CloudWatch.PutMetricAlarm(ctx, &cloudwatch.PutMetricAlarmInput{
		AlarmName: &want.Name, AlarmDescription: awsapi.Present(want.Description), Tags: alarmTags(want.Tags),
		Namespace: &want.Namespace, MetricName: &want.Metric, Dimensions: dimensionsOf(t), Statistic: cwtypes.Statistic(want.Statistic),
		ComparisonOperator: cwtypes.ComparisonOperator(want.Comparison), Threshold: &want.Threshold, Period: aws.Int32(int32(want.Period)),
		EvaluationPeriods: aws.Int32(int32(want.Periods)), DatapointsToAlarm: aws.Int32(int32(want.Datapoints)), TreatMissingData: &want.MissingData,
		AlarmActions: want.AlarmActions, OKActions: want.OKActions, InsufficientDataActions: want.NoDataActions, ActionsEnabled: &want.Enabled,
	})
	return err
}

// dimensionsOf names what is watched as CloudWatch does: a group by its name, what is
// behind a load balancer by the end of its ARN.
func dimensionsOf(t task[topology.Alarm]) []cwtypes.Dimension {
	watched := aws.ToString(t.idOf(t.want.Watches))
	if t.want.Watches.Kind == topology.KindAutoScalingGroup {
		return []cwtypes.Dimension{{Name: aws.String("AutoScalingGroupName"), Value: &watched}}
	}
	_, balancer, _ := strings.Cut(aws.ToString(t.idOf(t.want.LoadBalancer)), ":loadbalancer/")
	return []cwtypes.Dimension{
		{Name: aws.String("TargetGroup"), Value: aws.String(watched[strings.LastIndex(watched, ":")+1:])},
		{Name: aws.String("LoadBalancer"), Value: &balancer},
	}
}

func (a alarms) tag(ctx context.Context, name string, tags tagChange) error {
	arn, err := a.arn(ctx, name)
	if err == nil && arn == nil {
		err = condition.Wait(NotShown("the alarm"))
	}
	if err == nil {
		_, err = a.clients.CloudWatch.TagResource(ctx, &cloudwatch.TagResourceInput{ResourceARN: arn, Tags: alarmTags(tags.set)})
	}
	return err
}

func alarmTags(tags topology.Tags) []cwtypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) cwtypes.Tag { return cwtypes.Tag{Key: key, Value: value} })
}
