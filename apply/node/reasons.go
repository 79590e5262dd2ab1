package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Roll advances the replacement of a worker group's old instances. If the plan also shrinks the group, it first removes the
// surplus instances, which need no replacements. If only has IDs, no other instance begins to leave. acted is valid even
// with an error.
func (r *Remover) Roll(ctx context.Context, group topology.InstanceGroup, only []string) (acted bool, err error) {
	isDue := func(id string) bool { return len(only) == 0 || slices.Contains(only, id) }
	change := r.in.Plan.Change(group.Ref())
	if slices.ContainsFunc(change.Surplus(), func(surplus diff.OldInstance) bool { return isDue(surplus.ID) }) {
		return r.scaleDown(ctx, group)
	}

	var swaps swapPlan
	if !r.in.Rolling[group.Ref()].Held {
		swaps = r.planSwaps(group.Ref(), change.Rejects)
	}

	state, workers, err := r.advanceDrains(ctx, group, swaps.selectOutgoing(r.IsOld))
	if err != nil {
		return false, err
	}

	for i, instance := range state.Instances {
		state.Instances[i].Waits = instance.Old && !isDue(instance.ID)
	}

	state.NeedsRoom = slices.ContainsFunc(workers, func(w worker) bool { return w.node.Stale })
	state.RunsQuorate = r.runsQuorate(workers)

	limits := r.in.Limits.Groups[group.Ref()]
	state.CanarySpent = limits.CanarySpent
	state.Untried = r.in.MarksOf(group.Ref()).RolledFrom.IsSet() && limits.TrialStart.IsZero()

	work := removal{
		Remover:  r,
		group:    group,
		workers:  workers,
		decision: r.restrictIfPaused(pace.Next(state), workers),
		phase:    disruption.Start,
		spares:   swaps.spares,
	}

	if scalingGroup, ok := group.(topology.AutoScalingGroup); ok && !r.in.Paused.IsSet() {
		work.waits, err = r.renewWarmPool(ctx, scalingGroup)
		if err != nil {
			return false, err
		}
	}

	work.decision.Wait = Ask(r.cfg.Recorder, func(t *rollout.Tracker) condition.Condition {
		return t.ExplainWait(group.Ref(), work.decision.Wait)
	})
	work.admit = func(w worker, verb pace.Verb) error {
		return condition.WaitIdle(r.cfg.Recorder.mayReplace(group.Ref(), w.ID, verb == pace.Replace))
	}
	taint := sync.OnceValue(func() error { return r.taintOld(ctx, workers) })
	work.beforeDrain = func(w worker) error { return work.prepareReplacement(ctx, w, taint) }

	return work.run(ctx)
}

// prepareReplacement does what must precede the drain of a worker in a rollout.
func (r *removal) prepareReplacement(ctx context.Context, w worker, taintOld func() error) error {
	scalingGroup, hasTemplate := r.group.(topology.AutoScalingGroup)
	if hasTemplate && !w.Detached {
		if err := requireLaunchable(ctx, r.cfg.Reader, r.in.Bindings, scalingGroup); err != nil {
			return err
		}
	}

	hasNewNode := slices.ContainsFunc(r.workers, func(other worker) bool { return !other.Old && other.Ready })
	if hasNewNode && r.in.Mode.AppliesPlan() {
		if err := taintOld(); err != nil {
			return fmt.Errorf("taint the old nodes: %w", err)
		}
	}

	// A node that has just joined works, although it is not validated yet.
	isWorking := w.Ready || w.node.Ready
	if hasTemplate && !hasNewNode && isWorking {
		if err := r.cfg.SpendCanary(ctx, r.group.Ref(), w.ID); err != nil {
			return fmt.Errorf("record the first node to go: %w", err)
		}
	}

	return r.cfg.Recorder.recordDrain(ctx, w.node)
}

// scaleDown removes the surplus instances of a group, and lowers the desired capacity with each one.
func (r *Remover) scaleDown(ctx context.Context, group topology.InstanceGroup) (acted bool, err error) {
	if err := r.cfg.Recorder.await(ctx, (*rollout.Tracker).RemovalHalt); err != nil {
		return false, err
	}

	surplus := r.in.Plan.Change(group.Ref()).Surplus()
	isSurplus := func(instance topology.Instance) bool { return diff.ContainsInstance(surplus, instance) }
	state, workers, err := r.advanceDrains(ctx, group, isSurplus)
	if err != nil {
		return false, err
	}

	for i, instance := range state.Instances {
		state.Instances[i].HasFailingPod = Ask(r.cfg.Recorder, func(t *rollout.Tracker) bool { return t.RunsFailingPod(instance.ID) })
	}

	work := removal{
		Remover:  r,
		group:    group,
		workers:  workers,
		decision: r.restrictIfPaused(pace.Retire(state), workers),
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
		r.inUse.add(group.Ref().Name)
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
	return r.cfg.Recorder.await(ctx, (*rollout.Tracker).AwaitCapacity)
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

	if _, err := r.scaleDown(ctx, group); err != nil {
		return err
	}
	if n := len(resource.ActiveInstances(live)); n > 0 {
		return condition.Wait(condition.Of(condition.InstancesCame, "count", n))
	}
	return nil
}

// RollBack replaces the instances of a failed rollout. The group must already launch its previous launch template version again.
// acted is valid even with an error.
func (r *Remover) RollBack(ctx context.Context, group topology.AutoScalingGroup) (acted bool, err error) {
	current, ok := topology.Find[topology.AutoScalingGroup](r.in.Have(), group.Ref())
	if !ok {
		return true, nil
	}

	hasOtherTemplate := func(instance topology.Instance) bool {
		return instance.Template != current.Template && !r.in.IsKeptInRollback(instance)
	}
	isOld := func(instance topology.Instance) bool {
		return hasOtherTemplate(instance) || (instance.Detached == group.Ref() && !r.in.IsKeptInRollback(instance))
	}

	swaps := r.planSwaps(group.Ref(), hasOtherTemplate)
	state, workers, err := r.advanceDrains(ctx, group, swaps.selectOutgoing(isOld))
	if err != nil {
		return true, err
	}

	for _, w := range workers {
		if w.Old && w.Blocked && !w.Draining {
			r.inUse.add(w.ID) // the plan does not list it as old, and its drain must stay postponed
		}
	}

	work := removal{
		Remover:  r,
		group:    group,
		workers:  workers,
		decision: pace.Next(state),
		phase:    disruption.Repair,
		spares:   swaps.spares,
	}
	if slices.ContainsFunc(workers, func(w worker) bool { return w.Old && !w.Detached && w.Ready }) {
		work.phase = disruption.Start // a pause stops the replacement of nodes that work
	}

	work.admitInBatches(ctx, func() error { return nil })
	return work.run(ctx)
}

// ReplaceUnjoined terminates a worker that never joined the cluster. It first checks again that the worker is not ready,
// because the decision is as old as the plan. A node that was briefly ready may have pods, so it is drained. record, which stores
// the termination for later reconciles, is called before anything is changed.
func (r *Remover) ReplaceUnjoined(
	ctx context.Context,
	group topology.AutoScalingGroup,
	instance string,
	record func(context.Context) error,
) error {
	_, workers, err := r.observeWorkers(ctx, group, r.IsOld, nil)
	if err != nil {
		return err
	}

	i := slices.IndexFunc(workers, func(w worker) bool { return w.ID == instance })
	if i < 0 || workers[i].Ready || workers[i].node.Ready {
		return condition.Wait(condition.Of(condition.NoLongerBroken))
	}

	work := removal{
		Remover:     r,
		group:       group,
		workers:     workers,
		phase:       disruption.Start,
		decision:    pace.Batch{Actions: []pace.Action{{Verb: pace.Replace, Instance: instance}}},
		admit:       func(worker, pace.Verb) error { return nil },
		beforeDrain: func(worker) error { return record(ctx) },
	}
	_, err = work.run(ctx)
	if wait, waits := errors.AsType[*condition.WaitError](err); waits && wait.Reason.Is(condition.InstanceReplaced) {
		return nil // the repair itself reports the replacement
	}
	return err
}

// restrictIfPaused returns the decision unchanged unless the cluster is paused. During a pause, it keeps only the actions on
// workers that are already draining or detached.
func (r *Remover) restrictIfPaused(decision pace.Batch, workers []worker) pace.Batch {
	if !r.in.Paused.IsSet() {
		return decision
	}

	restricted := pace.Batch{Wait: decision.Wait}
	for _, a := range decision.Actions {
		if slices.ContainsFunc(workers, func(w worker) bool { return w.ID == a.Instance && (w.Draining || w.Detached) }) {
			restricted.Actions = append(restricted.Actions, a)
		}
	}

	if len(restricted.Actions) == 0 && len(decision.Actions) > 0 {
		restricted.Wait = r.in.Paused
	}
	return restricted
}

// runsQuorate reports whether a pod of the service runs on one of the workers.
func (r *Remover) runsQuorate(workers []worker) bool {
	for _, pod := range r.in.Kubernetes.Pods {
		if pod.RunsQuorate && slices.ContainsFunc(workers, func(w worker) bool { return w.hasNode && w.node.Name == pod.Node }) {
			return true
		}
	}
	return false
}
