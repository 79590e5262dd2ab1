package node

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// Roll does what is next for the old instances of a worker group. Surplus instances go first: they need no replacements.
func (r *Remover) Roll(ctx context.Context, group topology.AutoScalingGroup) (acted bool, err error) {
	if len(r.cfg.Plan.Change(group.Ref()).Surplus()) > 0 {
		return r.scaleDown(ctx, group)
	}
	all, workers, err := r.advanceDrains(ctx, group, r.IsOld)
	if err != nil {
		return false, err
	}
	m := removal{Remover: r, group: group, workers: workers, decision: r.onlyInFlightIfPaused(pace.Next(all), workers), phase: disruption.Start}
	if r.cfg.Paused.Code == "" {
		if m.waits, err = r.renewWarmPool(ctx, group); err != nil {
			return false, err
		}
	}
	m.decision.Wait = r.cfg.Health.ExplainWait(group.Ref(), m.decision.Wait)
	m.admit = func(w worker, verb pace.Verb) error {
		return condition.WaitIdle(r.cfg.Health.MayReplace(group.Ref(), w.ID, verb == pace.Replace))
	}
	taint := sync.OnceValue(func() error { return r.taintOld(ctx, workers) })
	m.beforeDrain = func(w worker) error {
		if err := r.requireLaunchable(ctx, group, w); err != nil {
			return err
		}
		if r.cfg.Proceeds && slices.ContainsFunc(workers, func(w worker) bool { return !w.Old && w.Ready }) { // pods have a better place
			if err := taint(); err != nil {
				return err
			}
		}
		return r.cfg.Health.RecordDrain(ctx, w.node)
	}
	return m.run(ctx)
}

// requireLaunchable waits if the worker needs a successor, and the group's image is deregistered. The plan may rest on cached responses.
func (r *Remover) requireLaunchable(ctx context.Context, group topology.AutoScalingGroup, w worker) error {
	if w.Detached {
		return nil
	}
	live, err := r.groups.Group(ctx, group.Name)
	if err != nil {
		return err
	}
	return condition.WaitIdle(r.cfg.Resources.CheckImage(ctx, group, live.Pinned))
}

// scaleDown removes the surplus instances of a group, and its desired capacity goes down with each.
func (r *Remover) scaleDown(ctx context.Context, group topology.AutoScalingGroup) (acted bool, err error) {
	if err := r.cfg.Health.Update(ctx, (*validation.Tracker).RemovalHalt); err != nil {
		return false, err
	}
	surplus := r.cfg.Plan.Change(group.Ref()).Surplus()
	all, workers, err := r.advanceDrains(ctx, group, func(m topology.Instance) bool { return diff.Among(surplus, m) })
	if err != nil {
		return false, err
	}
	m := removal{Remover: r, group: group, workers: workers, decision: r.onlyInFlightIfPaused(pace.Retire(all), workers), phase: disruption.Start}
	m.inBatches(ctx, func() error {
		if err := r.AwaitCapacity(ctx, group.Ref()); err != nil {
			return err
		}
		return r.taintInAllGroups(ctx, func(n kube.Node) bool { return n.Surplus })
	})
	acted, err = m.run(ctx)
	if m.isProgressing(err) {
		r.inUse.add(group.Name)
		r.scalesDown.Store(true)
	}
	return acted, err
}

// isProgressing takes the result of [removal.run]. It is false if the removal may stay where it is for long.
func (m *removal) isProgressing(err error) bool {
	limit := m.cfg.Rolling[m.group.Ref()].RecoveryLimit()
	wait, waits := errors.AsType[*condition.WaitError](err)
	switch {
	case !m.cfg.Proceeds, m.overdue.has(m.group.Name):
		return false
	case slices.ContainsFunc(m.workers, func(w worker) bool { return w.Leaving && m.hasDrainedFor(w.node, limit) }):
		return false // a lifecycle hook can hold an instance for two days
	case waits:
		return !wait.Reason.Who.Person() && wait.Reason.Code != condition.WorkersStayFirst
	}
	return err == nil
}

// AwaitCapacity returns nil if the remaining groups can take over from the Ready nodes that the plan removes from a group.
func (r *Remover) AwaitCapacity(ctx context.Context, group topology.Ref) error {
	nodes, err := r.cfg.Health.Nodes()
	if err == nil && !slices.ContainsFunc(r.cfg.Plan.Change(group).Surplus(), func(m diff.OldInstance) bool { return nodes[m.ID].Ready }) {
		return nil
	}
	return r.cfg.Health.Update(ctx, (*validation.Tracker).AwaitCapacity)
}

// DeleteGroup drains the instances of a worker group, and then deletes it. mayDrain is asked if it has any.
func (r *Remover) DeleteGroup(ctx context.Context, group topology.AutoScalingGroup, mayDrain func(context.Context) error) error {
	if err := r.emptyGroup(ctx, group, mayDrain); err != nil {
		return err
	}
	if err := r.cfg.CheckPause.Allow(ctx, disruption.Start); err != nil {
		return err
	}
	return r.aws.deleteGroup(ctx, group.Name)
}

func (r *Remover) emptyGroup(ctx context.Context, group topology.AutoScalingGroup, mayDrain func(context.Context) error) error {
	live, err := r.groups.Live(ctx, group)
	if err != nil || len(live.Instances)+len(r.cfg.Plan.Change(group.Ref()).Old) == 0 || aws.ToString(live.Status) != "" { // with a status, AWS deletes it already
		return err
	}
	if err := mayDrain(ctx); err != nil {
		return err
	}
	if _, err := r.scaleDown(ctx, group); err != nil {
		return err
	}
	if n := len(resource.ActiveInstances(live)); n > 0 {
		return condition.Wait(condition.Of(condition.InstancesCame, "count", n))
	}
	return nil
}

// RollBack takes the instances of a group back to the template version that it is pinned to again.
func (r *Remover) RollBack(ctx context.Context, group topology.AutoScalingGroup) (acted bool, err error) {
	back, ok := topology.Find[topology.AutoScalingGroup](r.cfg.Have, group.Ref())
	if !ok {
		return true, nil
	}
	spares := r.findSpares(back)
	all, workers, err := r.advanceDrains(ctx, group, func(m topology.Instance) bool {
		return m.Template != back.Template || m.Detached == group.Ref() && !slices.Contains(spares, m.ID)
	})
	if err != nil {
		return true, err
	}
	for _, w := range workers {
		if w.Old && w.Blocked && !w.Draining {
			r.inUse.add(w.ID) // the plan does not list it as old, and it must stay set aside
		}
	}
	m := removal{Remover: r, group: group, workers: workers, decision: pace.Next(all), phase: disruption.Repair, spares: spares}
	if slices.ContainsFunc(workers, func(w worker) bool { return w.Old && !w.Detached && w.Ready }) {
		m.phase = disruption.Start // a pause stops the replacement of nodes that work
	}
	m.inBatches(ctx, func() error { return nil })
	return m.run(ctx)
}

// findSpares returns the healthy workers that were detached for the surge of a rollout, one for each instance that is rolled back.
func (r *Remover) findSpares(group topology.AutoScalingGroup) (spares []string) {
	for _, h := range topology.Of[topology.LifecycleHook](r.cfg.Have) {
		if h.Group == group.Ref() && h.Transition == topology.Launching {
			return nil // an attached instance would wait at the hook, and be abandoned
		}
	}
	failed := slices.DeleteFunc(topology.Members(group.Ref(), r.cfg.Instances), func(m topology.Instance) bool { return m.Template == group.Template })
	nodes, _ := r.cfg.Health.Nodes()
	for _, m := range r.cfg.Instances {
		works := m.State == "running" && (r.cfg.Kubernetes == nil || nodes[m.ID].Ready)
		isSpare := m.Detached == group.Ref() && m.Template == group.Template
		if isSpare && works && len(spares) < len(failed) {
			spares = append(spares, m.ID)
		}
	}
	return spares
}

// ReplaceUnjoined terminates a worker that never joined. It checks that again, because the judgement is as old as the plan.
// A node that was ready for a moment may have pods, so it is drained. record is called before anything is changed.
func (r *Remover) ReplaceUnjoined(ctx context.Context, group topology.AutoScalingGroup, instance string, record func(context.Context) error) error {
	_, workers, err := r.observeWorkers(ctx, group, r.IsOld, nil)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(workers, func(w worker) bool { return w.ID == instance })
	if i < 0 || workers[i].Ready || workers[i].node.Ready {
		return condition.Wait(condition.Of(condition.NoLongerBroken))
	}
	m := removal{
		Remover: r, group: group, workers: workers, phase: disruption.Start,
		decision:    pace.Decision{Actions: []pace.Action{{Verb: pace.Replace, Instance: instance}}},
		admit:       func(worker, pace.Verb) error { return nil },
		beforeDrain: func(worker) error { return record(ctx) },
	}
	_, err = m.run(ctx)
	if wait, waits := errors.AsType[*condition.WaitError](err); waits && wait.Reason.Code == condition.InstanceReplaced {
		return nil // the repair says that
	}
	return err
}

// onlyInFlightIfPaused drops the actions on workers whose removal has not begun.
func (r *Remover) onlyInFlightIfPaused(decision pace.Decision, workers []worker) pace.Decision {
	if r.cfg.Paused.Code == "" {
		return decision
	}
	goesOn := pace.Decision{Wait: decision.Wait}
	for _, a := range decision.Actions {
		if slices.ContainsFunc(workers, func(w worker) bool { return w.ID == a.Instance && (w.Draining || w.Detached) }) {
			goesOn.Actions = append(goesOn.Actions, a)
		}
	}
	if len(goesOn.Actions) == 0 && len(decision.Actions) > 0 {
		goesOn.Wait = r.cfg.Paused
	}
	return goesOn
}
