package actual

import (
	"cmp"
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// observeWarmPools reads the instances of warm pools, which AWS does not list with the instances of their groups. Groups
// without a pool cost no call.
func observeWarmPools(ctx context.Context, o *discovery) (err error) {
	var names []string
	for _, g := range o.groups.found {
		if g.WarmPoolConfiguration != nil {
			names = append(names, aws.ToString(g.AutoScalingGroupName))
		}
	}

	o.groups.warmInstances, err = fetchByKey(ctx, names,
		awsapi.IgnoreNotFound(func(ctx context.Context, name string) ([]asgtypes.Instance, error) {
			pages := autoscaling.NewDescribeWarmPoolPaginator(o.clients.AutoScaling, &autoscaling.DescribeWarmPoolInput{
				AutoScalingGroupName: &name,
			})
			return awsapi.CollectPages(ctx, pages, func(p *autoscaling.DescribeWarmPoolOutput) []asgtypes.Instance { return p.Instances })
		}))
	return err
}

func convertWarmPool(c *asgtypes.WarmPoolConfiguration) topology.WarmPool {
	if c == nil {
		return topology.WarmPool{}
	}
	return topology.WarmPool{
		State:       string(cmp.Or(c.PoolState, asgtypes.WarmPoolStateStopped)),
		MinSize:     int(aws.ToInt32(c.MinSize)),
		MaxPrepared: intOr(c.MaxGroupPreparedCapacity, topology.GroupMaximum),
		Reuse:       c.InstanceReusePolicy != nil && aws.ToBool(c.InstanceReusePolicy.ReuseOnScaleIn),
		Removing:    c.Status == asgtypes.WarmPoolStatusPendingDelete,
	}
}

// intOr returns *n, or fallback if n is nil. It is for optional fields in which zero is a meaningful value.
func intOr(n *int32, fallback int) int {
	if n == nil {
		return fallback
	}
	return int(*n)
}
