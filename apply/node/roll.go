package node

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Roll advances the replacement of a worker group's old instances. If the plan also shrinks the group, it first removes the
// surplus instances, which need no replacements. acted is valid even with an error.
func (r *Remover) Roll(ctx context.Context, roll action.RollWorkers) (acted bool, err error) {
	group := roll.Group
	isDue := func(id string) bool { return len(roll.Only) == 0 || slices.Contains(roll.Only, id) }
	change := r.in.Plan.Change(group.Ref())
	if slices.ContainsFunc(change.Surplus(), func(surplus diff.OldInstance) bool { return isDue(surplus.ID) }) {
		return r.scaleDown(ctx, group, roll.Hold)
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
	state.Untried = r.in.MarksOf(group.Ref()).RolledFrom.IsSet() && r.in.Statuses[group.Ref()].Trial.Start.IsZero()

	work := removal{
		Remover:  r,
		group:    group,
		state:    state,
		workers:  workers,
		decision: restrictToBegun(pace.Next(state), workers, roll.Hold),
		phase:    disruption.Start,
		spares:   swaps.spares,
	}

	if scalingGroup, ok := group.(topology.AutoScalingGroup); ok && !roll.Hold.IsSet() {
		work.waits, err = r.renewWarmPool(ctx, scalingGroup)
		if err != nil {
			return false, err
		}
	}

	// A drain that began for an earlier commit costs this one its first node all the same.
	draining := slices.IndexFunc(workers, func(w worker) bool { return w.Old && w.Draining && !w.Leaving })
	if draining >= 0 && !limits.CanarySpent && r.in.Mode.AppliesPlan() {
		if err := work.spendCanary(ctx, workers[draining]); err != nil {
			return false, err
		}
	}

	work.decision.Wait = Ask(r.cfg.Recorder, func(s *rollout.State) condition.Condition {
		return s.ExplainWait(group.Ref(), work.decision.Wait)
	})
	work.admit = func(w worker, verb pace.Verb) error {
		return condition.WaitIdle(r.cfg.Recorder.mayReplace(group.Ref(), w.ID, verb == pace.Replace))
	}
	work.beforeDrain = work.prepareReplacements(ctx)

	return work.run(ctx)
}

// prepareReplacements returns a function that does what must precede the drain of a worker in a rollout.
func (r *removal) prepareReplacements(ctx context.Context) func(worker) error {
	scalingGroup, hasTemplate := r.group.(topology.AutoScalingGroup)
	checkImage := sync.OnceValue(func() error { return requireLaunchable(ctx, r.cfg.Reader, r.in.Bindings, scalingGroup) })
	taintOld := sync.OnceValue(func() error { return r.taintOld(ctx, r.workers) })

	return func(w worker) error {
		if hasTemplate && !w.Detached {
			if err := checkImage(); err != nil {
				return err
			}
		}

		if r.hasNewNode() && r.in.Mode.AppliesPlan() {
			if err := taintOld(); err != nil {
				return fmt.Errorf("taint the old nodes: %w", err)
			}
		}

		if err := r.spendCanary(ctx, w); err != nil {
			return err
		}
		if w.hasNode {
			r.stage(func(s *rollout.State) { s.RecordDrain(w.ID) })
		}
		return nil
	}
}

func (r *removal) hasNewNode() bool {
	return slices.ContainsFunc(r.workers, func(w worker) bool { return !w.Old && w.Ready })
}

// spendCanary records a working node that goes while the group's launch template is unproven.
func (r *removal) spendCanary(ctx context.Context, w worker) error {
	_, hasTemplate := r.group.(topology.AutoScalingGroup)
	isWorking := w.Ready || w.node.Ready // a node that has just joined works, although it is not validated yet
	if !hasTemplate || !isWorking || r.hasNewNode() {
		return nil
	}

	if err := r.cfg.SpendCanary(ctx, r.group.Ref(), w.ID); err != nil {
		return fmt.Errorf("record the first node to go: %w", err)
	}
	return nil
}

// restrictToBegun keeps only the actions on workers that are already draining or detached, if hold is set.
func restrictToBegun(decision pace.Batch, workers []worker, hold condition.Condition) pace.Batch {
	if !hold.IsSet() {
		return decision
	}

	restricted := pace.Batch{Wait: decision.Wait}
	for _, a := range decision.Actions {
		if slices.ContainsFunc(workers, func(w worker) bool { return w.ID == a.Instance && (w.Draining || w.Detached) }) {
			restricted.Actions = append(restricted.Actions, a)
		}
	}

	if len(restricted.Actions) == 0 && len(decision.Actions) > 0 {
		restricted.Wait = hold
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
