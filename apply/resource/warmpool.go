package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

var poolLeaving = condition.Of(condition.InstancesEnding, "instances", "the instances of the group's warm pool")

// putWarmPool makes the pool, or gives it its sizes; nothing happens for a group that
// wants none. All is said each time, as AWS keeps what a call leaves out.
func (g Groups) putWarmPool(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	p := t.want.WarmPool
	if p.IsZero() {
		return nil
	}
	_, err := g.api.PutWarmPool(ctx, &autoscaling.PutWarmPoolInput{
		AutoScalingGroupName: &t.id, PoolState: asgtypes.WarmPoolState(p.State),
		MinSize: aws.Int32(int32(p.MinSize)), MaxGroupPreparedCapacity: aws.Int32(int32(p.MaxPrepared)),
		InstanceReusePolicy: &asgtypes.InstanceReusePolicy{ReuseOnScaleIn: aws.Bool(p.Reuse)},
	})
	return WaitIfBusy(err, GroupBusy)
}

// removeWarmPool begins to remove the pool, which is gone when its instances are, some
// reconciles later. It goes before anything else changes: AWS takes no mixed-instances
// policy beside a pool, and makes no new pool while it ends the old one.
func (g Groups) removeWarmPool(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	switch {
	case t.have.WarmPool.Removing:
		return &condition.WaitError{Reason: poolLeaving}
	case t.have.WarmPool.IsZero() || !t.want.WarmPool.IsZero():
		return nil
	}
	_, err := g.api.DeleteWarmPool(ctx, &autoscaling.DeleteWarmPoolInput{AutoScalingGroupName: aws.String(t.want.Name)})
	if err := IgnoreNotFound(err, GroupBusy); err != nil {
		return err
	}
	return &condition.WaitError{Reason: poolLeaving}
}

// WarmInstances lists the instances that wait in a group's pool now.
func (g Groups) WarmInstances(ctx context.Context, group topology.AutoScalingGroup) ([]string, error) {
	pages := autoscaling.NewDescribeWarmPoolPaginator(g.api, &autoscaling.DescribeWarmPoolInput{AutoScalingGroupName: &group.Name})
	ids, err := awsapi.All(ctx, pages, func(p *autoscaling.DescribeWarmPoolOutput) []string {
		return awsapi.Texts(p.Instances, func(i asgtypes.Instance) *string { return i.InstanceId })
	})
	return ids, WaitIfBusy(err, GroupBusy)
}
