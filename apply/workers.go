package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// removeWorkers takes workers of one group as far as they can get now, whatever the reason for their removal:
//
//	pace and health: which workers go ─► gate ─► record ─► Worker.Next: one action each ─► gate ─► permit ─► one call
//
// It returns a [*condition.WaitError] for the work that remains.
func (e *executor) removeWorkers(ctx context.Context, remove action.RemoveWorkers, out *Outcome) error {
	ref := remove.Group.Ref()
	if wait := e.in.CheckNodesKnown(remove.Group); wait.IsSet() {
		return condition.WaitIdle(wait)
	}

	batch := ask(e.recorder, func(s *rollout.State) rollout.WorkerBatch { return s.SelectWorkers(e.in.Cluster, remove) })
	e.logDecision("remove workers", ref, fmt.Sprintf("surge %d, start %v, continue %v", batch.Surge, batch.Start, batch.Continue), batch.Wait)

	// A drain that has begun continues, whatever keeps the next one from beginning.
	var waits []condition.Condition
	started, err := e.startWorkers(ctx, remove, batch, out)
	if err != nil && !condition.IsWait(err) {
		return err
	}
	held := condition.First(condition.WaitReason(err), batch.Wait)

	workers := e.describeWorkers(remove, batch, started)
	out.Acted = out.Acted || len(workers) > 0
	if err := e.advanceWorkers(ctx, workers); err != nil {
		return err
	}
	for _, w := range workers {
		waits = append(waits, w.Next().Wait)
	}

	group, isScalingGroup := remove.Group.(topology.AutoScalingGroup)
	if isScalingGroup && remove.Reason == action.ForRollout && !remove.Blocker.IsSet() {
		ending, err := e.remover.RenewWarmPool(ctx, group)
		if err != nil {
			return err
		}
		waits = append(waits, ending...)
	}

	err = e.joinWaits(append(waits, held))
	e.remover.KeepForWorkers(remove, workers, condition.WaitReason(err))
	if isScalingGroup && err != nil {
		return cmp.Or(e.remover.KeepLaunchesSuspended(ctx, group), err)
	}
	return err
}

// startWorkers launches the surge of a batch, and does what must precede its drains. It returns the IDs of the workers that may leave
// service. They are valid even with a [*condition.WaitError], which says what the group waits for.
func (e *executor) startWorkers(ctx context.Context, remove action.RemoveWorkers, batch rollout.WorkerBatch, out *Outcome) ([]string, error) {
	ref := remove.Group.Ref()
	group, isScalingGroup := remove.Group.(topology.AutoScalingGroup)

	// A drain that began for an earlier commit costs this one its first node all the same.
	canary := batch.FindCanary(remove, batch.Continue)
	if canary != "" && e.in.Mode.AppliesPlan() && !batch.Group.CanaryLost {
		if err := e.status.update(ctx, func(r *statusRecorder) { r.backstops.RecordCanary(e.in.Cluster, ref, canary) }); err != nil {
			return nil, err
		}
	}

	if batch.Surge == 0 && len(batch.Start) == 0 {
		return nil, nil
	}
	if err := e.cfg.CheckPause.Allow(ctx, batch.Phase); err != nil {
		return nil, err
	}

	if isScalingGroup && (batch.Surge > 0 || batch.Group.CurrentSurge > 0 || remove.Reason == action.ForScaleDown) {
		e.protected.Store(ref, true)
		if err := e.execute(ctx, "rollout", rollout.Protect(e.in.Cluster, ref), out); err != nil {
			return nil, err
		}
	}

	var wait condition.Condition
	if batch.Surge > 0 {
		if err := e.do(ctx, action.RaiseSurge{Group: group, Count: batch.Surge}, out); err != nil {
			return nil, err
		}
		more := printable.Count(batch.Surge-batch.Group.CurrentSurge, "more instance", "more instances")
		wait = condition.Of(condition.SurgeLaunching, "group", ref, "instances", more)
	}
	if len(batch.Start) == 0 {
		return nil, condition.Wait(wait)
	}

	started, refusal, err := e.admitWorkers(ctx, remove, batch.Start)
	if err != nil {
		return nil, err
	}
	if err := e.prepareDrains(ctx, remove, batch, started); err != nil {
		return nil, err
	}

	if wait = condition.First(refusal, wait); wait.IsSet() {
		return started, condition.Wait(wait)
	}
	return started, nil
}

// admitWorkers returns those of the workers that the gate lets go, if no other group is being drained. refusal is why another stays.
func (e *executor) admitWorkers(ctx context.Context, remove action.RemoveWorkers, ids []string) (admitted []string, refusal condition.Condition, _ error) {
	// The decision is as old as the plan. An instance that has joined since would be terminated without a drain.
	observed := e.in.Kubernetes.Nodes.ByInstance
	isUnready := func(id string) bool { return !observed[id].Ready }
	if len(observed) > 0 && remove.Group.InstanceRole() != topology.Bastion && slices.ContainsFunc(ids, isUnready) {
		nodes, err := e.cfg.Kubernetes.Nodes(ctx)
		if err != nil {
			return nil, condition.Condition{}, err
		}

		hasChanged := func(id string) bool { return isUnready(id) && (nodes[id].Ready || nodes[id].Name != observed[id].Name) }
		if slices.ContainsFunc(ids, hasChanged) {
			return nil, condition.Of(condition.NoLongerBroken), nil
		}
	}

	admitted, refusal, err := e.workerGate.Admit(ctx, remove.Group.Ref(), ids)
	if err != nil {
		return nil, condition.Condition{}, err
	}

	if remove.Reason == action.ForIdleSurge {
		return admitted, refusal, nil
	}

	admitted = slices.DeleteFunc(admitted, func(id string) bool {
		wait := ask(e.recorder, func(s *rollout.State) condition.Condition { return s.ClaimBudget(id) })
		if wait.IsSet() {
			e.remover.ReleaseWaitingDrains()
			refusal = wait
		}
		return wait.IsSet()
	})
	return admitted, refusal, nil
}

// prepareDrains checks that a replacement can launch, and saves all that a later reconcile must know of these drains.
func (e *executor) prepareDrains(ctx context.Context, remove action.RemoveWorkers, batch rollout.WorkerBatch, ids []string) error {
	if len(ids) == 0 {
		return nil
	}

	ref := remove.Group.Ref()
	if group, hasTemplate := remove.Group.(topology.AutoScalingGroup); hasTemplate && remove.Reason == action.ForRollout {
		if err := node.RequireLaunchable(ctx, e.reader, e.in.Bindings, group); err != nil {
			return err
		}
	}
	if err := e.doAll(ctx, remove.Before, &Outcome{}); err != nil {
		return err
	}
	if err := e.remover.Taint(ctx, batch.ListToTaint(e.in.Cluster, remove)); err != nil {
		return fmt.Errorf("taint the old nodes: %w", err)
	}

	// This also saves what the load balancers are owed, before they lose a target.
	err := e.status.update(ctx, func(r *statusRecorder) {
		if canary := batch.FindCanary(remove, ids); canary != "" {
			r.backstops.RecordCanary(e.in.Cluster, ref, canary)
		}
	})
	if err != nil {
		return err
	}

	e.in.AnnounceDrains(ctx, ids)
	return e.recorder.Update(ctx, func(s *rollout.State) {
		for _, id := range ids {
			s.RecordWorkerDrain(e.in.Cluster, remove, e.in.Kubernetes.Nodes.ByInstance[id])
		}
	})
}

// describeWorkers returns the facts about the workers whose drains continue, oldest drain first, and then about those that start.
func (e *executor) describeWorkers(remove action.RemoveWorkers, batch rollout.WorkerBatch, started []string) (workers []*node.Worker) {
	var ending []string
	for _, instance := range e.in.InstancesOf(remove.Group.Ref()) {
		if !slices.Contains(batch.Continue, instance.ID) && !slices.Contains(started, instance.ID) {
			continue
		}

		w := e.remover.NewWorker(instance)
		workers = append(workers, w)
		if !w.Node.Ready || w.Node.IsEmpty() {
			ending = append(ending, w.ID)
		}
	}

	unreplaced := pace.SelectUnreplaced(batch.Group, ending)
	early := pace.SelectEarly(batch.Group, unreplaced)
	for _, w := range workers {
		w.IsEarly = slices.Contains(early, w.ID)
		w.Surplus = remove.Reason == action.ForScaleDown
		w.Unreplaced = w.Surplus || remove.Reason == action.ForIdleSurge || slices.Contains(unreplaced, w.ID)
		if slices.Contains(batch.Held, w.ID) {
			w.Held = batch.Wait
		}
		w.MayPostpone = slices.Contains(batch.MayPostpone, w.ID)

		e.recorder.use(func(s *rollout.State) {
			w.Stall = s.ExplainStall(e.in.Cluster, w.Owner(), w.ID)
			w.UnknownPods = s.Evictions.CheckPodsKnown()
			w.NeedsFixFirst = s.Evictions.NeedsFixFirst(w.ID)
			w.EvictedPods = s.Removals.CheckEvictedPods(w.ID)
		})
		w.MustReturn = w.Stall.IsSet() || slices.Contains(batch.Return, w.ID)
	}

	// The first ones get the waves of their workloads first.
	slices.SortStableFunc(workers, func(a, b *node.Worker) int {
		return cmp.Or(a.Node.Draining, e.in.At).Compare(cmp.Or(b.Node.Draining, e.in.At))
	})
	return workers
}

// workerVerbs is the order in which the actions for a group's workers are executed. The first ones launch successors, which takes longest.
var workerVerbs = []node.Verb{node.Terminate, node.MakeRoom, node.Release, node.Restart, node.Cordon, node.Deregister, node.Drain, node.Register}

// advanceWorkers executes the actions of the workers until each of them waits. Those with the same verb do so in parallel.
func (e *executor) advanceWorkers(ctx context.Context, workers []*node.Worker) error {
	for {
		due := map[node.Verb][]*node.Worker{}
		for _, w := range workers {
			verb := w.Next().Verb
			due[verb] = append(due[verb], w)
		}

		i := slices.IndexFunc(workerVerbs, func(verb node.Verb) bool { return len(due[verb]) > 0 })
		if i < 0 {
			return nil
		}

		var err error
		switch verb := workerVerbs[i]; verb {
		case node.Terminate:
			err = e.remover.TerminateWorkers(ctx, due[verb])
		case node.Drain:
			err = e.drainWorkers(ctx, due[verb])
		default:
			err = e.remover.ExecuteAll(ctx, verb, due[verb])
		}
		if err == nil {
			continue
		}

		e.remover.KeepForWorkers(action.RemoveWorkers{}, workers, condition.Condition{})
		refused := node.AsRefused(err)
		canServe := slices.DeleteFunc(slices.Clone(workers), func(w *node.Worker) bool { return w.Terminated || !w.Node.Ready })
		if refused == nil || len(canServe) == 0 {
			return err
		}
		return node.WithFailedReturn(refused, e.remover.ExecuteAll(ctx, node.Release, canServe))
	}
}

// drainWorkers makes a step of some drains. The ledger of evictions says which pods stay, and records those that have gone.
func (e *executor) drainWorkers(ctx context.Context, workers []*node.Worker) error {
	e.recorder.use(func(s *rollout.State) {
		for _, w := range workers {
			if w.ProtectsPods() {
				w.Keep = s.Evictions.ClaimPods(w.ID)
			}
		}
	})

	err := e.remover.ExecuteAll(ctx, node.Drain, workers)

	e.recorder.use(func(s *rollout.State) {
		for _, w := range workers {
			if len(w.Progress.Terminating) > 0 {
				s.Removals.RecordEviction(w.ID)
			}
			w.KeptFor = s.Evictions.ExplainKept(w.ID, w.Progress.Kept.All())
			w.EvictedPods = s.Removals.CheckEvictedPods(w.ID)
		}
	})

	// The error can be ignored: if the record is not saved, no further drain begins in this reconcile.
	_ = e.recorder.Update(ctx, func(*rollout.State) {})
	return err
}

// joinWaits returns a [*condition.WaitError] with all that a group waits for, or nil if there is nothing.
func (e *executor) joinWaits(waits []condition.Condition) error {
	waits = slices.DeleteFunc(waits, func(wait condition.Condition) bool { return !wait.IsSet() })
	waits = slices.CompactFunc(waits, func(a, b condition.Condition) bool { return a.String() == b.String() })
	if len(waits) == 0 {
		return nil
	}

	for _, wait := range waits {
		if wait.Who.IsPerson() {
			return condition.Wait(wait) // returned alone, so that a commit status does not truncate its remedy
		}
	}

	joined := condition.Join(condition.Fold(waits))
	if unrelated := ask(e.recorder, (*rollout.State).Summarize).UnrelatedFailures; unrelated != "" {
		joined = joined.Suffix("; " + unrelated)
	}
	return condition.Wait(joined)
}

// observeWorkers implements [availability.Gate.Observe]. Of the other groups, only the targets are read again.
func (e *executor) observeWorkers(ctx context.Context, group topology.Ref) (availability.Observation, error) {
	in := e.in.Cluster

	// The gate's lock covers this field. A list is reused for as long as a newer one could say nothing new.
	if len(e.gateNodes.ByInstance) > 0 {
		nodes := e.gateNodes.ReuseOrList(ctx, e.cfg.Kubernetes)
		if nodes.Err != nil {
			return availability.Observation{}, nodes.Err
		}
		e.gateNodes = nodes
		in.Kubernetes.Nodes = nodes
	}

	var balancers []actual.Balancer
	var reading sync.WaitGroup
	reading.Go(func() { balancers = e.reader.WorkerBalancers(ctx, e.in.State) })
	defer reading.Wait()

	if group.Kind == topology.KindAutoScalingGroup {
		live, err := e.reader.Group(ctx, group.Name)
		if err != nil {
			return availability.Observation{}, err
		}
		in.State = in.WithGroup(group, live)
	}

	reading.Wait()
	in.Balancers = in.LocateTargets(balancers)
	return availability.Observe(in), nil
}

// cleanUpGroups finishes what the removal of workers has left in each group, and gives back what is no longer needed. stalled means that
// no rollout will continue soon.
func (e *executor) cleanUpGroups(ctx context.Context, stalled bool) error {
	var errs []error
	raised := map[topology.Ref]bool{}
	for _, group := range topology.Of[topology.AutoScalingGroup](e.in.Have()) {
		ref := group.Ref()
		if group.Role == topology.ControlPlane {
			continue
		}

		// The surge and the protection that this reconcile has added are not in its observation yet.
		_, wasProtected := e.protected.Load(ref)
		isRolling := rollout.NeedsSurge(e.in.Cluster, ref) && !stalled && !e.in.IsSkipped(ref)
		isRollingBack := rollout.NeedsSurge(e.in.Cluster, ref) && e.in.HaltOf(ref).IsSet()

		// A loss gives nothing up. The rollout needs its surge again as soon as someone has confirmed it, or has mended its tag.
		status := e.in.Statuses[ref]
		isTagDamaged := e.in.Facts.Marks[ref].Damaged[topology.TagSurge] != nil
		surge := e.in.CountSurge(ref)
		if isTagDamaged {
			surge = status.SavedMarks().Surge.Remaining(group.Min, e.in.Facts.Desired[ref])
		}
		raised[ref] = surge > 0 && (isRolling || isRollingBack || !status.LostAt.IsZero())

		errs = append(errs, e.remover.CompleteWorkerHooks(ctx, ref))
		if !wasProtected && !isTagDamaged {
			errs = append(errs, e.execute(ctx, "rollout", rollout.ReleaseSurge(e.in.Cluster, group), &Outcome{Ref: ref}))
		}
	}

	errs = append(errs, e.disableScaleDown(ctx, raised))
	return errors.Join(errs...)
}

// disableScaleDown calls [node.Remover.DisableScaleDown], and keeps the statuses in step with it.
func (e *executor) disableScaleDown(ctx context.Context, raised map[topology.Ref]bool) error {
	for group, status := range e.in.Statuses {
		if raised[group] {
			continue
		}
		if err := e.status.forgetProtections(ctx, group, groupstatus.Protections{ScaleDown: status.Protections.ScaleDown}); err != nil {
			return err
		}
	}

	protected, err := e.remover.DisableScaleDown(ctx, raised)
	for _, instance := range protected {
		e.status.rememberProtections(instance.Group, groupstatus.Protections{ScaleDown: []string{instance.ID}})
	}
	return err
}
