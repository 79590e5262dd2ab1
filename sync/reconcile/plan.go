package reconcile

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/state/lease"
)

// plan plans the head or, if that must wait, the first part of it that may go ahead. It returns the run for those manifests. A panic
// becomes the result's error.
func (r *Reconciler) plan(ctx context.Context, req Request, checks *planChecks) (run reconcileRun, result Result) {
	defer condition.Recover(&result.Err)
	defer func() {
		if result.isPlanned {
			r.cfg.OnPlan(result.Planned)
		}
	}()

	run = reconcileRun{Request: req, cfg: r.cfg}
	if req.Skip != nil {
		return run, Result{Err: req.Skip}
	}
	if r.cfg.PlanOnly {
		run.Cluster.Policy.Drift = desired.DriftPolicy(desired.ReportDrift)
	}
	run.head = run.Cluster

	if err := run.connect(ctx); err != nil {
		return run, Result{Err: err}
	}
	if err := run.loadAdmitted(ctx); err != nil {
		return run, Result{Err: err}
	}

	// The head comes first, unless a part is at work and the rules are known to hold back the rest.
	rest := run.findRestWait()
	isHeadPlanned := rest == nil
	if isHeadPlanned {
		result = r.planManifests(ctx, run, checks)
		if result.Err != nil {
			return run, result
		}
		rest, run.admitted = run.findHeadWait(result), result.admitted
	}

	// A pause stops a part too, and does not make the commits behind it belong to its rollout.
	hasPausedPart := run.admitted.IsPart && result.Planned.Pause().IsSet()
	if rest == nil && !hasPausedPart {
		return run, result
	}
	queue := edits.NewQueue(run.admitted, run.head, run.Source.ListCommits(ctx, run.admitted.Base, run.Commit))
	if rest == nil {
		return run, result.withOffers(queue, releaseFailure{})
	}

	// Take the first part that the rules allow.
	release := releaseFailure{obstacle: queue.FindObstacle()}
	for _, part := range queue.Admit() {
		partRun, isWorthAPlan := run.forPart(part, result)
		if !isWorthAPlan {
			continue
		}
		if err := partRun.connect(ctx); err != nil {
			return run, Result{Err: err}
		}

		// Finished manifests seldom have work, and the head's plan cannot tell: a marked node that it replaces anyway is not due there. A
		// plan that stored its findings would take turns with the head's in the drift history.
		if part.Kind == edits.Admitted && run.admitted.IsDone {
			if upkeep, err := partRun.planner.PlanUnchanged(ctx, part.Cluster); err != nil || !upkeep.HasUpkeep() {
				continue
			}
		}

		tried := r.planManifests(ctx, partRun, checks)
		if tried.Err != nil {
			return run, Result{Err: tried.Err, growth: tried.growth, growthIDs: tried.growthIDs}
		}

		// With unfinished work left out, an empty plan would pass for the end of that work.
		if tried.Planned.WithholdsWork() && tried.Planned.Plan.Empty() && part.Kind != edits.Released {
			run.admitted.Override = edits.Override{}
			if err := run.planner.Store.SaveAdmitted(ctx, run.head, run.admitted); err != nil {
				return run, Result{Err: fmt.Errorf("record that the override has ended: %w", err)}
			}
			result.admitted = run.admitted
			continue
		}

		isIdle := part.Kind == edits.Admitted && run.admitted.IsDone && tried.Planned.Plan.Empty()
		if !findBlocker(tried).IsSet() && tried.inseparable == nil && !isIdle {
			partRun.override = tried.override
			return partRun, tried.asPart(part, queue, *rest)
		}
		if part.Kind == edits.Released {
			release = describeReleaseFailure(part, tried)
		}
	}

	if !isHeadPlanned {
		result = r.planManifests(ctx, run, checks)
	}
	return run, result.withOffers(queue, release)
}

// planManifests compares the run's manifests with AWS, and checks whether the plan has its confirmations and the rules allow it.
func (r *Reconciler) planManifests(ctx context.Context, run reconcileRun, checks *planChecks) (result Result) {
	planned, err := run.planWithImageUpdates(ctx, planning.Options{
		Drift:      run.tracker,
		PlanOnly:   r.cfg.PlanOnly,
		QuorumSeen: r.etcd.LastQuorum(run.head),
		Checks:     checks.resultsFor(run.Cluster),
	})
	if format.IsDamaged(err) || (err != nil && apply.ReasonOf(err).Is(condition.TagDamaged)) {
		growth, ids := run.findGrowthDespiteDamage(ctx)
		return Result{Err: err, growth: growth, growthIDs: ids}
	}
	if err != nil {
		return Result{Err: err}
	}
	result.Planned, result.isPlanned = planned, true
	result.admitted = run.admitted.For(planned.Accepted)
	run.copyPause(ctx, planned.Pauses)

	if !run.mayWrite() {
		result.Verdict = planOnlyVerdict(planned)
		return result
	}

	if result.lineage, result.Err = run.findLineage(ctx, planned.Accepted.Service); result.Err != nil {
		return result
	}

	// Not even more workers are taken from another history.
	if result.lineage == unrelated {
		if result.Verdict = run.checkHistory(planned, unrelated); result.Verdict != nil {
			return result
		}
	}
	if run.Hold.IsSet() {
		result.Verdict, result.growth = run.hold(planned)
		return result
	}

	if result.inseparable = run.limitToPart(ctx, &result); result.inseparable != nil {
		return result
	}
	planned, run.override = result.Planned, result.override

	// The rules count a cluster as busy once they allow its plan, so they are asked last.
	result.Verdict = requireConfirmation(run.Source, planned)
	if result.Verdict == nil {
		result.Verdict = run.checkHistory(planned, result.lineage)
	}
	switch {
	case result.Verdict == nil:
		result.Err = run.enforceRules(ctx, &result)
	case result.Verdict.Reason.Is(sparesGrowth...):
		result.growth = run.findGrowth(planned, result.Verdict)
	}

	if findBlocker(result).IsSet() || result.postponed.IsSet() {
		result.outlook = run.forecast(planned)
	}
	return result
}

// connect creates the planner and the drift tracker, and the applier if the reconcile may write.
func (run *reconcileRun) connect(ctx context.Context) (err error) {
	if run.planner, err = run.cfg.Backend.Planner(ctx, run.Cluster); err != nil {
		return err
	}
	run.planner.Identity.AuditedIdentity = run.Source.AuditedIdentity
	run.planner.Earlier = run.Source.Earlier(run.Cluster)

	if run.tracker, err = run.newDriftTracker(ctx); err != nil {
		return err
	}

	if run.mayWrite() {
		run.applier, err = run.cfg.Backend.Applier(ctx, run.Cluster, run.Commit, run.Lease)
	}
	return err
}

// newDriftTracker creates the tracker that finds the changes to AWS that no commit asked for. It keeps its history in the state
// store, or on the local disk if the service only plans.
func (run reconcileRun) newDriftTracker(ctx context.Context) (*drift.Tracker, error) {
	tracker := &drift.Tracker{Role: drift.Operator, Log: run.cfg.Log}
	if run.Source.TracksDrift() {
		events, err := run.cfg.Backend.Events(ctx, run.Cluster)
		if err != nil {
			return nil, fmt.Errorf("connect to CloudTrail: %w", err)
		}
		tracker.Role = drift.Service
		tracker.Events = events
	}

	if run.cfg.PlanOnly {
		tracker.Store = drift.File(filepath.Join(run.cfg.CacheDir, "drift", run.Cluster.Name+".json"))
		return tracker, nil
	}

	store, err := run.cfg.Backend.ClusterStore(ctx, run.Cluster)
	if err != nil {
		return nil, fmt.Errorf("open the state store: %w", err)
	}
	tracker.Store = drift.NewStateStore(store)
	return tracker, nil
}

// planWithImageUpdates plans with the newest images for the groups that have quorate.dev/follow-image. If that plan could not
// proceed now, it plans again with the pinned images. No commit asked for the update, so the update must not block other changes
// or get a commit refused.
func (run reconcileRun) planWithImageUpdates(ctx context.Context, opts planning.Options) (planning.Planned, error) {
	planned, err := run.planner.PlanWith(ctx, run.Cluster, opts)
	if err != nil {
		return planning.Planned{}, err
	}
	if !planned.Images.HasUpdate() {
		return planned, nil
	}

	verdict := planOnlyVerdict(planned)
	if run.mayWrite() && !run.Hold.IsSet() {
		verdict = run.evaluateRules(planned, withoutOverride) // an override is not for an image that no commit asked for
	}

	opts.ImageWait = findBlocker(Result{Planned: planned})
	if isGated(verdict) {
		opts.ImageWait = verdict.Reason
	}
	opts.ImageWait = condition.First(run.Hold, opts.ImageWait)
	if !opts.ImageWait.IsSet() {
		return planned, nil
	}

	return run.planner.PlanWith(ctx, run.Cluster, opts)
}

// planChecks are the results of the preflight and the dry runs for a plan in progress, with what they are valid for.
type planChecks struct {
	commit, digest string
	lease          *lease.Lease

	// results are for the manifests with the digest planned, which may be a part of the head.
	planned string
	results planning.Checks
}

// resultsFor returns the results for some manifests, which are empty if the last plan was of others.
func (c *planChecks) resultsFor(manifests desired.Cluster) *planning.Checks {
	if c.planned != manifests.Digest {
		c.planned, c.results = manifests.Digest, planning.Checks{}
	}
	return &c.results
}

// takeChecks returns the checks of the plan in progress. They are empty if the commit, the manifests or the lease have changed.
// Between two leases, another process may have changed the cluster.
func (r *Reconciler) takeChecks(req Request) *planChecks {
	if stored, found := r.checked.LoadAndDelete(req.Cluster.ConfigBase); found {
		checks := stored.(*planChecks)
		if checks.commit == req.Commit && checks.digest == req.Cluster.Digest && checks.lease == req.Lease {
			return checks
		}
	}

	return &planChecks{
		commit: req.Commit,
		digest: req.Cluster.Digest,
		lease:  req.Lease,
	}
}

// keepChecks saves the checks for the next reconcile, if that continues the plan.
func (r *Reconciler) keepChecks(req Request, result Result, checks *planChecks) {
	isApplying := result.Mode == input.ModeApply && result.AppliesManifests() && !isGated(result.Verdict)
	if isApplying && result.Status.Operation.InFlight {
		r.checked.Store(req.Cluster.ConfigBase, checks)
	}
}
