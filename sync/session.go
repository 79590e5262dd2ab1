package sync

import (
	"context"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state/lease"
)

// A Session lets an operator plan and reconcile one cluster from the command line, as quorate apply does. It keeps the cluster's
// lease, the lock that lets only one process change it, until it is closed.
type Session struct {
	service *Service
	lease   *lease.Lease
}

// OpenSession takes the lease of a cluster, unless the service is plan-only. The error wraps [lease.ErrHeld] if another process has it.
func (s *Service) OpenSession(ctx context.Context, c desired.Cluster) (*Session, error) {
	if s.cfg.PlanOnly {
		return &Session{service: s}, nil
	}

	// First check that the manifests use no S3 folder, name or AWS resource of another cluster, because the lease is written to
	// the state store that they name. If that cannot be checked, the plan reports why.
	if survey, err := s.access.SurveyClaims(ctx, c); err == nil {
		if err := survey.Check(c, nil); err != nil {
			return nil, err
		}
	}

	held, err := s.access.AcquireLease(ctx, c, lease.Claim{Holder: access.Identity("quorate apply"), Commit: c.Digest})
	if err != nil {
		return nil, err
	}
	return &Session{service: s, lease: held}, nil
}

// Close releases the lease. A lease that cannot be released expires.
func (s *Session) Close(ctx context.Context) error {
	if s.lease == nil {
		return nil
	}
	return s.lease.Release(ctx)
}

// Plan computes the plan for the cluster, with cost estimates, without changing anything.
func (s *Session) Plan(ctx context.Context, c desired.Cluster, earlier rules.Earlier) (planning.Planned, error) {
	planner, err := s.service.access.Planner(ctx, c)
	if err != nil {
		return planning.Planned{}, err
	}
	planner.Prices = s.service.cfg.Prices
	planner.Earlier = earlier
	return planner.Plan(ctx, c)
}

// Reconcile runs one reconcile of the cluster. commit identifies the version of its manifests.
func (s *Session) Reconcile(ctx context.Context, c desired.Cluster, commit string, source reconcile.Source) reconcile.Result {
	return s.service.reconciler.Run(ctx, reconcile.Request{Cluster: c, Commit: commit, Source: source, Lease: s.lease})
}

// giveBackTimeout is within the 30 seconds that Kubernetes and most CI systems allow between SIGTERM and SIGKILL.
const giveBackTimeout = 20 * time.Second

// CleanUp is [reconcile.Reconciler.CleanUp]. It also works after ctx has ended.
func (s *Session) CleanUp(ctx context.Context, c desired.Cluster) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), giveBackTimeout)
	defer cancel()

	request := reconcile.Request{Cluster: c, Commit: c.Digest, Source: reconcile.Operator{}, Lease: s.lease}
	return s.service.reconciler.CleanUp(ctx, request)
}

// Access returns the provider of the service's clients.
func (s *Service) Access() *access.Provider { return s.access }
