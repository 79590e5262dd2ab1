package sync

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/fleet"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/report"
	"github.com/quorate/quorate/sync/report/audit/recording"
	"github.com/quorate/quorate/sync/state/leader"
	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/sync/status"
)

// reconcile reconciles the cluster whose turn it is, reports the result, and schedules its next reconcile.
func (t *term) reconcile(ctx context.Context, turn fleet.Turn) {
	s := t.service

	// Take the job. The lock makes it and its commit statuses belong to the same head.
	t.headMu.Lock()
	job, isManaged := t.fleet.Take(turn)
	if !isManaged {
		t.headMu.Unlock()
		return // the manifests were removed while the reconcile was queued; the poll reports that
	}
	statuses := t.out.Commits.Begin(job.Cluster, job.Commit, job.Skip)
	t.headMu.Unlock()
	name := job.Cluster.Name

	// A cluster whose manifests were removed leaves the fleet, once it is deleted or is no longer this service's to monitor.
	if job.WasDeleted || (job.IsRemoved && t.out.Withdraw(ctx, job.Cluster)) {
		if !job.WasDeleted {
			t.out.Notifier.ResolveRemoval(name, t.fleet.Commit())
		}

		t.headMu.Lock()
		remaining, isReleased := t.fleet.Release(job)
		if isReleased {
			t.forget(name)
		}
		t.headMu.Unlock()

		if isReleased {
			t.announce(remaining)
		}
		t.out.Commits.PostRollUp(ctx)
		return
	}

	// Show a new commit as pending.
	if job.Skip == nil && job.Trigger.IsFromGit() {
		t.out.Commits.ReportStart(ctx, statuses)
	}

	result := recoverAsResult(func() (result reconcile.Result) {
		run := report.Run{Began: time.Now()}
		req := job.Request()
		req.Cluster = t.proposals.UpgradeSteps.AddTo(job.Cluster)

		// Run the reconciler. Before manifests are applied, their S3 folders, names and AWS resources are reserved. If one of them
		// belongs to another cluster, this one is only checked and repaired.
		switch {
		case job.Skip != nil && job.Cluster.ConfigBase == "": // nothing says where the cluster is
			result = reconcile.NotRun(job.Skip)
			result.Status.Health = health.Unobserved(result.Blocker, s.access.Now())
		case job.MonitorOnly:
			result = t.runReconciler(ctx, req)
		case job.Skip != nil:
			result = t.runUnderLease(ctx, req)
		default:
			req.Skip = t.claims.Reserve(ctx, job.Cluster, s.access.SurveyClaims)
			if req.Skip != nil && job.Accepted != leader.LocationOf(job.Cluster) {
				result = reconcile.NotRun(req.Skip) // the lease would be written to a state store that may be the other cluster's
				break
			}

			result = t.runUnderLease(ctx, req)
			if result.AppliesManifests() && !result.AppliesPart() {
				t.logUnsavedClaims(t.claims.RecordAccepted(job.Cluster))
			}
		}
		run.HadLease = result.Mode != input.ModePlanOnly || result.Blocker.Is(condition.PlanUnconfirmed)

		// A commit may name another region or state store by mistake. Until it is applied, the cluster is checked and repaired where
		// it was.
		if job.Moves() && !result.Mode.AppliesPlan() && !errors.Is(result.Err, lease.ErrHeld) {
			result = t.runUnderLease(ctx, reconcile.Request{
				Cluster:   job.Accepted.ToCluster(),
				Skip:      condition.Fail(result.Blocker),
				Unapplied: new(result),
			})
			run.HadLease = false
		}
		if !result.Status.Operation.InFlight {
			s.access.Disconnect(name)
		}

		// Publish the status. That comes before the commit statuses, so that a final one implies a final record of the rollout.
		result.Status.Name, result.Status.Commit = name, job.Commit
		run.NextDriftCheck = t.schedule.NextDriftCheck(name)
		result.Status = t.out.Publish(ctx, job, run, result)
		return result
	})

	// Save where the cluster is, tell the commit and the audit log, and decide when to come back.
	t.fleet.RecordAccepted(job, result)
	conclusion := t.out.Conclude(ctx, job, statuses, result)
	t.fleet.Reschedule(job, result)

	// Other clusters may have been waiting for this one. A reconcile that a shutdown interrupted says nothing about it.
	if job.HasHeadManifests() && ctx.Err() == nil {
		t.out.Commits.ReportOverride(ctx, job.LastKnownCommit, result)
		t.fleet.Wake(t.promotion.Record(reconcile.PromotionOutcome(result, job.Cluster))...)
	}
	t.out.Log(ctx, job, result, conclusion)

	// Open pull requests are planned again if the cluster has changed.
	t.proposals.Observe(name, result)
	t.reviews.Clusters.Observe(name, result)

	t.out.Refresh(ctx, job, result)
	s.cfg.Listeners.OnResult(job.Trigger, job.Cluster, result)
}

// recoverAsResult calls run, and turns a panic into a failed result, so that a bug that affects one cluster does not crash the service.
func recoverAsResult(run func() reconcile.Result) (result reconcile.Result) {
	// Deferred calls run in reverse order, so this one sees the error that Recover makes of a panic.
	defer func() {
		if result.Status.Sync == "" && result.Err != nil {
			result = reconcile.NotRun(result.Err)
		}
	}()
	defer condition.Recover(&result.Err)
	return run()
}

// runUnderLease acquires the cluster's lease, the lock that lets only one process change it, and runs the reconciler. If the lease
// cannot be acquired, nothing is changed, but the cluster's health is still observed.
func (t *term) runUnderLease(ctx context.Context, req reconcile.Request) (result reconcile.Result) {
	req.Source = gitSource{term: t, cluster: req.Cluster}
	if req.Skip != nil {
		req.Commit = "" // the commit is not applied, so the lease must not name it
	}
	if t.service.cfg.PlanOnly {
		return t.runReconciler(ctx, req)
	}

	held, err := t.leases.Acquire(ctx, req.Cluster, req.Commit)
	if err != nil {
		req.Skip = err
		t.tellCommandOfPause(ctx, req.Cluster, err)
		return t.runReconciler(ctx, req)
	}
	defer func() {
		isWorking := result.Status.Operation.InFlight && result.Status.Reconcile.Requeue != status.RequeueUnreachable
		t.leases.Release(ctx, req.Cluster, req.Commit, held, isWorking)
	}()
	req.Lease = held

	// A command may have stored another verdict on approvals since the last poll. The cluster then waits for the next one.
	if req.Skip == nil {
		if why := t.branch.VerifyAuthorized(ctx, req.Cluster, req.Commit); why.IsSet() && !req.Hold.IsSet() {
			req.Hold = why
			t.schedule.Wake()
		}
	}
	return t.runReconciler(ctx, req)
}

// tellCommandOfPause stores quorate.dev/paused if a command has the lease. The command reads no commits, and would go on with its rollout.
func (t *term) tellCommandOfPause(ctx context.Context, cluster desired.Cluster, leaseErr error) {
	held, isHeld := errors.AsType[*lease.HeldError](leaseErr)
	if isCommand := isHeld && held.Record.Parent == ""; !isCommand || cluster.Policy.Paused == "" {
		return
	}

	err := records.Store(t.service.access.ClusterStore).UpdateSettings(ctx, cluster, func(stored *desired.Settings) {
		if stored.Name != "" {
			stored.Paused = cluster.Policy.Paused
		}
	})
	if err != nil && ctx.Err() == nil {
		t.service.log.Warn("cannot tell a running command of the pause", "cluster", cluster.Name, "error", err)
	}
}

// onStep shows the outcome of one step of a plan in the UI and logs it. Only finished steps are logged above debug level, because
// waits are logged once, at the end of the reconcile.
func (s *Service) onStep(cluster string, outcome apply.Outcome) {
	s.board.UpdateStep(cluster, recording.StepOf(outcome))

	level := slog.LevelDebug
	if outcome.State == apply.Done && s.term.Load() != nil { // quorate apply, which has no term, prints its steps itself
		level = slog.LevelInfo
	}
	s.log.Log(context.Background(), level, "step",
		"cluster", cluster,
		"effect", outcome.Effect,
		"ref", outcome.Ref,
		"state", outcome.State,
		"reason", outcome.Reason.String(),
		"code", outcome.Reason.Code,
		"took", outcome.Took,
	)
	s.cfg.Listeners.OnStep(cluster, outcome)
}

// logUnsavedClaims logs an error from saving the registry. A warning is enough, because the claims are still in memory and in the
// state stores.
func (t *term) logUnsavedClaims(err error) {
	if err != nil {
		t.service.log.Warn("cannot save the claims of clusters", "error", err)
	}
}
