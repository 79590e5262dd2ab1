package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var warmPoolTerminating = condition.Of(condition.InstancesEnding, "instances", "the instances of the group's warm pool")

// putWarmPool creates or updates the group's warm pool, if it should have one. It sends every setting, because AWS keeps the old
// value of an omitted one.
func (g Groups) putWarmPool(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	pool := t.want.WarmPool
	if pool.IsZero() {
		return nil
	}

	_, err := g.api.PutWarmPool(ctx, &autoscaling.PutWarmPoolInput{
		AutoScalingGroupName:     &t.id,
		PoolState:                asgtypes.WarmPoolState(pool.State),
		MinSize:                  aws.Int32(int32(pool.MinSize)),
		MaxGroupPreparedCapacity: aws.Int32(int32(pool.MaxPrepared)),
		InstanceReusePolicy:      &asgtypes.InstanceReusePolicy{ReuseOnScaleIn: aws.Bool(pool.Reuse)},
	})
	return RequeueIfBusy(err, GroupBusy)
}

// removeWarmPool starts deleting an unwanted warm pool, and returns a wait error until the pool is gone. That takes several
// reconciles, because its instances must terminate first.
//
// It runs before the group's other settings change. AWS rejects spot instances while a warm pool exists, and rejects a
// new pool while the old one is being deleted.
func (g Groups) removeWarmPool(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	switch {
	case t.have.WarmPool.Removing:
		return condition.Wait(warmPoolTerminating)
	case t.have.WarmPool.IsZero() || !t.want.WarmPool.IsZero():
		return nil
	}

	_, err := g.api.DeleteWarmPool(ctx, &autoscaling.DeleteWarmPoolInput{
		AutoScalingGroupName: aws.String(t.want.Name),
		ForceDelete:          aws.Bool(true),
	})
	if err := IgnoreNotFound(err, GroupBusy); err != nil {
		return err
	}
	return condition.Wait(warmPoolTerminating)
}

// WarmInstances returns the IDs of the instances that are in the group's warm pool now.
func (g Groups) WarmInstances(ctx context.Context, group topology.AutoScalingGroup) ([]string, error) {
	pages := autoscaling.NewDescribeWarmPoolPaginator(g.api, &autoscaling.DescribeWarmPoolInput{AutoScalingGroupName: &group.Name})
	ids, err := awsapi.CollectPages(ctx, pages, func(p *autoscaling.DescribeWarmPoolOutput) []string {
		return awsapi.MapToStrings(p.Instances, func(i asgtypes.Instance) *string { return i.InstanceId })
	})
	if err != nil {
		return nil, RequeueIfBusy(err, GroupBusy)
	}
	return ids, nil
}
