package sync

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/audit/recording"
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
)

// A gitSource gives one reconcile access to the repository's rules, audit log and rollout records. It keeps the cluster as the
// manifests describe it, because the plan may be for an intermediate Kubernetes version on the way to theirs.
type gitSource struct {
	repo    *repository
	cluster desired.Cluster
}

var errNotLeader = errors.New("this service is no longer the leader")

// RecordStart opens the rollout record and then the audit record, so that both exist even if the process is killed. In this order,
// both are uploaded before anything changes.
func (s gitSource) RecordStart(ctx context.Context, result reconcile.Result, commit string) error {
	recorder := s.repo.newAuditRecorder()
	if recorder == nil {
		return errNotLeader
	}

	if !result.Planned.Plan.Empty() {
		result.Status = status.Build(result.StatusInput()) // the start of a change is published before it has a result
		s.repo.rollouts.Start(ctx, s.cluster, commit, result.Status)
	}

	if ctrl := s.repo.controller.Load(); commit == "" && ctrl != nil {
		commit = ctrl.set.lastKnownCommit(s.cluster.Name)
	}
	return recorder.Begin(recording.NewStartRecord(result, commit))
}

// EvaluateRules decides by the rules in quorate.yaml whether a plan may proceed.
func (s gitSource) EvaluateRules(req promotion.Request) rules.Verdict {
	return s.repo.promotion.Decide(req)
}

// Earlier returns what the service has recorded of the environments before the cluster's.
func (s gitSource) Earlier(c desired.Cluster) rules.Earlier { return s.repo.promotion.Earlier(c, nil) }

// ConfirmCommit asks the Git remote whether the commit is still the head. If it is not, the repository is polled at once.
func (s gitSource) ConfirmCommit(ctx context.Context, commit string) error {
	head, err := s.repo.git.Peek(ctx)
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
	if ctrl := s.repo.controller.Load(); ctrl != nil && ctrl.poller.gate.isRefused(head) {
		reason = reason.WithActor(condition.Author).Suffix(", which is refused; see its status")
	} else {
		s.repo.schedule.Wake()
	}
	return &condition.WaitError{Reason: reason, Idle: true}
}

// IsInHistory asks the mirror. An error counts as a force push, which only makes a destructive plan wait.
func (s gitSource) IsInHistory(commit, older string) bool {
	// older may be years back, so the search ends at the last commit that is known to have it.
	if known, found := s.repo.descendants.Load(older); found {
		if isLater, _ := s.repo.git.IsDescendant(commit, known.(string)); isLater {
			s.repo.descendants.Store(older, commit)
			return true
		}
	}

	isLater, _ := s.repo.git.IsDescendant(commit, older)
	if isLater {
		s.repo.descendants.Store(older, commit)
	}
	return isLater
}

// FindRoot reads the whole history once, and not for each cluster.
func (s gitSource) FindRoot(commit string) string {
	if known := s.repo.root.Load(); known != nil && s.IsInHistory(commit, *known) {
		return *known
	}

	root, err := s.repo.git.FindRoot(commit)
	if err != nil {
		s.repo.log.Warn("cannot find the first commit of the branch", "error", err)
		return ""
	}
	s.repo.descendants.Store(root, commit)
	s.repo.root.Store(&root)
	return root
}

// IsConfirmed reads the cluster's state store.
func (s gitSource) IsConfirmed(ctx context.Context, c desired.Cluster, id string) (bool, error) {
	store, err := s.repo.service.access.ClusterStore(ctx, c)
	if err != nil {
		return false, err
	}
	return authorization.IsConfirmed(ctx, store, id)
}

// HealthChecks returns the health checks that quorate.yaml defines for the cluster.
func (s gitSource) HealthChecks(c desired.Cluster) (rules.HealthChecks, error) {
	return s.repo.promotion.CurrentRulebook().HealthChecks(c.File)
}

// AuditedIdentity returns the account, region and VPC that the audit log last recorded for the cluster. It returns a zero
// identity for a plan-only service, which has no audit log.
func (s gitSource) AuditedIdentity(ctx context.Context, cluster string) (identity.Identity, error) {
	if s.repo.service.cfg.PlanOnly {
		return identity.Identity{}, nil
	}

	audited, err := s.repo.audit.Identity(ctx, cluster)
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
	return s.repo.promotion.CurrentRulebook().CheckWindow(c.File, time.Now())
}
