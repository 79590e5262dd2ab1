package actual

import (
	"cmp"
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// observeScheduledActions lists the actions of the whole region, because asking by group would take one call for each.
func observeScheduledActions(ctx context.Context, o *discovery) (err error) {
	pages := autoscaling.NewDescribeScheduledActionsPaginator(o.clients.AutoScaling, &autoscaling.DescribeScheduledActionsInput{
		MaxRecords: page100,
	})
	o.scheduledActions, err = awsapi.CollectPages(ctx, pages,
		func(p *autoscaling.DescribeScheduledActionsOutput) []asgtypes.ScheduledUpdateGroupAction {
			return p.ScheduledUpdateGroupActions
		})
	return err
}

// collectScheduledActions returns the actions of each of the cluster's groups, sorted by name.
func (o *discovery) collectScheduledActions() map[topology.Ref][]topology.ScheduledAction {
	byGroup := map[topology.Ref][]topology.ScheduledAction{}
	for _, a := range o.scheduledActions {
		group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(a.AutoScalingGroupName)}
		if o.resources[group] == nil {
			continue
		}

		byGroup[group] = append(byGroup[group], topology.ScheduledAction{
			Name:     aws.ToString(a.ScheduledActionName),
			Min:      optionalInt(a.MinSize),
			Max:      optionalInt(a.MaxSize),
			RunsOnce: aws.ToString(a.Recurrence) == "",
		})
	}

	for _, actions := range byGroup {
		slices.SortFunc(actions, func(a, b topology.ScheduledAction) int { return cmp.Compare(a.Name, b.Name) })
	}
	return byGroup
}

func optionalInt(n *int32) *int {
	if n == nil {
		return nil
	}
	return new(int(*n))
}
