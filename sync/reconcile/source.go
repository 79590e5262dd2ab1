package reconcile

import (
	"context"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/rules/promotion"
)

// A Source is where manifests come from: a Git repository with its rules and its audit log, or an [Operator].
type Source interface {
	// EvaluateRules decides whether a plan may be applied now. It is called in every reconcile that has a plan, so that a rollout
	// stops when its maintenance window closes.
	EvaluateRules(r promotion.Request) rules.Verdict
	// Earlier returns the environments whose AMIs the cluster takes.
	Earlier(c desired.Cluster) rules.Earlier
	// ConfirmCommit is called before a step that cannot be undone. It returns a [*condition.WaitError], which makes the step
	// wait, unless the commit is known to be the newest.
	ConfirmCommit(ctx context.Context, commit string) error
	// IsInHistory reports whether older is the commit or one of its ancestors.
	IsInHistory(commit, older string) bool
	// ListCommits returns how the cluster's manifests got from one commit to a later one. It is zero if that cannot be read.
	ListCommits(ctx context.Context, base, head string) edits.History
	// FindRoot returns the first commit of a commit's history, or "" if that cannot be read.
	FindRoot(commit string) string
	// IsConfirmed reports whether an operator has given an ID to quorate apply, for the service to find.
	IsConfirmed(ctx context.Context, c desired.Cluster, id string) (bool, error)
	// HealthChecks returns the CloudWatch and Prometheus checks that quorate.yaml sets for the cluster. An error means that the
	// rules are invalid.
	HealthChecks(c desired.Cluster) (rules.HealthChecks, error)
	// CheckWindow returns why routine maintenance of the cluster must wait, or the zero condition if it may start now.
	CheckWindow(c desired.Cluster) condition.Condition
	// RecordStart durably records what a reconcile is about to do. If it fails, the plan is not applied. For writes outside
	// a plan, the result has only the cluster and the time.
	RecordStart(ctx context.Context, r Result, commit string) error
	// AuditedIdentity returns the cluster's identity (where in AWS it was last seen) from the audit log, or the zero value if
	// there is none.
	AuditedIdentity(ctx context.Context, cluster string) (identity.Identity, error)
	// TracksDrift reports whether differences that appear after the manifests were applied count as drift, which the cluster's
	// policy may say to report rather than correct.
	TracksDrift() bool
	// ConfirmsPlans reports whether a user has approved the plan directly. Quorate's first plan for an existing cluster then
	// needs no quorate.dev/confirm annotation.
	ConfirmsPlans() bool
}

// Operator is the source of a command, without any rules. The operator has confirmed the plan, with every difference in it.
type Operator struct{}

// EvaluateRules lets every plan proceed.
func (Operator) EvaluateRules(promotion.Request) rules.Verdict {
	return rules.Verdict{Answer: rules.Proceed}
}

// Earlier returns no environments.
func (Operator) Earlier(desired.Cluster) rules.Earlier { return rules.Earlier{} }

// ConfirmCommit always confirms: the operator has asked for these manifests, and no service can apply a newer commit while the
// command holds the lease.
func (Operator) ConfirmCommit(context.Context, string) error { return nil }

// IsInHistory returns true, because a command checks its clone before it begins.
func (Operator) IsInHistory(string, string) bool { return true }

// ListCommits returns none, because a command applies all of its manifests or nothing.
func (Operator) ListCommits(context.Context, string, string) edits.History { return edits.History{} }

// FindRoot returns no commit.
func (Operator) FindRoot(string) string { return "" }

// IsConfirmed returns false, because a command reads its own flags.
func (Operator) IsConfirmed(context.Context, desired.Cluster, string) (bool, error) {
	return false, nil
}

// HealthChecks returns no checks.
func (Operator) HealthChecks(desired.Cluster) (rules.HealthChecks, error) {
	return rules.HealthChecks{}, nil
}

// CheckWindow always allows maintenance.
func (Operator) CheckWindow(desired.Cluster) condition.Condition { return condition.Condition{} }

// RecordStart does nothing: there is no repository to hold an audit log.
func (Operator) RecordStart(context.Context, Result, string) error { return nil }

// AuditedIdentity returns the zero identity, because there is no audit log.
func (Operator) AuditedIdentity(context.Context, string) (identity.Identity, error) {
	return identity.Identity{}, nil
}

// TracksDrift returns false, because quorate apply corrects every difference.
func (Operator) TracksDrift() bool { return false }

// ConfirmsPlans returns true, because the operator has approved the plan.
func (Operator) ConfirmsPlans() bool { return true }
