package sync

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/status"
)

// planCluster computes the plan for a cluster without changing anything.
func (r *repository) planCluster(ctx context.Context, c desired.Cluster) (planning.Planned, error) {
	c = r.upgradeSteps.addTo(c)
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

	locationChanged := t.skipErr == nil && t.accepted.ConfigBase != "" && t.accepted != locationOf(cluster)
	isHeldByOther := errors.Is(result.Err, lease.ErrHeld)
	if locationChanged && !result.Mode.AppliesPlan() && !isHeldByOther {
		// The commit names another region or state store, perhaps by mistake. Check and repair the cluster at its old location.
		result = r.reconcileUnderLease(ctx, reconcile.Request{
			Cluster:   clusterAt(t.accepted),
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

	r.auditDriftNews(t, result)
	r.rollouts.updateRollout(ctx, t, result)
	result.Status.Operation.HaltedBy = r.rollouts.tracker.FindHaltedCommit(result.Status)
	if t.monitorOnly {
		r.rollouts.endRemovedRollouts(t.commit, func(name string) bool { return name == cluster.Name })
	}

	s.notifier.SendCorrection(result.Status)
	s.metrics.Reconciled(result.Status, time.Since(began), time.Now(), r.schedule.NextDriftCheck(cluster.Name))
	if ctx.Err() == nil && !errors.Is(result.Err, context.Canceled) { // a shutdown makes probes and steps fail
		r.publisher.setReconciled(ctx, t, result.Status, hadLease && !s.cfg.PlanOnly)
	}
	return result
}

// reconcileWithClaims reserves the S3 folders, names and AWS resources that a cluster's manifests use, and then reconciles it. If
// one of them belongs to another cluster, the manifests are not applied. The cluster is then only checked and repaired, in the
// region and state store that it had before.
func (r *repository) reconcileWithClaims(ctx context.Context, t task) reconcile.Result {
	req := reconcile.Request{
		Cluster:       r.upgradeSteps.addTo(t.cluster),
		Commit:        t.commit,
		Skip:          t.skipErr,
		EtcdCompacted: t.etcdCompacted,
	}
	if t.monitorOnly {
		return r.service.reconciler.Run(ctx, req)
	}
	if t.skipErr != nil {
		return r.reconcileUnderLease(ctx, req)
	}

	// The lease would be written to the state store that the manifests name, which may belong to the other cluster.
	req.Skip = r.reserveClaims(ctx, t.cluster)
	if req.Skip != nil && t.accepted != locationOf(t.cluster) {
		return reconcile.NotRun(req.Skip)
	}

	result := r.reconcileUnderLease(ctx, req)
	if result.AppliesManifests() {
		err := r.claims.recordAccepted(t.cluster)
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

	held, err := r.leases.acquireLease(ctx, req.Cluster, req.Commit)
	if err != nil {
		req.Skip = err
		return s.reconciler.Run(ctx, req)
	}
	defer func() {
		isWorking := result.Status.Operation.InFlight && result.Status.Reconcile.Requeue != status.RequeueUnreachable
		s.releaseLease(ctx, req.Cluster, req.Commit, held, isWorking)
	}()

	req.Lease = held
	return s.reconciler.Run(ctx, req)
}

// onPlan shows a plan with changes in the UI, and calls the listener.
func (s *Service) onPlan(p planning.Planned) {
	if len(p.Plan.Changes) > 0 {
		s.board.SetPlan(p.Render())
	}
	s.cfg.Listeners.OnPlan(p)
}

// onStep shows the outcome of one step of a plan in the UI and logs it. Only finished steps are logged above debug level, because
// waits are logged once, at the end of the reconcile.
func (s *Service) onStep(cluster string, outcome apply.Outcome) {
	s.board.UpdateStep(cluster, auditStepOf(outcome))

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
