package discovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// observeScheduledActions lists the actions of the whole region, because asking by group would take one call for each.
func observeScheduledActions(ctx context.Context, o *discovery) error {
	pages := autoscaling.NewDescribeScheduledActionsPaginator(o.clients.AutoScaling, &autoscaling.DescribeScheduledActionsInput{
		MaxRecords: page100,
	})
	actionsOf := func(p *autoscaling.DescribeScheduledActionsOutput) []asgtypes.ScheduledUpdateGroupAction {
		return p.ScheduledUpdateGroupActions
	}
	actions, err := awsapi.CollectPages(ctx, pages, actionsOf)
	if err != nil {
		return fmt.Errorf("list the region's scheduled actions: %w", err)
	}

	o.scheduledActions = actions
	return nil
}

// collectScheduledActions returns the actions of each of the cluster's groups, sorted by name.
func (o *discovery) collectScheduledActions() map[topology.Ref][]topology.ScheduledAction {
	byGroup := map[topology.Ref][]topology.ScheduledAction{}
	for _, found := range o.scheduledActions {
		group := groupRef(found.AutoScalingGroupName)
		if o.resources[group] == nil {
			continue
		}

		byGroup[group] = append(byGroup[group], topology.ScheduledAction{
			Name:     aws.ToString(found.ScheduledActionName),
			Min:      optionalInt(found.MinSize),
			Max:      optionalInt(found.MaxSize),
			RunsOnce: aws.ToString(found.Recurrence) == "",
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
