package actual

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// observeLifecycleHooks reads hooks one group at a time, because AWS has no bulk call. It only reads the groups on which kops
// creates hooks: all groups if the node termination handler's SQS queue exists, and otherwise those with a warm pool. Hooks are
// deleted before the queue and the pool, so none are missed.
func observeLifecycleHooks(ctx context.Context, o *discovery) error {
	groups := slices.DeleteFunc(slices.Clone(o.groups.found), func(g asgtypes.AutoScalingGroup) bool {
		return o.queues.url == "" && !hadWarmPool(g)
	})

	responses, err := awsapi.MapConcurrently(ctx, groups,
		awsapi.IgnoreNotFound(func(ctx context.Context, g asgtypes.AutoScalingGroup) ([]asgtypes.LifecycleHook, error) {
			out, err := o.clients.AutoScaling.DescribeLifecycleHooks(ctx, &autoscaling.DescribeLifecycleHooksInput{
				AutoScalingGroupName: g.AutoScalingGroupName,
			})
			if err != nil {
				return nil, err
			}
			return out.LifecycleHooks, nil
		}))
	o.hooks = slices.Concat(responses...)
	return err
}

// hadWarmPool reports whether a group has a warm pool, or still has warm pool metrics enabled. A user may have deleted only the
// pool, and the remaining hook would then pause every new instance.
func hadWarmPool(g asgtypes.AutoScalingGroup) bool {
	return g.WarmPoolConfiguration != nil || slices.ContainsFunc(g.EnabledMetrics, func(m asgtypes.EnabledMetric) bool {
		return strings.HasPrefix(aws.ToString(m.Metric), "WarmPool")
	})
}

// convertLifecycleHooks adds the hooks with a name that kops uses to the observed resources. Hooks have no tags, so the name is
// the only sign of ownership.
func convertLifecycleHooks(o *discovery) {
	for _, h := range o.hooks {
		group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(h.AutoScalingGroupName)}
		resource, inTopology := o.resources[group]
		if !inTopology || !isKopsHook(aws.ToString(h.LifecycleHookName), topology.TagsOf(resource)[topology.TagGroup]) {
			continue
		}

		hook := topology.LifecycleHook{
			Name:          aws.ToString(h.LifecycleHookName),
			Group:         group,
			Transition:    aws.ToString(h.LifecycleTransition),
			DefaultResult: aws.ToString(h.DefaultResult),
			Heartbeat:     int(aws.ToInt32(h.HeartbeatTimeout)),
			Ownership:     topology.Owned,
		}
		o.addResource(hook.Ref().Name, hook)
	}
}

func isKopsHook(name, instanceGroup string) bool {
	return name == topology.TerminationHookName(instanceGroup) || name == topology.WarmPoolHookName
}
