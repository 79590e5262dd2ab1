package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/apply/stop"
	"github.com/quorate/quorate/internal/condition"
)

// runOperations runs the operations in their order of precedence. A teardown, a restore and a stop exclude all later ones.
func (e *executor) runOperations(ctx context.Context) (report Report) {
	e.saveRecords(context.WithoutCancel(ctx))

	switch {
	case e.in.Mode == input.ModeTeardown:
		return e.tearDown(ctx)
	case e.in.Restore.InProgress():
		report = e.restoreEtcd(ctx)
	case stop.IsActive(e.in.Cluster):
		report = e.stopCluster(ctx)
	default:
		report = e.reconcileRunningCluster(ctx)
	}

	if ctx.Err() == nil {
		if err := e.remover.ResumeLaunches(ctx); err != nil {
			report.Repairs = append(report.Repairs, failedRelease(err))
		}
		report.Repairs = append(report.Repairs, e.releasePins(ctx)...)
	}
	return report.withBlocker(e.in)
}

// saveRecords saves the baseline before anything changes. If that fails, the state and the end of the reconcile report it.
func (e *executor) saveRecords(ctx context.Context) {
	// After a crash, a record without the halt would let a lost attempt continue, and no record would make a new attempt look lost.
	isUntracked := !e.in.Rollout.IsTracking() && e.in.Mode == input.ModeApply && !e.in.Plan.Empty()
	if isUntracked || e.in.Halt().IsSet() {
		_ = e.status.update(ctx, func(*statusRecorder) {})
	}
	_ = e.recorder.Update(ctx, func(*rollout.State) {})
}

// reconcileRunningCluster runs the repairs, the etcd maintenance and the plan.
func (e *executor) reconcileRunningCluster(ctx context.Context) (report Report) {
	if restored := e.restoreMarks(ctx); len(restored) > 0 {
		return e.withHalts(Report{Repairs: restored, ControlPlane: e.in.Health})
	}

	report.Repairs = e.prepareGroups(ctx)
	if err := errors.Join(e.remover.RestoreCordons(ctx), e.remover.RetryCanceledLaunches(ctx)); err != nil {
		report.Repairs = append(report.Repairs, failedRelease(err))
	}

	var repaired repairResult
	if e.in.Health != nil && ctx.Err() == nil {
		repaired = e.repairGroups(ctx, e.in.Cluster)
		cleanups := e.cleanUpReplacedMembers(ctx)
		maintained := e.maintainEtcd(ctx)

		report.Repairs = slices.Concat(report.Repairs, reportDeadNodes(e.in.Cluster), repaired.repairs, cleanups, maintained.alarms)
		report.Maintenance = maintained.Maintenance
		report.ControlPlane = &maintained.current
	}

	// The plan runs after the repairs, because their result decides whether a group may roll.
	plan := e.newPlanRun(repaired)
	grown := e.growWorkers(ctx)
	report.Outcomes = mergeOutcomes(plan.runSteps(ctx, e.in.Steps), grown)
	if ctx.Err() != nil {
		return e.withHalts(report)
	}

	report.NotReady = plan.listPendingInstances(ctx, report)
	report = e.finishRollout(ctx, report)

	report.Repairs = append(report.Repairs, e.giveBackIdle(ctx, report.Halted())...)

	// A step that failed may have left its node cordoned.
	if err := plan.releaseNodes(ctx, report); err != nil {
		report.Repairs = append(report.Repairs, failedRelease(err))
	}
	return report
}

// NeedsObservation reports whether the input must have an observation of the control plane and Kubernetes. It need not while the
// control plane is down on purpose.
func (in Input) NeedsObservation() bool {
	if in.Mode == input.ModePlanOnly {
		return in.HasControlPlane() && !in.Stopped
	}
	isDownOnPurpose := in.Mode == input.ModeTeardown || in.Restore.InProgress() || stop.HasReachedControlPlane(in.Cluster)
	return in.HasControlPlane() && !isDownOnPurpose
}

// NeedsRollout reports whether [Input.Rollout] must be set. A new cluster needs it even without access to Kubernetes, because
// its keys will give access later.
func (in Input) NeedsRollout() bool {
	switch {
	case in.Mode == input.ModeTeardown, in.Restore.InProgress():
		return false
	case stop.IsActive(in.Cluster) && !stop.IsStarting(in.Cluster):
		return false
	}
	return in.Kubernetes.Nodes.HasAccess || !in.HasControlPlane()
}

// withBlocker adds to the report why the plan was not applied.
func (r Report) withBlocker(in Input) Report {
	if in.HasUsablePlan() {
		if !in.Proposed.Plan.Empty() && !in.Restore.InProgress() {
			r.Paused = in.Paused
		}
		r.Superseded = !in.Mode.AppliesPlan() && len(in.Proposed.EndedHalts) > 0
		return r
	}

	endsUnattended := func(c condition.Condition) bool { return !c.Who.IsPerson() || !c.Until.IsZero() }
	r.Recovering = r.Recovering || r.Acted() || slices.ContainsFunc(r.WaitReasons(), endsUnattended)

	if stale := in.Proposed.StaleRead(in.Created); stale.IsSet() { // the next plan may have no forbidden change
		r.Recovering = true
		r.NotReady = slices.Insert(r.NotReady, 0, stale)
		return r
	}

	for _, change := range in.Proposed.Plan.Forbidden() {
		r.Outcomes = append(r.Outcomes, Outcome{
			Ref:    change.Ref,
			Effect: change.Effect,
			State:  Failed,
			Reason: change.Reason.Prefix("not allowed: "),
		})
	}
	return r
}
