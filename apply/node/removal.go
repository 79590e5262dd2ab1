package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A removal takes workers of one group out of the cluster during one reconcile. Rollouts, scale-downs, rollbacks and repairs
// all use it.
type removal struct {
	*Remover
	group    topology.InstanceGroup
	workers  []worker
	decision pace.Batch

	// The next three fields apply, in this order, to a worker whose drain has not started. admit returns nil if the action may
	// start, and otherwise a wait. phase determines whether a pause blocks the action. beforeDrain is called just before the
	// drain starts.
	admit       func(w worker, verb pace.Verb) error
	phase       disruption.Phase
	beforeDrain func(w worker) error

	// spares are detached instances that return to the group in place of those that are replaced.
	spares []topology.Instance
	// hasSwapped ends the work of this reconcile, because a read of the group may still show the sizes of the swap.
	hasSwapped bool

	waits []condition.Condition
}

// admitInBatches configures the removal to start draining its Ready nodes together, as one batch, once the pods of the previous
// batch run again and gate returns nil. Nodes that are not Ready never wait, because they run nothing that could be lost.
func (r *removal) admitInBatches(ctx context.Context, gate func() error) {
	admitBatch := sync.OnceValue(func() error {
		if err := r.cfg.Recorder.await(ctx, (*rollout.Tracker).AwaitLastBatch); err != nil {
			return err
		}
		return gate()
	})

	r.admit = func(w worker, _ pace.Verb) error {
		if !w.node.Ready {
			return nil
		}
		return admitBatch()
	}

	r.beforeDrain = func(w worker) error {
		if !w.node.Ready {
			return nil
		}
		limit := r.in.Rolling[r.group.Ref()].RecoveryLimit()
		return r.cfg.Recorder.Update(ctx, func(t *rollout.Tracker) { t.RecordRemoval(w.ID, limit) })
	}
}

// run detaches, drains or terminates the workers that r.decision names, each if it may start now. It returns a
// [*condition.WaitError] for the work that remains. acted is valid even with an error.
func (r *removal) run(ctx context.Context) (acted bool, err error) {
	r.cfg.Log.Debug("decision",
		"operation", "remove workers",
		"subject", r.group.Ref(),
		"actions", fmt.Sprint(r.decision.Actions),
		"reason", r.decision.Wait.String(),
	)

	for _, action := range r.decision.Actions {
		w := findWorker(r.workers, action.Instance)
		verb, err := r.admitAction(ctx, w, action.Verb)
		if wait, waits := errors.AsType[*condition.WaitError](err); waits {
			r.decision.Wait = wait.Reason
			continue
		}
		if err != nil {
			return acted, fmt.Errorf("prepare to %s %s: %w", action.Verb, action.Instance, err)
		}

		reason, err := r.runAction(ctx, w, verb)
		if err != nil {
			return acted, fmt.Errorf("%s %s: %w", action.Verb, action.Instance, err)
		}

		acted = true
		r.waits = append(r.waits, reason)
		if r.hasSwapped {
			break
		}
	}

	return acted, r.remainingWork()
}

// findWorker returns the worker with an ID that is known to be among them.
func findWorker(workers []worker, id string) worker {
	i := slices.IndexFunc(workers, func(w worker) bool { return w.ID == id })
	return workers[i]
}

// remainingWork returns a [*condition.WaitError] with all that the group waits for, or nil if the removal is complete.
func (r *removal) remainingWork() error {
	waits := r.waits
	if r.decision.Wait.IsSet() {
		waits = append(waits, r.decision.Wait)
	}

	if len(waits) == 0 && len(r.spares) > 0 {
		return condition.Wait(condition.Of(condition.InstanceDetached, "instance", r.spares[0].ID, "group", r.group.Ref()))
	}
	if len(waits) == 0 {
		return nil
	}

	for _, wait := range waits {
		if wait.Who.IsPerson() {
			return condition.Wait(wait) // returned alone, so that a commit status does not truncate its remedy
		}
	}
	return condition.Wait(condition.Join(condition.Fold(waits)))
}

// admitAction returns the action that may be taken on the worker now, or a [*condition.WaitError]. During a pause, a blocked or
// overdue drain is postponed, which returns the node to service.
func (r *removal) admitAction(ctx context.Context, w worker, verb pace.Verb) (pace.Verb, error) {
	stalledBy := r.findStall(w)

	switch paused := r.in.Paused.IsSet(); {
	case stalledBy.IsSet() && w.Draining:
		r.decision.Wait = stalledBy
		return pace.PostponeDrain, nil
	case stalledBy.IsSet():
		return "", condition.WaitIdle(stalledBy)
	case paused && w.Draining && r.isStuck(ctx, w):
		return pace.PostponeDrain, nil
	case w.Draining:
		return verb, nil
	case paused && w.Blocked:
		return "", condition.WaitIdle(r.in.Paused)
	}

	if w.Ready { // other instances are not in service yet or are dead, so they need no drain
		if err := r.requireKubernetes(r.group); err != nil {
			return "", err
		}
	}
	if err := r.admit(w, verb); err != nil {
		return "", err
	}
	if err := r.cfg.CheckPause.Allow(ctx, r.phase); err != nil {
		return "", err
	}
	if verb == pace.Detach {
		return verb, nil // no pod is evicted yet
	}

	if wait := Ask(r.cfg.Recorder, func(t *rollout.Tracker) condition.Condition { return t.ClaimBudget(w.ID) }); wait.IsSet() {
		r.budgetWanted.Store(true)
		return "", condition.WaitIdle(wait)
	}
	if err := r.beforeDrain(w); err != nil {
		return "", err
	}
	return verb, nil
}

// findStall returns why a worker serves again after the progress deadline: its drain waits for pods on other nodes.
func (r *removal) findStall(w worker) condition.Condition {
	isForced := r.in.Rolling[r.group.Ref()].ForceAfter > 0
	if !r.in.Limits.Stalled || !w.node.Ready || isForced {
		return condition.Condition{}
	}
	return Ask(r.cfg.Recorder, func(t *rollout.Tracker) condition.Condition { return t.AwaitOtherReplicas(w.ID) })
}

// isStuck reports whether the removal of a worker is blocked by its drain, or by an evicted pod that does not run again.
func (r *removal) isStuck(ctx context.Context, w worker) bool {
	err := r.awaitEvictedPods(ctx, w)
	return w.progress.IsStuck() || condition.WaitReason(err).Is(condition.HealthPending)
}

func (r *removal) awaitEvictedPods(ctx context.Context, w worker) error {
	return r.cfg.Recorder.await(ctx, func(t *rollout.Tracker) condition.Condition { return t.AwaitEvictedPods(w.ID) })
}

// runAction performs one action on a worker, and returns the condition that the group then waits for.
func (r *removal) runAction(ctx context.Context, w worker, verb pace.Verb) (condition.Condition, error) {
	ctx = r.WithPermits(ctx, disruption.Finish, func() time.Time { return w.observedAt })

	if verb == pace.Detach {
		return r.detach(ctx, w)
	}
	if verb == pace.PostponeDrain {
		return r.postponeDrain(ctx, w)
	}

	if w.hasNode && !w.drainAdvanced {
		progress, err := r.drainWorker(ctx, r.group.Ref(), w)
		if err != nil {
			return condition.Condition{}, err
		}
		w.progress = progress
	}
	if !w.progress.IsDrained() {
		return r.describeDrain(w), nil
	}

	if verb == pace.Remove {
		return r.retire(ctx, w)
	}
	if err := r.terminateForReplacement(ctx, w); err != nil {
		return condition.Condition{}, err
	}
	return condition.Of(condition.InstanceReplaced, "instance", w.ID, "zone", w.Zone), nil
}

// detach takes a worker out of its group, which then launches the replacement while the worker still runs.
func (r *removal) detach(ctx context.Context, w worker) (condition.Condition, error) {
	if err := r.aws.detachForSurge(ctx, r.group.Ref().Name, w.ID); err != nil {
		return condition.Condition{}, err
	}
	return condition.Of(condition.InstanceDetached, "instance", w.ID, "group", r.group.Ref()), nil
}

// postponeDrain returns a worker to service, and marks it for a later attempt.
func (r *removal) postponeDrain(ctx context.Context, w worker) (condition.Condition, error) {
	if err := r.registerWorker(ctx, w.ID, w.balancers); err != nil {
		return condition.Condition{}, err
	}
	if err := r.cfg.Kubernetes.PostponeDrain(ctx, w.node); err != nil {
		return condition.Condition{}, err
	}

	why := cmp.Or(w.progress.Describe(), "it is schedulable again")
	return condition.Of(condition.DrainPostponed, "what", "instance "+w.ID, "why", why), nil
}

// terminateForReplacement terminates a drained worker, whose place a spare or a new instance takes.
func (r *removal) terminateForReplacement(ctx context.Context, w worker) error {
	group, isScalingGroup := r.group.(topology.AutoScalingGroup)
	if w.Detached || !isScalingGroup {
		return r.aws.terminateInEC2(ctx, w.ID)
	}

	if spare := r.takeSpare(w); spare != "" {
		r.hasSwapped = true
		return r.swapForSpare(ctx, group, w, spare)
	}
	return r.aws.terminateInGroup(ctx, w.ID, keepCapacity)
}

// describeDrain returns what a drain waits for. For a pod that it keeps, that is why the workload's other pods do not run.
func (r *removal) describeDrain(w worker) condition.Condition {
	cause := r.cfg.Recorder.explainKept(w.ID, w.progress)
	return condition.First(cause, w.progress.WaitCondition(w.ID, w.Zone))
}

// retire removes a drained worker that gets no replacement. It keeps the node until its pods run elsewhere, so that they can return
// to it if they never do.
func (r *removal) retire(ctx context.Context, w worker) (condition.Condition, error) {
	if err := r.awaitEvictedPods(ctx, w); condition.IsWait(err) {
		return condition.WaitReason(err), nil
	}

	if err := r.terminateSurplus(ctx, w); err != nil {
		return condition.Condition{}, err
	}
	return condition.Of(condition.InstanceRetired, "instance", w.ID, "zone", w.Zone, "group", r.group.Ref()), nil
}

// terminateSurplus terminates a worker, and lowers the desired capacity of its group.
func (r *removal) terminateSurplus(ctx context.Context, w worker) error {
	group, isScalingGroup := r.group.(topology.AutoScalingGroup)
	if w.Detached || !isScalingGroup {
		return r.aws.terminateInEC2(ctx, w.ID)
	}

	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("read the group's sizes: %w", err)
	}
	if err := r.suspendLaunches(ctx, live); err != nil {
		return err
	}

	// The termination lowers the desired capacity, which may not fall below the minimum size.
	if remaining := aws.ToInt32(live.DesiredCapacity) - 1; remaining >= 0 && remaining < aws.ToInt32(live.MinSize) {
		if err := r.aws.resize(ctx, group.Name, groupSizes{minSize: &remaining}); err != nil {
			return fmt.Errorf("lower the minimum size: %w", err)
		}
	}
	return r.aws.terminateInGroup(ctx, w.ID, lowerCapacity)
}
