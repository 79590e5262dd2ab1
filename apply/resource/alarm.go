package resource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var alarmBusy = BusyWith("the alarm")

// alarms returns the handler for CloudWatch alarms. An alarm's ID is its name.
func (e env) alarms() kindHandler {
	a := alarms{e}
	return newKindHandler(handler[topology.Alarm]{
		create:     a.create,
		updateTags: a.updateTags,
		updaters: []fieldUpdater[topology.Alarm]{
			{
				fields: []string{anyField},
				update: a.putAlarm,
			},
		},
		remove: sdkCall(a.clients.CloudWatch.DeleteAlarms, func(t task[topology.Alarm], in *cloudwatch.DeleteAlarmsInput) {
			in.AlarmNames = []string{t.have.Name}
		}),
		notReady: alarmBusy,
		inUse:    alarmBusy,
	})
}

type alarms struct{ env }

func (a alarms) create(ctx context.Context, t task[topology.Alarm]) (string, error) {
	// PutMetricAlarm would overwrite an alarm that the cluster does not own.
	if err := a.checkNameAvailable(ctx, t.want); err != nil {
		return "", err
	}

	if err := a.putAlarm(ctx, t); err != nil {
		return "", err
	}
	return t.want.Name, nil
}

// checkNameAvailable returns an error if an alarm with the desired name exists without the cluster's ownership tag.
func (a alarms) checkNameAvailable(ctx context.Context, want topology.Alarm) error {
	arn, err := a.findARN(ctx, want.Name)
	if err != nil {
		return fmt.Errorf("check whether the name is taken: %w", err)
	}
	if arn == nil {
		return nil
	}

	tags, err := a.clients.CloudWatch.ListTagsForResource(ctx, &cloudwatch.ListTagsForResourceInput{ResourceARN: arn})
	if err != nil {
		return RequeueIfBusy(err, resourceNotPropagated)
	}
	if !slices.ContainsFunc(tags.Tags, func(t cwtypes.Tag) bool { return isOwnershipTag(a.cluster, t.Key, t.Value) }) {
		return foreignNameError(want.Ref(), errors.New("CloudWatch has an alarm of that name"))
	}
	return nil
}

// findARN returns the ARN of the named alarm, or nil if the alarm does not exist.
func (a alarms) findARN(ctx context.Context, name string) (*string, error) {
	out, err := a.clients.CloudWatch.DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{AlarmNames: []string{name}})
	if err != nil {
		return nil, err
	}
	if len(out.MetricAlarms) == 0 {
		return nil, nil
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

	targetGroup := lastARNField(watched)
	_, balancer, _ := strings.Cut(aws.ToString(t.idOf(t.want.LoadBalancer)), ":loadbalancer/")
	return []cwtypes.Dimension{
		{Name: aws.String("TargetGroup"), Value: &targetGroup},
		{Name: aws.String("LoadBalancer"), Value: &balancer},
	}
}

func (a alarms) updateTags(ctx context.Context, name string, tags tagChange) error {
	arn, err := a.findARN(ctx, name)
	if err != nil {
		return fmt.Errorf("find the alarm to tag: %w", err)
	}
	if arn == nil {
		return condition.Wait(NotVisibleYet("the alarm"))
	}

	_, err = a.clients.CloudWatch.TagResource(ctx, &cloudwatch.TagResourceInput{ResourceARN: arn, Tags: alarmTags(tags.set)})
	return err
}

// lastARNField returns what follows the last colon of an ARN, such as the name of a queue.
func lastARNField(arn string) string { return arn[strings.LastIndex(arn, ":")+1:] }

func alarmTags(tags topology.Tags) []cwtypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) cwtypes.Tag { return cwtypes.Tag{Key: key, Value: value} })
}
