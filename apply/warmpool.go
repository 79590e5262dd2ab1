package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

var poolLeaving = condition.Of(condition.InstancesEnding, "instances", "the instances of the group's warm pool")

// putWarmPool makes the pool, or gives it its sizes; nothing happens for a group that
// wants none. All is said each time, as AWS keeps what a call leaves out.
func (g autoScalingGroups) putWarmPool(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	p := t.want.WarmPool
	if p.IsZero() {
		return nil
	}
	_, err := g.api.PutWarmPool(ctx, &autoscaling.PutWarmPoolInput{
		AutoScalingGroupName: &t.id, PoolState: asgtypes.WarmPoolState(p.State),
		MinSize: aws.Int32(int32(p.MinSize)), MaxGroupPreparedCapacity: aws.Int32(int32(p.MaxPrepared)),
		InstanceReusePolicy: &asgtypes.InstanceReusePolicy{ReuseOnScaleIn: aws.Bool(p.Reuse)},
	})
	return settling(err, groupBusy)
}

// removeWarmPool begins to remove the pool, which is gone when its instances are, some
// reconciles later. It goes before anything else changes: AWS takes no mixed-instances
// policy beside a pool, and makes no new pool while it ends the old one.
func (g autoScalingGroups) removeWarmPool(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	switch {
	case t.have.WarmPool.Removing:
		return &condition.WaitError{Reason: poolLeaving}
	case t.have.WarmPool.IsZero() || !t.want.WarmPool.IsZero():
		return nil
	}
	_, err := g.api.DeleteWarmPool(ctx, &autoscaling.DeleteWarmPoolInput{AutoScalingGroupName: aws.String(t.want.Name)})
	if err := removed(err, groupBusy); err != nil {
		return err
	}
	return &condition.WaitError{Reason: poolLeaving}
}

// renewWarm ends the instances of a group's warm pool that the plan replaces. Nothing runs on them, so all go at once, and AWS makes others from what the
// group is pinned to. It checks again first, for AWS may have taken one into service.
func (r *run) renewWarm(ctx context.Context, group topology.AutoScalingGroup) ([]condition.Condition, error) {
	old := slices.DeleteFunc(slices.Clone(r.in.Plan.Change(group.Ref()).Old), func(m diff.OldInstance) bool { return !m.Warm() })
	if len(old) == 0 {
		return nil, nil
	}
	waiting, err := r.applier.groups.pool(ctx, group)
	if err != nil {
		return nil, err
	}
	observedAt := time.Now() // for all of them: the last one may be in service by its turn
	ctx = r.withWorkerPermits(ctx, disruption.Start, func() time.Time { return observedAt })
	for _, m := range old {
		if !slices.Contains(waiting, m.ID) {
			continue
		}
		err := r.applier.groups.Terminate(ctx, m.ID)
		if wait, waits := errors.AsType[*condition.WaitError](err); waits {
			return []condition.Condition{wait.Reason}, nil // nodes that are half drained go on
		}
		if err != nil {
			return nil, fmt.Errorf("terminate %s of the warm pool: %w", m.ID, err)
		}
	}
	return []condition.Condition{condition.Of(condition.WarmPoolRenewed, "count", len(old))}, nil
}

// pool lists the instances that wait in a group's pool now.
func (g autoScalingGroups) pool(ctx context.Context, group topology.AutoScalingGroup) ([]string, error) {
	pages := autoscaling.NewDescribeWarmPoolPaginator(g.api, &autoscaling.DescribeWarmPoolInput{AutoScalingGroupName: &group.Name})
	ids, err := awsapi.All(ctx, pages, func(p *autoscaling.DescribeWarmPoolOutput) []string {
		return awsapi.Texts(p.Instances, func(i asgtypes.Instance) *string { return i.InstanceId })
	})
	return ids, settling(err, groupBusy)
}
