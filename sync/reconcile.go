package sync

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/home"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// plan plans for a cluster, and changes nothing.
func (r *repository) plan(ctx context.Context, c desired.Cluster) (reconcile.Planned, error) {
	c = r.approvals.WithRollouts(c)
	planner, err := r.service.access.Planner(ctx, c)
	if err != nil {
		return reconcile.Planned{}, err
	}
	return planner.Plan(ctx, c)
}

// reconcile runs one reconcile, and publishes the result to the UI, the metrics and the notifier.
func (r *repository) reconcile(ctx context.Context, c desired.Cluster, commit string) reconcile.Result {
	s, began := r.service, time.Now()
	result := r.reconcileUnderLease(ctx, c, commit)
	if result.Err == nil {
		r.blocked.Store(c.Name, blockedPlan{c.Digest, result.Blockers()})
	}
	s.metrics.Reconciler(c.Name, result, time.Since(began), time.Now(), r.schedule.Due(c.Name))
	s.board.Reconciled(c.Name, r.describeCommit(commit), result)
	if !errors.Is(result.Err, lease.ErrHeld) && !errors.Is(result.Err, context.Canceled) {
		s.health.Observed(c.Name, result.Err)
	}
	if s.notifier != nil {
		s.notifier.Reconciled(c.Name, commit, result)
	}
	return result
}

func (r *repository) reconcileUnderLease(ctx context.Context, c desired.Cluster, commit string) (result reconcile.Result) {
	s := r.service
	var held *lease.Lease
	var err error
	if s.cfg.PlanOnly {
		c.Policy.Paused, c.Policy.Drift = "", desired.DriftPolicy(desired.ReportDrift)
	} else {
		c = r.approvals.WithRollouts(c)
		if held, err = r.acquireLease(ctx, c, commit); err != nil {
			return reconcile.Result{Err: err}
		}
		defer func() { s.releaseLease(ctx, c.Name, held, result.InProgress()) }()
	}
	reconciler, err := s.newReconciler(ctx, c, commit, held)
	if err != nil {
		return reconcile.Result{Err: err}
	}
	events, err := s.access.Events(ctx, c)
	if err != nil {
		return reconcile.Result{Err: err}
	}
	reconciler.Drift = &drift.Keeper{Dir: filepath.Join(s.cfg.StateDir, "drift"), Log: s.log, Events: events, ReadOnly: s.cfg.PlanOnly}
	if s.cfg.PlanOnly {
		if !s.access.CanProbeEtcd(ctx, c) {
			reconciler.Status = nil // without a certificate no member answers, and an alert would report lost quorum
		}
		return reconciler.Run(ctx, c, commit)
	}
	reconciler.Home.Trail = func(ctx context.Context, cluster string) (home.Home, error) {
		h, err := r.auditLog.Home(ctx, cluster)
		return home.Home{Account: h.Account, Region: h.Region, VPC: h.VPC}, err
	}
	reconciler.OnPlan = func(p reconcile.Planned) {
		s.board.Planned(p)
		s.cfg.Listeners.OnPlan(p)
	}
	reconciler.Progress = func(cluster string, o apply.Outcome) {
		s.board.Progress(cluster, o)
		s.logStep(cluster, o)
		s.cfg.Listeners.OnStep(cluster, o)
	}
	reconciler.Decision, reconciler.Begin = r.promotion.Decide, Begin(r.auditor(), r.git.Author)
	return reconciler.Run(ctx, c, commit)
}

// newReconciler is the one place where a reconciler is built.
func (s *Service) newReconciler(ctx context.Context, c desired.Cluster, commit string, held *lease.Lease) (reconcile.Reconciler, error) {
	planner, err := s.access.Planner(ctx, c)
	if err != nil || s.cfg.PlanOnly {
		return reconcile.Reconciler{Planner: planner}, err
	}
	applier, err := s.access.Applier(ctx, c, commit, held)
	if err != nil {
		return reconcile.Reconciler{}, err
	}
	planner.Home.Write = applier.Note
	return reconcile.Reconciler{
		Planner: planner, Mark: applier.MarkApplied,
		NewApplier: func(desired.Cluster, string) reconcile.Applier { return applier },
	}, nil
}

// logStep logs each finished step. Waits are logged once, at the end of the reconcile.
func (s *Service) logStep(cluster string, o apply.Outcome) {
	level := slog.LevelDebug
	if o.State == apply.Done {
		level = slog.LevelInfo
	}
	s.log.Log(context.Background(), level, "step", "cluster", cluster, "effect", o.Effect, "ref", o.Ref, "state", o.State, "reason", o.Reason.String(), "code", o.Reason.Code, "took", o.Took)
}
