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

// alarms returns the handler for CloudWatch alarms. An alarm's ID is its name.
func (e env) alarms() kindHandler {
	a := alarms{e}
	return newKindHandler(handler[topology.Alarm]{
		// PutMetricAlarm would overwrite an alarm that the cluster does not own, so check the name first.
		create: func(ctx context.Context, t task[topology.Alarm]) (string, error) {
			if err := a.checkNameAvailable(ctx, t.want); err != nil {
				return "", err
			}
			return t.want.Name, a.putAlarm(ctx, t)
		},
		updateTags: a.updateTags,
		fields:     []fieldUpdater[topology.Alarm]{{"*", a.putAlarm, onChange}},
		remove: sdkCall(a.clients.CloudWatch.DeleteAlarms, func(t task[topology.Alarm], in *cloudwatch.DeleteAlarmsInput) {
			in.AlarmNames = []string{t.have.Name}
		}),
		notReady: alarmBusy,
		inUse:    alarmBusy,
	})
}

type alarms struct{ env }

// checkNameAvailable returns an error if an alarm with the desired name exists without the cluster's ownership tag.
func (a alarms) checkNameAvailable(ctx context.Context, want topology.Alarm) error {
	arn, err := a.findARN(ctx, want.Name)
	if err != nil || arn == nil {
		return err
	}

	tags, err := a.clients.CloudWatch.ListTagsForResource(ctx, &cloudwatch.ListTagsForResourceInput{ResourceARN: arn})
	if err != nil {
		return WaitIfBusy(err, resourceNotPropagated)
	}
	if !slices.ContainsFunc(tags.Tags, func(t cwtypes.Tag) bool { return isOwnershipTag(a.cluster, t.Key, t.Value) }) {
		return foreignNameError(want.Ref(), errors.New("CloudWatch has an alarm of that name"))
	}
	return nil
}

// findARN returns the ARN of the named alarm, or nil if the alarm does not exist.
func (a alarms) findARN(ctx context.Context, name string) (*string, error) {
	out, err := a.clients.CloudWatch.DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{AlarmNames: []string{name}})
	if err != nil || len(out.MetricAlarms) == 0 {
		return nil, err
	}
	return out.MetricAlarms[0].AlarmArn, nil
}

// putAlarm creates the alarm, or overwrites the one with the same name. AWS applies the tags only to a new alarm.
func (a alarms) putAlarm(ctx context.Context, t task[topology.Alarm]) error {
	want := t.want
	_, err := a.clients.CloudWatch.PutMetricAlarm(ctx, &cloudwatch.PutMetricAlarmInput{
		AlarmName:               &want.Name,
		AlarmDescription:        awsapi.StringOrNil(want.Description),
		Tags:                    alarmTags(want.Tags),
		Namespace:               &want.Namespace,
		MetricName:              &want.Metric,
		Dimensions:              dimensionsOf(t),
		Statistic:               cwtypes.Statistic(want.Statistic),
		ComparisonOperator:      cwtypes.ComparisonOperator(want.Comparison),
		Threshold:               &want.Threshold,
		Period:                  aws.Int32(int32(want.Period)),
		EvaluationPeriods:       aws.Int32(int32(want.Periods)),
		DatapointsToAlarm:       aws.Int32(int32(want.Datapoints)),
		TreatMissingData:        &want.MissingData,
		AlarmActions:            want.AlarmActions,
		OKActions:               want.OKActions,
		InsufficientDataActions: want.NoDataActions,
		ActionsEnabled:          &want.Enabled,
	})
	return err
}

// dimensionsOf returns the CloudWatch dimensions of the resource that the alarm watches. An Auto Scaling group is identified by
// its name. A target group and its load balancer are identified by the last part of their ARNs.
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

func (a alarms) updateTags(ctx context.Context, name string, tags tagChange) error {
	arn, err := a.findARN(ctx, name)
	if err == nil && arn == nil {
		err = condition.Wait(NotVisibleYet("the alarm"))
	}
	if err == nil {
		_, err = a.clients.CloudWatch.TagResource(ctx, &cloudwatch.TagResourceInput{ResourceARN: arn, Tags: alarmTags(tags.set)})
	}
	return err
}

func alarmTags(tags topology.Tags) []cwtypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) cwtypes.Tag { return cwtypes.Tag{Key: key, Value: value} })
}
