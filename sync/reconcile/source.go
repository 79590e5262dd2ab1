package reconcile

import (
	"context"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/reconcile/identity"
)

// A Source is where manifests come from: a Git repository with its rules and its audit log, or an [Operator].
type Source interface {
	// EvaluateRules decides whether a plan may be carried out now. It is called in every reconcile that has one, so that a
	// rollout stops when its maintenance window closes.
	EvaluateRules(ctx context.Context, r promotion.Request) promotion.Decision
	// ConfirmCommit is called before a step that cannot be undone. It returns a [*condition.WaitError] unless the commit is
	// known to be the newest.
	ConfirmCommit(ctx context.Context, commit string) error
	// HealthChecks are those of the cluster's environment. The error says that the rules are invalid.
	HealthChecks(c desired.Cluster) (rules.HealthChecks, error)
	// CheckWindow returns the zero condition if routine maintenance of the cluster may start now.
	CheckWindow(c desired.Cluster) condition.Condition
	// RecordStart durably records what a reconcile is about to do. After an error the plan is not carried out.
	RecordStart(r Result, commit string) error
	// AuditedIdentity is the cluster's identity in the audit log; zero if there is none.
	AuditedIdentity(ctx context.Context, cluster string) (identity.Identity, error)
	// TracksDrift reports that differences which appear after the manifests were applied follow the drift policy.
	TracksDrift() bool
	// ConfirmsPlans reports that a person has agreed to the plan itself, so that a first plan needs no annotation.
	ConfirmsPlans() bool
}

// Operator is the source of quorate apply. The operator has confirmed the plan, with every difference in it.
type Operator struct{}

// EvaluateRules lets every plan proceed.
func (Operator) EvaluateRules(context.Context, promotion.Request) promotion.Decision {
	return promotion.Decision{Verdict: rules.Verdict{Answer: rules.Proceed}}
}

// ConfirmCommit always confirms: the operator has just asked for these manifests.
func (Operator) ConfirmCommit(context.Context, string) error { return nil }

// HealthChecks are none: quorate apply does not read quorate.yaml.
func (Operator) HealthChecks(desired.Cluster) (none rules.HealthChecks, _ error) { return none, nil }

// CheckWindow is always open: quorate apply does not read quorate.yaml.
func (Operator) CheckWindow(desired.Cluster) (open condition.Condition) { return open }

// RecordStart does nothing: there is no repository to hold an audit log.
func (Operator) RecordStart(Result, string) error { return nil }

// AuditedIdentity is always zero.
func (Operator) AuditedIdentity(context.Context, string) (identity.Identity, error) {
	return identity.Identity{}, nil
}

// TracksDrift is false.
func (Operator) TracksDrift() bool { return false }

// ConfirmsPlans is true.
func (Operator) ConfirmsPlans() bool { return true }
