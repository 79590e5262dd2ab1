package discovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// observeLifecycleHooks reads hooks one group at a time, because AWS has no bulk call. It only reads the groups on which kops
// creates hooks: all groups if the node termination handler's SQS queue exists, and otherwise those with a warm pool. Hooks are
// deleted before the queue and the pool, so none are missed.
func observeLifecycleHooks(ctx context.Context, o *discovery) (err error) {
	var groups []string
	for _, group := range o.groups.found {
		if o.queues.url != "" || hadWarmPool(group) {
			groups = append(groups, aws.ToString(group.AutoScalingGroupName))
		}
	}

	o.hooks, err = fetchLists(ctx, groups, awsapi.IgnoreNotFound(o.listLifecycleHooks))
	return err
}

func (o *discovery) listLifecycleHooks(ctx context.Context, group string) ([]asgtypes.LifecycleHook, error) {
	out, err := o.clients.AutoScaling.DescribeLifecycleHooks(ctx, &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: &group})
	if err != nil {
		return nil, fmt.Errorf("list the lifecycle hooks of Auto Scaling group %s: %w", group, err)
	}
	return out.LifecycleHooks, nil
}

// hadWarmPool reports whether a group has a warm pool, or still has warm pool metrics enabled. A user may have deleted only the
// pool, and the remaining hook would then pause every new instance.
func hadWarmPool(group asgtypes.AutoScalingGroup) bool {
	return group.WarmPoolConfiguration != nil || slices.ContainsFunc(group.EnabledMetrics, func(metric asgtypes.EnabledMetric) bool {
		return strings.HasPrefix(aws.ToString(metric.Metric), "WarmPool")
	})
}

// convertLifecycleHooks adds the hooks with a name that kops uses to the observed resources. Hooks have no tags, so the name is
// the only sign of ownership.
func convertLifecycleHooks(o *discovery) {
	for _, found := range o.hooks {
		name := aws.ToString(found.LifecycleHookName)
		group := groupRef(found.AutoScalingGroupName)
		resource, inTopology := o.resources[group]
		if !inTopology || !isKopsHook(name, topology.TagsOf(resource)[topology.TagGroup]) {
			continue
		}

		hook := topology.LifecycleHook{
			Name:          name,
			Group:         group,
			Transition:    aws.ToString(found.LifecycleTransition),
			DefaultResult: aws.ToString(found.DefaultResult),
			Heartbeat:     int(aws.ToInt32(found.HeartbeatTimeout)),
			Ownership:     topology.Owned,
		}
		o.addResource(hook.Ref().Name, hook)
	}
}

func isKopsHook(name, instanceGroup string) bool {
	return name == topology.TerminationHookName(instanceGroup) || name == topology.WarmPoolHookName
}
