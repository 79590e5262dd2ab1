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
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/topology"
)

// A removal takes workers of one group out of the cluster during one reconcile. Rollouts, scale-downs, rollbacks and repairs
// all use it.
type removal struct {
	*Remover
	group    topology.InstanceGroup
	state    pace.Group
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

	// hasStaged is set while the record has drains that are not saved yet.
	hasStaged bool
	// rereadAt is when the group was last read again; see [removal.permitRemoval].
	rereadAt time.Time

	// leaving has the workers that the gate has let go in this reconcile.
	leaving []string

	acted bool
	waits []condition.Condition
}

// A task is an action that may be taken now.
type task struct {
	worker
	verb pace.Verb
	// endsSurge is set for a drained worker that gets no replacement, because the surge has launched its successor.
	endsSurge bool
}

// stage records a drain that is about to begin. The record is saved once for all drains of a batch.
func (r *removal) stage(change func(*rollout.State)) {
	r.cfg.Recorder.stage(change)
	r.hasStaged = true
}

// admitInBatches configures the removal to start draining its Ready nodes together, as one batch, once the pods of the previous
// batch run again and gate returns nil. Nodes that are not Ready never wait, because they run nothing that could be lost.
func (r *removal) admitInBatches(ctx context.Context, gate func() error) {
	admitBatch := sync.OnceValue(func() error {
		if err := r.cfg.Recorder.awaitRemoval(ctx, (*rollout.Removals).AwaitLastBatch); err != nil {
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
		r.stage(func(s *rollout.State) { s.Removals.RecordRemoval(w.ID, limit) })
		return nil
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

	var begun, due []task
	for _, action := range r.decision.Actions {
		next := task{worker: findWorker(r.workers, action.Instance), verb: action.Verb}
		if next.Draining {
			begun = append(begun, next)
		} else {
			due = append(due, next)
		}
	}

	// Drained nodes go first, because their replacements take longest.
	for _, batch := range [][]task{begun, due} {
		if r.hasSwapped {
			break
		}

		admitted, err := r.admitTasks(ctx, batch)
		if err != nil {
			return r.acted, err
		}
		if err := r.runTasks(ctx, admitted); err != nil {
			return r.acted, err
		}
	}
	return r.acted, r.remainingWork()
}

// admitTasks returns those of the tasks that may run now, and saves the record of the drains that they begin.
func (r *removal) admitTasks(ctx context.Context, batch []task) (admitted []task, _ error) {
	checkPause := sync.OnceValue(func() error { return r.cfg.CheckPause.Allow(ctx, r.phase) })
	for _, next := range batch {
		verb, err := r.admitAction(ctx, next.worker, next.verb, checkPause)
		if wait, waits := errors.AsType[*condition.WaitError](err); waits {
			r.decision.Wait = wait.Reason
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("prepare to %s %s: %w", next.verb, next.ID, err)
		}
		admitted = append(admitted, task{worker: next.worker, verb: verb})
	}

	if !r.hasStaged {
		return admitted, nil
	}
	return admitted, r.cfg.Recorder.flush(ctx)
}

// runTasks takes each worker as far as it can get now, and adds what the group then waits for to r.waits.
func (r *removal) runTasks(ctx context.Context, tasks []task) error {
	var toSurge, toDrain []worker
	for _, next := range tasks {
		switch {
		case next.verb == pace.Surge:
			toSurge = append(toSurge, next.worker)
		case next.hasNode && !next.drainAdvanced && next.verb != pace.PostponeDrain:
			toDrain = append(toDrain, next.worker)
		}
	}

	if err := r.surge(ctx, toSurge); err != nil {
		return err
	}
	drains, err := r.drainWorkers(ctx, r.group.Ref(), toDrain)
	if err != nil {
		return err
	}

	var toEnd []task
	for _, next := range tasks {
		if progress, hasBegun := drains[next.ID]; hasBegun {
			next.progress = progress
		}

		switch {
		case next.verb == pace.Surge:
			continue
		case next.verb == pace.PostponeDrain:
			toEnd = append(toEnd, next)
		case !next.progress.IsDrained():
			r.recordAction(r.describeDrain(next.worker))
		default:
			if wait := r.awaitDeparture(next.worker); wait.IsSet() {
				r.recordAction(wait)
				continue
			}
			toEnd = append(toEnd, next)
		}
	}
	return r.endDrains(ctx, toEnd)
}

// recordAction records an action, with the condition that the group waits for after it.
func (r *removal) recordAction(wait condition.Condition) {
	r.acted = true
	r.waits = append(r.waits, wait)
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

	joined := condition.Join(condition.Fold(waits))
	if strays := Ask(r.cfg.Recorder, (*rollout.State).Summarize).Strays; strays != "" {
		joined = joined.Suffix("; " + strays)
	}
	return condition.Wait(joined)
}

// admitAction returns the action that may be taken on the worker now, or a [*condition.WaitError]. During a pause, a blocked or
// overdue drain is postponed, which returns the node to service.
func (r *removal) admitAction(ctx context.Context, w worker, verb pace.Verb, checkPause func() error) (pace.Verb, error) {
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
	if err := checkPause(); err != nil {
		return "", err
	}
	if verb == pace.Surge {
		return verb, nil // no pod is evicted yet
	}

	if wait := availability.Allow(availability.Observe(r.in), r.in.Limits.Owed, append(r.leaving, w.ID)); wait.IsSet() && !wait.Is(condition.ZonesUnbalanced) {
		return "", condition.WaitIdle(wait)
	}
	r.leaving = append(r.leaving, w.ID)

	if wait := askEvictions(r.cfg.Recorder, func(e *rollout.Evictions) condition.Condition { return e.ClaimBudget(w.ID) }); wait.IsSet() {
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
	return askEvictions(r.cfg.Recorder, func(e *rollout.Evictions) condition.Condition { return e.AwaitOtherReplicas(w.ID) })
}

// isStuck reports whether the removal of a worker is blocked by its drain, or by an evicted pod that does not run again.
func (r *removal) isStuck(ctx context.Context, w worker) bool {
	err := r.awaitEvictedPods(ctx, w)
	return w.progress.IsStuck() || condition.WaitReason(err).Is(condition.HealthPending)
}

func (r *removal) awaitEvictedPods(ctx context.Context, w worker) error {
	return r.cfg.Recorder.awaitRemoval(ctx, func(all *rollout.Removals) condition.Condition { return all.AwaitEvictedPods(w.ID) })
}

// permitRemoval returns a context for the AWS calls that remove some workers. A large batch outlasts the observation that their permits
// rest on, so it reads the group again. If one of them has left it since, the rest is for the next reconcile to decide.
func (r *removal) permitRemoval(ctx context.Context, workers []worker) (context.Context, error) {
	observedAt := cmp.Or(r.rereadAt, workers[0].observedAt)
	if time.Since(observedAt) > awscall.PermitTTL/2 {
		observedAt = time.Now()
		if err := r.requireMembers(ctx, workers); err != nil {
			return nil, err
		}
		r.rereadAt = observedAt
	}
	return r.WithPermits(ctx, disruption.Finish, func() time.Time { return observedAt }), nil
}

// requireMembers returns a [*condition.WaitError] unless the workers that were in their Auto Scaling group still are.
func (r *removal) requireMembers(ctx context.Context, workers []worker) error {
	group, isScalingGroup := r.group.(topology.AutoScalingGroup)
	if !isScalingGroup {
		return nil
	}

	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("observe the group's instances again: %w", err)
	}

	for _, w := range workers {
		isIt := func(member asgtypes.Instance) bool { return aws.ToString(member.InstanceId) == w.ID }
		if !w.Detached && !slices.ContainsFunc(live.Instances, isIt) {
			return condition.Wait(condition.Of(condition.LeftToNext, "why", "instance "+w.ID+" has left its group"))
		}
	}
	return nil
}

// endDrains terminates the drained workers, and returns the postponed ones to service.
func (r *removal) endDrains(ctx context.Context, tasks []task) error {
	r.markSurgeEnds(tasks)

	// A swap, a scale-down and the end of a surge change the group's sizes, so they take one instance at a time.
	atOnce := maxParallelNodes
	if len(r.spares) > 0 || slices.ContainsFunc(tasks, func(next task) bool { return next.verb == pace.Remove || next.endsSurge }) {
		atOnce = 1
	}

	for chunk := range slices.Chunk(tasks, atOnce) {
		if r.hasSwapped {
			break
		}

		var workers []worker
		for _, next := range chunk {
			workers = append(workers, next.worker)
		}
		permitted, err := r.permitRemoval(ctx, workers)
		if err != nil {
			return err
		}

		waits := make([]condition.Condition, len(chunk))
		err = forEach(chunk, func(i int, next task) (err error) {
			waits[i], err = r.endDrain(permitted, next)
			if err != nil {
				return fmt.Errorf("%s %s: %w", next.verb, next.ID, err)
			}
			return nil
		})

		for _, wait := range waits {
			if wait.IsSet() {
				r.recordAction(wait)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// markSurgeEnds sets endsSurge in the tasks, and notes in r.state that their workers go.
func (r *removal) markSurgeEnds(tasks []task) {
	var drained []string
	for _, next := range tasks {
		if next.verb == pace.Replace {
			drained = append(drained, next.ID)
		}
	}

	unreplaced := pace.SelectUnreplaced(r.state, drained)
	for i, next := range tasks {
		tasks[i].endsSurge = slices.Contains(unreplaced, next.ID)
	}

	r.state.Raised -= len(unreplaced)
	for i, instance := range r.state.Instances {
		r.state.Instances[i].Leaving = instance.Leaving || slices.Contains(drained, instance.ID)
	}
}

// endDrain is [removal.endDrains] for one worker. It returns the condition that the group then waits for.
func (r *removal) endDrain(ctx context.Context, next task) (condition.Condition, error) {
	if next.verb == pace.PostponeDrain {
		return r.postponeDrain(ctx, next.worker)
	}
	if next.verb == pace.Remove {
		return r.retire(ctx, next.worker)
	}

	if err := r.terminateForReplacement(ctx, next); err != nil {
		return condition.Condition{}, err
	}
	return condition.Of(condition.InstanceReplaced, "instance", next.ID, "zone", next.Zone), nil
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
func (r *removal) terminateForReplacement(ctx context.Context, next task) error {
	w := next.worker
	group, isScalingGroup := r.group.(topology.AutoScalingGroup)
	if w.Detached || !isScalingGroup {
		return r.aws.terminateInEC2(ctx, w.ID)
	}

	if next.endsSurge {
		return r.endSurge(ctx, group, w)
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
