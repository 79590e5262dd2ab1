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
func (m *removal) admitInBatches(ctx context.Context, gate func() error) {
	admitBatch := sync.OnceValue(func() error {
		if err := m.cfg.Recorder.await(ctx, (*rollout.Tracker).AwaitLastBatch); err != nil {
			return err
		}
		return gate()
	})

	m.admit = func(w worker, _ pace.Verb) error {
		if !w.node.Ready {
			return nil
		}
		return admitBatch()
	}

	m.beforeDrain = func(w worker) error {
		if !w.node.Ready {
			return nil
		}
		return m.cfg.Recorder.Update(ctx, func(t *rollout.Tracker) { t.RecordRemoval(w.ID, m.in.Rolling[m.group.Ref()].RecoveryLimit()) })
	}
}

// run detaches, drains or terminates the workers that m.decision names, each if it may start now. It returns a
// [*condition.WaitError] for the work that remains.
func (m *removal) run(ctx context.Context) (acted bool, err error) {
	m.cfg.Log.Debug("decision",
		"operation", "remove workers",
		"subject", m.group.Ref(),
		"actions", fmt.Sprint(m.decision.Actions),
		"reason", m.decision.Wait.String(),
	)

	for _, action := range m.decision.Actions {
		w := m.workers[slices.IndexFunc(m.workers, func(w worker) bool { return w.ID == action.Instance })]
		verb, err := m.admitAction(ctx, w, action.Verb)
		if wait, waits := errors.AsType[*condition.WaitError](err); waits {
			m.decision.Wait = wait.Reason
			continue
		}

		var reason condition.Condition
		if err == nil {
			reason, err = m.runAction(ctx, w, verb)
		}
		if err != nil {
			return acted, fmt.Errorf("%s %s: %w", action.Verb, action.Instance, err)
		}

		acted = true
		m.waits = append(m.waits, reason)
		if m.hasSwapped {
			break
		}
	}

	if m.decision.Wait.IsSet() {
		m.waits = append(m.waits, m.decision.Wait)
	}
	if len(m.waits) == 0 && len(m.spares) > 0 {
		return acted, condition.Wait(condition.Of(condition.InstanceDetached, "instance", m.spares[0].ID, "group", m.group.Ref()))
	}
	if len(m.waits) == 0 {
		return acted, nil
	}

	if i := slices.IndexFunc(m.waits, func(c condition.Condition) bool { return c.Who.IsPerson() }); i >= 0 {
		return acted, condition.Wait(m.waits[i]) // returned alone, so that a commit status does not truncate its remedy
	}
	return acted, condition.Wait(condition.Join(m.waits))
}

// admitAction returns the action that may be taken on the worker now, or a [*condition.WaitError]. During a pause, a blocked or
// overdue drain is postponed, which returns the node to service.
func (m *removal) admitAction(ctx context.Context, w worker, verb pace.Verb) (pace.Verb, error) {
	stalledBy := m.findStall(w)

	switch paused := m.in.Paused.IsSet(); {
	case stalledBy.IsSet() && w.Draining:
		m.decision.Wait = stalledBy
		return pace.PostponeDrain, nil
	case stalledBy.IsSet():
		return verb, condition.WaitIdle(stalledBy)
	case paused && w.Draining && m.isStuck(ctx, w):
		return pace.PostponeDrain, nil
	case w.Draining:
		return verb, nil
	case paused && w.Blocked:
		return verb, condition.WaitIdle(m.in.Paused)
	}

	if w.Ready { // other instances are not in service yet or are dead, so they need no drain
		if err := m.requireKubernetes(m.group); err != nil {
			return verb, err
		}
	}
	if err := m.admit(w, verb); err != nil {
		return verb, err
	}
	if err := m.cfg.CheckPause.Allow(ctx, m.phase); err != nil || verb == pace.Detach {
		return verb, err
	}

	if wait := Ask(m.cfg.Recorder, func(t *rollout.Tracker) condition.Condition { return t.ClaimBudget(w.ID) }); wait.IsSet() {
		m.budgetWanted.Store(true)
		return verb, condition.WaitIdle(wait)
	}
	return verb, m.beforeDrain(w)
}

// findStall returns why a worker serves again after the progress deadline: its drain waits for pods on other nodes.
func (m *removal) findStall(w worker) condition.Condition {
	isForced := m.in.Rolling[m.group.Ref()].ForceAfter > 0
	if !m.in.Limits.Stalled || !w.node.Ready || isForced {
		return condition.Condition{}
	}
	return Ask(m.cfg.Recorder, func(t *rollout.Tracker) condition.Condition { return t.AwaitOtherReplicas(w.ID) })
}

// isStuck reports whether the removal of a worker is blocked by its drain, or by an evicted pod that does not run again.
func (m *removal) isStuck(ctx context.Context, w worker) bool {
	wait, _ := errors.AsType[*condition.WaitError](m.awaitEvictedPods(ctx, w))
	return w.progress.IsStuck() || (wait != nil && wait.Reason.Code == condition.HealthPending)
}

func (m *removal) awaitEvictedPods(ctx context.Context, w worker) error {
	return m.cfg.Recorder.await(ctx, func(t *rollout.Tracker) condition.Condition { return t.AwaitEvictedPods(w.ID) })
}

// runAction performs one action on a worker, and returns the condition that the group then waits for.
func (m *removal) runAction(ctx context.Context, w worker, verb pace.Verb) (reason condition.Condition, err error) {
	ctx = m.WithPermits(ctx, disruption.Finish, func() time.Time { return w.observedAt })

	switch verb {
	case pace.Detach:
		return condition.Of(condition.InstanceDetached, "instance", w.ID, "group", m.group.Ref()),
			m.aws.detachForSurge(ctx, m.group.Ref().Name, w.ID)
	case pace.PostponeDrain:
		if err := m.registerWorker(ctx, w.ID, w.balancers); err != nil {
			return reason, err
		}
		left := cmp.Or(w.progress.Describe(), "it is schedulable again")
		return condition.Of(condition.DrainPostponed, "what", "instance "+w.ID, "why", left), m.cfg.Kubernetes.PostponeDrain(ctx, w.node)
	case pace.Replace, pace.Remove:
	}

	if w.hasNode && !w.drainAdvanced {
		if w.progress, err = m.drainWorker(ctx, m.group.Ref(), w); err != nil {
			return reason, err
		}
	}
	switch {
	case !w.progress.IsDrained():
		return m.describeDrain(w), nil
	case verb == pace.Remove:
		return m.terminateSurplus(ctx, w)
	}

	reason = condition.Of(condition.InstanceReplaced, "instance", w.ID, "zone", w.Zone)
	group, isScalingGroup := m.group.(topology.AutoScalingGroup)
	if w.Detached || !isScalingGroup {
		return reason, m.aws.terminateInEC2(ctx, w.ID)
	}

	if spare := m.takeSpare(w); spare != "" {
		m.hasSwapped = true
		return reason, m.swapForSpare(ctx, group, w, spare)
	}
	return reason, m.aws.terminateInGroup(ctx, w.ID, false)
}

// describeDrain returns what a drain waits for. For a pod that it keeps, that is why the workload's other pods do not run.
func (m *removal) describeDrain(w worker) condition.Condition {
	cause := Ask(m.cfg.Recorder, func(t *rollout.Tracker) condition.Condition { return t.ExplainKept(w.ID, w.progress.Kept.All()) })
	return condition.First(cause, w.progress.WaitCondition(w.ID, w.Zone))
}

// terminateSurplus terminates a drained worker that gets no replacement, and lowers the group's desired capacity. It keeps the
// node until its pods run elsewhere, so that they can return to it if they never do.
func (m *removal) terminateSurplus(ctx context.Context, w worker) (condition.Condition, error) {
	if wait, waits := errors.AsType[*condition.WaitError](m.awaitEvictedPods(ctx, w)); waits {
		return wait.Reason, nil
	}

	reason := condition.Of(condition.InstanceRetired, "instance", w.ID, "zone", w.Zone, "group", m.group.Ref())
	group, isScalingGroup := m.group.(topology.AutoScalingGroup)
	if w.Detached || !isScalingGroup {
		return reason, m.aws.terminateInEC2(ctx, w.ID)
	}

	live, err := m.groups.Describe(ctx, group)
	if err != nil {
		return reason, err
	}
	if err := m.suspendLaunches(ctx, live); err != nil {
		return reason, err
	}

	// The termination lowers the desired capacity, which may not fall below the minimum size.
	if remaining := aws.ToInt32(live.DesiredCapacity) - 1; remaining >= 0 && remaining < aws.ToInt32(live.MinSize) {
		if err := m.aws.resize(ctx, group.Name, &remaining, nil, nil); err != nil {
			return reason, err
		}
	}
	return reason, m.aws.terminateInGroup(ctx, w.ID, true)
}
