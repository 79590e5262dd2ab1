package discovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

type alarmResponses struct {
	found []cwtypes.MetricAlarm
	tags  map[string]topology.Tags // by ARN
}

// observeAlarms finds alarms by name prefix, because CloudWatch cannot filter by tag. The prefix excludes the alarms that AWS
// creates for scaling policies. The call is skipped unless an Auto Scaling group has the tag quorate.dev/alarms or the cluster is
// being deleted, in which case its groups may already be gone.
func observeAlarms(ctx context.Context, o *discovery) error {
	if len(o.groupNamesWithTag(topology.TagAlarms)) == 0 && !o.scope.DeletesCluster {
		return nil
	}

	pages := cloudwatch.NewDescribeAlarmsPaginator(o.clients.CloudWatch, &cloudwatch.DescribeAlarmsInput{
		AlarmNamePrefix: aws.String(topology.AlarmPrefix(o.scope.Cluster)),
		AlarmTypes:      []cwtypes.AlarmType{cwtypes.AlarmTypeMetricAlarm},
		MaxRecords:      page100,
	})
	alarms, err := awsapi.CollectPages(ctx, pages, func(p *cloudwatch.DescribeAlarmsOutput) []cwtypes.MetricAlarm {
		return p.MetricAlarms
	})
	if err != nil {
		return fmt.Errorf("list the cluster's alarms: %w", err)
	}

	o.alarms.found = alarms
	return nil
}

func observeAlarmTags(ctx context.Context, o *discovery) (err error) {
	arns := awsapi.MapToStrings(o.alarms.found, func(alarm cwtypes.MetricAlarm) *string { return alarm.AlarmArn })
	o.alarms.tags, err = fetchByKey(ctx, arns, awsapi.IgnoreNotFound(o.readAlarmTags))
	return err
}

func (o *discovery) readAlarmTags(ctx context.Context, arn string) (topology.Tags, error) {
	out, err := o.clients.CloudWatch.ListTagsForResource(ctx, &cloudwatch.ListTagsForResourceInput{ResourceARN: &arn})
	if err != nil {
		return nil, fmt.Errorf("read the tags of %s: %w", arn, err)
	}
	return convertTags(out.Tags, func(tag cwtypes.Tag) (*string, *string) { return tag.Key, tag.Value }), nil
}

// convertAlarms adds the alarms that have the cluster's tags to the observed resources, and reports the others as unmanaged. An
// alarm's ID is its name rather than its ARN, because nearly all CloudWatch calls take the name.
func convertAlarms(o *discovery) {
	for _, alarm := range o.alarms.found {
		arn := aws.ToString(alarm.AlarmArn)
		tags := o.alarms.tags[arn]
		name := aws.ToString(alarm.AlarmName)
		if !o.hasOwnershipTags(tags) {
			o.addLeftover(candidate{kind: topology.KindAlarm, id: arn, tags: tags}, reasonUntagged)
			continue
		}

		periods := int(aws.ToInt32(alarm.EvaluationPeriods))
		watches, balancer := o.resolveDimensions(alarm.Dimensions)
		o.addResource(name, topology.Alarm{
			Name:          name,
			Description:   aws.ToString(alarm.AlarmDescription),
			Watches:       watches,
			LoadBalancer:  balancer,
			Namespace:     aws.ToString(alarm.Namespace),
			Metric:        aws.ToString(alarm.MetricName),
			Statistic:     string(alarm.Statistic),
			Comparison:    string(alarm.ComparisonOperator),
			Threshold:     aws.ToFloat64(alarm.Threshold),
			Period:        int(aws.ToInt32(alarm.Period)),
			Periods:       periods,
			Datapoints:    cmp.Or(int(aws.ToInt32(alarm.DatapointsToAlarm)), periods),
			MissingData:   cmp.Or(aws.ToString(alarm.TreatMissingData), "missing"),
			AlarmActions:  slices.Sorted(slices.Values(alarm.AlarmActions)),
			OKActions:     slices.Sorted(slices.Values(alarm.OKActions)),
			NoDataActions: slices.Sorted(slices.Values(alarm.InsufficientDataActions)),
			Enabled:       aws.ToBool(alarm.ActionsEnabled),
			Tags:          tags,
			Ownership:     topology.Owned,
		})
	}
}

// resolveDimensions returns the resource that an alarm's metric measures, and its load balancer if it has one. CloudWatch
// identifies target groups and load balancers by the suffix of their ARN.
func (o *discovery) resolveDimensions(dimensions []cwtypes.Dimension) (watches, balancer topology.Ref) {
	for _, dimension := range dimensions {
		value := aws.ToString(dimension.Value)
		switch aws.ToString(dimension.Name) {
		case "AutoScalingGroupName":
			watches = o.refByName(topology.KindAutoScalingGroup, value)
		case "TargetGroup":
			watches = o.refByIDSuffix(topology.KindTargetGroup, ":"+value)
		case "LoadBalancer":
			balancer = o.refByIDSuffix(topology.KindLoadBalancer, ":loadbalancer/"+value)
		}
	}
	return watches, balancer
}

// refByIDSuffix returns a reference to the observed resource of a kind whose AWS ID ends in suffix. If there is none, the
// reference just holds suffix as a raw ID.
func (o *discovery) refByIDSuffix(kind topology.Kind, suffix string) topology.Ref {
	for ref, id := range o.bindings {
		if ref.Kind == kind && strings.HasSuffix(id, suffix) {
			return ref
		}
	}
	return topology.Given(suffix)
}
