package sync

import (
	"context"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// A Session is an operator's hold on one cluster, as in quorate apply. It has the cluster's lease until it is closed.
type Session struct {
	service *Service
	lease   *lease.Lease
}

// OpenSession takes the lease of a cluster. The error wraps [lease.ErrHeld] if another process has it.
func (s *Service) OpenSession(ctx context.Context, c desired.Cluster) (*Session, error) {
	held, err := s.access.AcquireLease(ctx, c, lease.Claim{Holder: access.Identity("quorate apply"), Commit: c.Digest})
	if err != nil {
		return nil, err
	}
	return &Session{s, held}, nil
}

// Close releases the lease. One that cannot be released expires.
func (s *Session) Close(ctx context.Context) error { return s.lease.Release(ctx) }

// Plan plans for the cluster, with costs, and changes nothing.
func (s *Session) Plan(ctx context.Context, c desired.Cluster) (reconcile.Planned, error) {
	planner, err := s.service.access.Planner(ctx, c)
	if err != nil {
		return reconcile.Planned{}, err
	}
	planner.Prices = s.service.cfg.Prices
	return planner.Plan(ctx, c)
}

// Reconcile runs one reconcile. The manifests' digest stands in for a commit.
func (s *Session) Reconcile(ctx context.Context, c desired.Cluster) reconcile.Result {
	reconciler, err := s.service.newReconciler(ctx, c, c.Digest, s.lease)
	if err != nil {
		return reconcile.Result{Err: err}
	}
	reconciler.OnPlan, reconciler.Progress = s.service.cfg.Listeners.OnPlan, s.service.cfg.Listeners.OnStep
	return reconciler.Run(ctx, c, c.Digest)
}

// Calls counts the AWS requests that the service has sent.
func (s *Service) Calls() int { return s.access.Calls() }
