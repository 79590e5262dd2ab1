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
	"github.com/quorate/quorate/sync/audit/recording"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/publishing"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/status"
)

// Plan computes the plan for a cluster without changing anything.
func (r *repository) Plan(ctx context.Context, c desired.Cluster) (planning.Planned, error) {
	c = r.upgradeSteps.AddTo(c)
	planner, err := r.service.access.Planner(ctx, c)
	if err != nil {
		return planning.Planned{}, err
	}
	return planner.Plan(ctx, c)
}

// reconcileAndPublish runs one reconcile, and publishes its status to the record of the cluster's current change, the metrics,
// the UI and the notifications.
func (r *repository) reconcileAndPublish(ctx context.Context, t task) reconcile.Result {
	s := r.service
	cluster := t.cluster
	began := time.Now()
	result := r.reconcileWithClaims(ctx, t)
	hadLease := result.Mode != input.ModePlanOnly || result.Blocker.Is(condition.PlanUnconfirmed)

	locationChanged := t.skipErr == nil && t.accepted.ConfigBase != "" && t.accepted != leader.LocationOf(cluster)
	isHeldByOther := errors.Is(result.Err, lease.ErrHeld)
	if locationChanged && !result.Mode.AppliesPlan() && !isHeldByOther {
		// The commit names another region or state store, perhaps by mistake. Check and repair the cluster at its old location.
		result = r.reconcileUnderLease(ctx, reconcile.Request{
			Cluster:   t.accepted.ToCluster(),
			Skip:      condition.Fail(result.Blocker),
			Unapplied: new(result),
		})
		hadLease = false
	}

	result.Status.Name = cluster.Name
	result.Status.Commit = t.commit
	if !result.Status.Operation.InFlight {
		s.access.Disconnect(cluster.Name)
	}

	r.audit.AppendDrift(cluster.Name, t.commit, result)

	// A shutdown makes probes and steps fail, which says nothing about the cluster. A service that only monitors has old records of
	// rollouts, which the leader may have ended since.
	isCanceled := errors.Is(result.Err, context.Canceled)
	if s.writesAuditLog() && !result.Status.WasCutShort(ctx) && !isCanceled {
		r.rollouts.Update(ctx, cluster, t.commit, t.hasHeadManifests(), result.Status)
	}
	result.Status.Operation.HaltedBy = r.rollouts.Tracker.FindHaltedCommit(result.Status)
	if t.monitorOnly {
		r.endRemovedRollouts(t.commit, func(name string) bool { return name == cluster.Name })
	}

	r.notifier.SendCorrection(result.Status)
	s.metrics.Reconciled(result.Status, time.Since(began), time.Now(), r.schedule.NextDriftCheck(cluster.Name))
	if ctx.Err() == nil && !isCanceled {
		r.publishStatus(ctx, t, result.Status, began, hadLease && !s.cfg.PlanOnly)
	}
	return result
}

// publishStatus publishes the status of a reconcile. It is stored in the cluster's state store only if the reconcile had the lease.
func (r *repository) publishStatus(ctx context.Context, t task, current status.Status, began time.Time, hadLease bool) {
	facts := publishing.Facts{Began: began, Commit: r.describeCommit(t.commit), MonitorOnly: t.monitorOnly}
	if t.skipErr == nil {
		facts.Digest = t.cluster.Digest
	}
	if hadLease {
		facts.Store = leader.LocationOf(t.cluster)
	}
	facts.LastChange = r.describeCommit(r.rollouts.Tracker.FindLastChange(current.Name, facts.Digest))

	r.publisher.SetReconciled(ctx, current, facts)
}

// handBack withdraws this service from a cluster whose manifests were removed, and reports whether the cluster may be forgotten.
func (r *repository) handBack(ctx context.Context, removed desired.Cluster) bool {
	r.publisher.Withdraw(ctx, removed) // first, because a cluster that is handed back is forgotten at once
	r.audit.ReleaseCluster(removed.Name)
	if !r.publisher.IsHandedBack(ctx, removed) {
		return false
	}

	_, head := r.controller.Load().Clusters()
	r.notifier.ResolveRemoval(removed.Name, head)
	return true
}

// reconcileWithClaims reserves the S3 folders, names and AWS resources that a cluster's manifests use, and then reconciles it. If
// one of them belongs to another cluster, the manifests are not applied. The cluster is then only checked and repaired, in the
// region and state store that it had before.
func (r *repository) reconcileWithClaims(ctx context.Context, t task) reconcile.Result {
	req := reconcile.Request{
		Cluster:       r.upgradeSteps.AddTo(t.cluster),
		Commit:        t.commit,
		Skip:          t.skipErr,
		Hold:          t.hold.Reason,
		EtcdCompacted: t.etcdCompacted,
	}
	if t.skipErr != nil && t.cluster.ConfigBase == "" {
		result := reconcile.NotRun(t.skipErr)
		result.Status.Health = health.Unobserved(result.Blocker, r.service.access.Now())
		return result
	}
	if t.monitorOnly {
		return r.service.reconciler.Run(ctx, req)
	}
	if t.skipErr != nil {
		return r.reconcileUnderLease(ctx, req)
	}

	// The lease would be written to the state store that the manifests name, which may belong to the other cluster.
	req.Skip = r.claims.Reserve(ctx, t.cluster, r.service.surveyClaims)
	if req.Skip != nil && t.accepted != leader.LocationOf(t.cluster) {
		return reconcile.NotRun(req.Skip)
	}

	result := r.reconcileUnderLease(ctx, req)
	if result.AppliesManifests() {
		err := r.claims.RecordAccepted(t.cluster)
		r.logUnsavedClaims(err)
	}
	return result
}

// reconcileUnderLease acquires the cluster's lease, the lock that lets only one process change it, and runs the reconciler. If
// the lease cannot be acquired, nothing is changed, but the cluster's health is still observed.
func (r *repository) reconcileUnderLease(ctx context.Context, req reconcile.Request) (result reconcile.Result) {
	s := r.service
	req.Source = gitSource{repo: r, cluster: req.Cluster}
	if req.Skip != nil {
		req.Commit = "" // the commit is not applied, so the lease must not name it
	}

	if s.cfg.PlanOnly {
		return s.reconciler.Run(ctx, req)
	}

	held, err := r.leases.Acquire(ctx, req.Cluster, req.Commit)
	if err != nil {
		req.Skip = err
		r.tellCommandOfPause(ctx, req.Cluster, err)
		return s.reconciler.Run(ctx, req)
	}
	defer func() {
		isWorking := result.Status.Operation.InFlight && result.Status.Reconcile.Requeue != status.RequeueUnreachable
		r.leases.Release(ctx, req.Cluster, req.Commit, held, isWorking)
	}()

	req.Lease = held
	req.Hold = condition.First(req.Hold, r.verifyAuthorized(ctx, req))
	return s.reconciler.Run(ctx, req)
}

// tellCommandOfPause stores quorate.dev/paused if a command has the lease. The command reads no commits, and would go on with its rollout.
func (r *repository) tellCommandOfPause(ctx context.Context, cluster desired.Cluster, leaseErr error) {
	held, isHeld := errors.AsType[*lease.HeldError](leaseErr)
	if isCommand := isHeld && held.Record.Parent == ""; !isCommand || cluster.Policy.Paused == "" {
		return
	}

	err := records.Store(r.service.access.ClusterStore).UpdateSettings(ctx, cluster, func(stored *desired.Settings) {
		if stored.Name != "" {
			stored.Paused = cluster.Policy.Paused
		}
	})
	if err != nil && ctx.Err() == nil {
		r.log.Warn("cannot tell a running command of the pause", "cluster", cluster.Name, "error", err)
	}
}

// onStep shows the outcome of one step of a plan in the UI and logs it. Only finished steps are logged above debug level, because
// waits are logged once, at the end of the reconcile.
func (s *Service) onStep(cluster string, outcome apply.Outcome) {
	s.board.UpdateStep(cluster, recording.StepOf(outcome))

	level := slog.LevelDebug
	if outcome.State == apply.Done && s.repo.Load() != nil { // quorate apply, which has no repository, prints its steps itself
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
func (r *repository) logUnsavedClaims(err error) {
	if err != nil {
		r.log.Warn("cannot save the claims of clusters", "error", err)
	}
}
