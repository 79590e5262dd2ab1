package sync

import (
	"context"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/rules/promotion"
)

// A gitSource gives one reconcile access to the repository's rules, audit log and rollout records. It keeps the cluster as the
// manifests describe it, because the plan may be for an intermediate Kubernetes version on the way to theirs.
type gitSource struct {
	term    *term
	cluster desired.Cluster
}

// RecordStart opens the records of the rollout and of the audit log.
func (s gitSource) RecordStart(ctx context.Context, result reconcile.Result, commit string) error {
	return s.term.out.RecordStart(ctx, s.cluster, result, commit, s.term.fleet.LastKnownCommit(s.cluster.Name))
}

// EvaluateRules decides by the rules in quorate.yaml whether a plan may proceed.
func (s gitSource) EvaluateRules(req promotion.Request) rules.Verdict {
	return s.term.promotion.Decide(req)
}

// Earlier returns what the service has recorded of the environments before the cluster's.
func (s gitSource) Earlier(c desired.Cluster) rules.Earlier { return s.term.promotion.Earlier(c, nil) }

// ConfirmCommit asks the Git remote whether the commit is still the head. If it is not, the repository is polled at once.
func (s gitSource) ConfirmCommit(ctx context.Context, commit string) error {
	head, err := s.term.branch.AskForHead(ctx)
	if err != nil {
		return &condition.WaitError{
			Reason: condition.Of(condition.CommitUnconfirmed, "commit", printable.ShortHash(commit), "why", err),
			Idle:   true,
		}
	}
	if head == commit {
		return nil
	}

	reason := condition.Of(condition.CommitSuperseded, "commit", printable.ShortHash(head))
	if s.term.branch.IsRefused(head) {
		reason = reason.WithActor(condition.Author).Suffix(", which is refused; see its status")
	} else {
		s.term.schedule.Wake()
	}
	return &condition.WaitError{Reason: reason, Idle: true}
}

// IsInHistory asks the mirror.
func (s gitSource) IsInHistory(commit, older string) bool {
	return s.term.branch.IsInHistory(commit, older)
}

// ListCommits asks the mirror and the Git host.
func (s gitSource) ListCommits(ctx context.Context, base, head string) edits.History {
	return s.term.listCommits(ctx, s.cluster.Name, base, head)
}

func (t *term) listCommits(ctx context.Context, cluster, base, head string) edits.History {
	return t.branch.ListCommits(ctx, authorization.CommitQuery{
		Cluster:    cluster,
		Base:       base,
		Head:       head,
		Paths:      t.fleet.ListPaths(cluster),
		StateStore: t.promotion.CurrentRulebook().Rules.StateStore,
	})
}

// FindRoot asks the mirror.
func (s gitSource) FindRoot(commit string) string { return s.term.branch.FindRoot(commit) }

// IsConfirmed reads the cluster's state store.
func (s gitSource) IsConfirmed(ctx context.Context, c desired.Cluster, id string) (bool, error) {
	store, err := s.term.service.access.ClusterStore(ctx, c)
	if err != nil {
		return false, err
	}
	return authorization.IsConfirmed(ctx, store, id)
}

// HealthChecks returns the health checks that quorate.yaml defines for the cluster.
func (s gitSource) HealthChecks(c desired.Cluster) (rules.HealthChecks, error) {
	return s.term.promotion.CurrentRulebook().HealthChecks(c.File)
}

// AuditedIdentity returns the account, region and VPC that the audit log last recorded for the cluster. It returns a zero
// identity for a plan-only service, which has no audit log.
func (s gitSource) AuditedIdentity(ctx context.Context, cluster string) (identity.Identity, error) {
	if s.term.service.cfg.PlanOnly {
		return identity.Identity{}, nil
	}

	audited, err := s.term.out.Audit.Identity(ctx, cluster)
	if err != nil {
		return identity.Identity{}, err
	}
	return identity.Identity{Account: audited.Account, Region: audited.Region, VPC: audited.VPC}, nil
}

// TracksDrift returns true: drift is tracked for every cluster that is managed from Git.
func (gitSource) TracksDrift() bool { return true }

// ConfirmsPlans returns false. A commit states the desired state, but does not confirm what may be removed to reach it.
func (gitSource) ConfirmsPlans() bool { return false }

// CheckWindow returns why the time windows and change freezes in quorate.yaml forbid maintenance of the cluster now. It returns
// the zero condition if they allow it.
func (s gitSource) CheckWindow(c desired.Cluster) condition.Condition {
	return s.term.promotion.CurrentRulebook().CheckWindow(c.File, time.Now())
}
