package actual

import (
	"context"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func observeScheduledActions(ctx context.Context, o *observation) error {
	responses, err := awsapi.MapConcurrently(ctx, o.scaledGroups(), awsapi.IgnoreNotFound(func(ctx context.Context, group *string) ([]asgtypes.ScheduledUpdateGroupAction, error) {
		in := &autoscaling.DescribeScheduledActionsInput{AutoScalingGroupName: group, MaxRecords: page100}
		return awsapi.CollectPages(ctx, autoscaling.NewDescribeScheduledActionsPaginator(o.clients.AutoScaling, in), func(p *autoscaling.DescribeScheduledActionsOutput) []asgtypes.ScheduledUpdateGroupAction {
			return p.ScheduledUpdateGroupActions
		})
	}))
	o.scheduledActions = slices.Concat(responses...)
	return err
}

// convertScheduledActions adds the actions whose names start with "quorate-" to the observed resources. It ignores the start
// time, because AWS advances that to the next occurrence.
func convertScheduledActions(o *observation) {
	for _, a := range o.scheduledActions {
		group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(a.AutoScalingGroupName)}
		if _, inTopology := o.resources[group]; !inTopology || !topology.IsScalingName(aws.ToString(a.ScheduledActionName)) {
			continue
		}
		action := topology.ScheduledAction{
			Name: aws.ToString(a.ScheduledActionName), Group: group, Recurrence: aws.ToString(a.Recurrence), TimeZone: normalizeTimeZone(a.TimeZone),
			Min: intOr(a.MinSize, topology.KeepDesired), Max: intOr(a.MaxSize, topology.KeepDesired),
			Desired: intOr(a.DesiredCapacity, topology.KeepDesired), Ownership: topology.Owned,
		}
		if a.EndTime != nil {
			action.End = a.EndTime.UTC().Format(time.RFC3339)
		}
		o.addResource(action.Ref().Name, action)
	}
}

// normalizeTimeZone returns the name of a time zone, or "" for UTC, which is the default.
func normalizeTimeZone(zone *string) string {
	if name := aws.ToString(zone); name != "UTC" && name != "Etc/UTC" {
		return name
	}
	return ""
}

// intOr returns *n, or fallback if n is nil. It is for optional fields in which zero is a meaningful value.
func intOr(n *int32, fallback int) int {
	if n == nil {
		return fallback
	}
	return int(*n)
}
