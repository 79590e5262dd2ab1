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
	answers, err := awsapi.Each(ctx, o.scaledGroups(), awsapi.IfThere(func(ctx context.Context, group *string) ([]asgtypes.ScheduledUpdateGroupAction, error) {
		in := &autoscaling.DescribeScheduledActionsInput{AutoScalingGroupName: group, MaxRecords: page100}
		return awsapi.All(ctx, autoscaling.NewDescribeScheduledActionsPaginator(o.clients.AutoScaling, in), func(p *autoscaling.DescribeScheduledActionsOutput) []asgtypes.ScheduledUpdateGroupAction {
			return p.ScheduledUpdateGroupActions
		})
	}))
	o.schedule = slices.Concat(answers...)
	return err
}

// convertScheduledActions takes the actions with our names, as convertScalingPolicies
// does. When an action began is no matter: AWS sets it to the next time by itself.
func convertScheduledActions(o *observation) {
	for _, a := range o.schedule {
		group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(a.AutoScalingGroupName)}
		if _, ours := o.resources[group]; !ours || !topology.IsScalingName(aws.ToString(a.ScheduledActionName)) {
			continue
		}
		action := topology.ScheduledAction{
			Name: aws.ToString(a.ScheduledActionName), Group: group, Recurrence: aws.ToString(a.Recurrence), TimeZone: timeZone(a.TimeZone),
			Min: intOr(a.MinSize, topology.KeepDesired), Max: intOr(a.MaxSize, topology.KeepDesired),
			Desired: intOr(a.DesiredCapacity, topology.KeepDesired), Ownership: topology.Owned,
		}
		if a.EndTime != nil {
			action.End = a.EndTime.UTC().Format(time.RFC3339)
		}
		o.add(action.Ref().Name, action)
	}
}

// timeZone leaves out the time zone that is meant where none is named.
func timeZone(zone *string) string {
	if name := aws.ToString(zone); name != "UTC" && name != "Etc/UTC" {
		return name
	}
	return ""
}

// intOr is a number that AWS may leave out, where zero means something else.
func intOr(n *int32, absent int) int {
	if n == nil {
		return absent
	}
	return int(*n)
}
