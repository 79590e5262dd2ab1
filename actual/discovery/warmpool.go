package discovery

import (
	"cmp"
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// observeWarmPools reads the instances of warm pools, which AWS does not list with the instances of their groups. Groups
// without a pool cost no call.
func observeWarmPools(ctx context.Context, o *discovery) (err error) {
	var names []string
	for _, group := range o.groups.found {
		if group.WarmPoolConfiguration != nil {
			names = append(names, aws.ToString(group.AutoScalingGroupName))
		}
	}

	o.groups.warmInstances, err = fetchByKey(ctx, names, awsapi.IgnoreNotFound(o.listWarmInstances))
	return err
}

func (o *discovery) listWarmInstances(ctx context.Context, group string) ([]asgtypes.Instance, error) {
	pages := autoscaling.NewDescribeWarmPoolPaginator(o.clients.AutoScaling, &autoscaling.DescribeWarmPoolInput{
		AutoScalingGroupName: &group,
	})
	instances, err := awsapi.CollectPages(ctx, pages, func(p *autoscaling.DescribeWarmPoolOutput) []asgtypes.Instance { return p.Instances })
	if err != nil {
		return nil, fmt.Errorf("list the warm pool of Auto Scaling group %s: %w", group, err)
	}
	return instances, nil
}

func convertWarmPool(pool *asgtypes.WarmPoolConfiguration) topology.WarmPool {
	if pool == nil {
		return topology.WarmPool{}
	}
	return topology.WarmPool{
		State:       string(cmp.Or(pool.PoolState, asgtypes.WarmPoolStateStopped)),
		MinSize:     int(aws.ToInt32(pool.MinSize)),
		MaxPrepared: intOr(pool.MaxGroupPreparedCapacity, topology.GroupMaximum),
		Reuse:       pool.InstanceReusePolicy != nil && aws.ToBool(pool.InstanceReusePolicy.ReuseOnScaleIn),
		Removing:    pool.Status == asgtypes.WarmPoolStatusPendingDelete,
	}
}

// intOr returns *n, or fallback if n is nil. It is for optional fields in which zero is a meaningful value.
func intOr(n *int32, fallback int) int {
	if n == nil {
		return fallback
	}
	return int(*n)
}
