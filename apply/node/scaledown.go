package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// scaleDown removes the surplus instances of a group, and lowers the desired capacity with each one.
func (r *Remover) scaleDown(ctx context.Context, group topology.InstanceGroup, hold condition.Condition) (acted bool, err error) {
	if err := r.cfg.Recorder.awaitRemoval(ctx, (*rollout.Removals).Halt); err != nil {
		return false, err
	}

	surplus := r.in.Plan.Change(group.Ref()).Surplus()
	isSurplus := func(instance topology.Instance) bool { return diff.ContainsInstance(surplus, instance) }
	state, workers, err := r.advanceDrains(ctx, group, isSurplus)
	if err != nil {
		return false, err
	}

	work := removal{
		Remover:  r,
		group:    group,
		workers:  workers,
		decision: restrictToBegun(pace.Retire(state), workers, hold),
		phase:    disruption.Start,
	}
	work.admitInBatches(ctx, func() error {
		if err := r.AwaitCapacity(ctx, group.Ref()); err != nil {
			return err
		}
		return r.taintInAllGroups(ctx, func(instance topology.Instance) bool {
			return diff.ContainsInstance(r.in.Plan.Change(instance.Owner()).Surplus(), instance)
		})
	})

	acted, err = work.run(ctx)
	if work.isProgressing(err) {
		r.keepSuspended.add(group.Ref().Name)
	}
	return acted, err
}

// isProgressing reports whether the removal is likely to advance soon. err is the result of [removal.run].
func (r *removal) isProgressing(err error) bool {
	wait, waits := errors.AsType[*condition.WaitError](err)
	switch {
	case !r.in.Mode.AppliesPlan(), r.in.Limits.Stalled, r.overdue.has(r.group.Ref().Name):
		return false
	case waits:
		return !wait.Reason.Who.IsPerson() && !wait.Reason.Is(condition.WorkersStayFirst)
	}
	return err == nil
}

// AwaitCapacity returns nil if the remaining groups can take over from the Ready nodes that the plan removes from a group.
func (r *Remover) AwaitCapacity(ctx context.Context, group topology.Ref) error {
	nodes := r.in.Kubernetes.Nodes
	isReady := func(instance diff.OldInstance) bool { return nodes.ByInstance[instance.ID].Ready }
	mayRemoveReadyNode := nodes.Err != nil || slices.ContainsFunc(r.in.Plan.Change(group).Surplus(), isReady)
	if !mayRemoveReadyNode {
		return nil
	}
	return r.cfg.Recorder.awaitRemoval(ctx, (*rollout.Removals).RequestCapacity)
}

// DeleteGroup drains the instances of a worker group, and then deletes the group. If the group has instances, it waits
// while hold is set.
func (r *Remover) DeleteGroup(ctx context.Context, group topology.AutoScalingGroup, hold condition.Condition) error {
	if err := r.drainGroup(ctx, group, hold); err != nil {
		return err
	}
	if err := r.cfg.CheckPause.Allow(ctx, disruption.Start); err != nil {
		return err
	}
	return r.aws.deleteGroup(ctx, group.Name)
}

// drainGroup drains and terminates the instances of a group. It returns nil once the group can be deleted.
func (r *Remover) drainGroup(ctx context.Context, group topology.AutoScalingGroup, hold condition.Condition) error {
	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("observe the group's instances: %w", err)
	}

	isEmpty := len(live.Instances) == 0 && len(r.in.Plan.Change(group.Ref()).Old) == 0
	if isEmpty || isBeingDeleted(live) {
		return nil
	}
	if hold.IsSet() {
		return condition.WaitIdle(hold)
	}

	if _, err := r.scaleDown(ctx, group, hold); err != nil {
		return err
	}
	if n := len(resource.ActiveInstances(live)); n > 0 {
		return condition.Wait(condition.Of(condition.InstancesCame, "count", n))
	}
	return nil
}
