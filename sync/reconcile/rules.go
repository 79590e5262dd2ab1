package reconcile

import (
	"context"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// enforceRules sets the result's decision. If that is a wait which a user can override, it adds the ID for that, and lets the
// work of a restore go ahead.
func (w reconcileRun) enforceRules(ctx context.Context, result *Result) error {
	override := result.Planned.OverrideRequest()
	result.Decision = evaluateRules(w.Request, result.Planned, override.Confirmed || result.Planned.isPartOfRestore())
	if result.Decision == nil {
		return nil
	}

	if override.Confirmed && !isGated(result.Decision) {
		result.Decision.Override = override.ID
		result.Decision.Reason = condition.Of(condition.RulesOverridden)
	}
	if !result.Decision.Overridable {
		return nil
	}

	result.Decision.Reason.Override = result.Planned.confirmations.Add(override).Value
	if result.mayAddCapacity() && result.Planned.Plan.AddsCapacity() {
		// An author who only needs the workers must not think that they need the ID.
		result.Decision.Reason = result.Decision.Reason.Prefix("workers scale now, the rest later: ")
	}

	if result.Planned.restore.requested {
		return w.planner.separateRestore(ctx, result)
	}
	result.reduceToRestoreCleanup()
	return nil
}

// evaluateRules asks the rules of the manifests' source, such as a Git repository's quorate.yaml, whether the plan may
// proceed. It returns nil if the plan has no effect, or if it is already refused or paused.
func evaluateRules(req Request, planned Planned, overridden bool) *promotion.Decision {
	hasEffect := len(planned.Steps) > 0 || planned.Plan.HasRelaxedSettings() || len(planned.Plan.Security) > 0
	if !hasEffect || holdReason(Result{Planned: planned}).IsSet() {
		return nil
	}

	risk := planned.Plan.Risk()
	if planned.OnlyAddsCapacity() {
		risk = diff.RiskNothing // only invalid rules block such a plan
	}

	destructive := slices.DeleteFunc(slices.Clone(planned.Plan.Changes), func(c diff.Change) bool { return !c.Destroys() })
	decision := req.Source.EvaluateRules(promotion.Request{
		Cluster:        req.Cluster.Name,
		Digest:         req.Cluster.Digest,
		Commit:         req.Commit,
		Risk:           risk,
		DestroyCount:   len(destructive),
		Resources:      planned.State.Topology.Len(),
		DeletesCluster: planned.Plan.IsTeardown(),
		Overridden:     overridden,
	})
	return &decision
}

// OnlyAddsCapacity reports whether the manifests ask for nothing but larger worker groups. During a restore that is unknown,
// because the plan leaves out rollouts.
func (p Planned) OnlyAddsCapacity() bool { return !p.restore.isActive() && p.Plan.OnlyAddsCapacity() }

// mayAddCapacity reports whether the plan waits only for a window, a freeze or the order of environments. The rules are not asked
// about a plan that is paused, refused or unconfirmed.
func (r Result) mayAddCapacity() bool {
	if r.Err != nil {
		return false
	}
	return isGated(r.Decision) && r.Decision.Overridable && r.Decision.Answer == rules.Wait
}

// OverrideRequest returns what a user must confirm for the plan to wait for no window, freeze or earlier environment.
func (p Planned) OverrideRequest() confirm.Request {
	return p.confirmations.OverrideRequest(p.specDigest)
}

// recordOverride returns the record with the override that is in force after this plan. Other manifests end an override even if
// they have to wait, so that it does not survive a revert.
func (p Planned) recordOverride(record confirm.Record, proceeds bool) confirm.Record {
	request := p.OverrideRequest()
	if request.Confirmed && proceeds {
		return record.StartOverride(confirm.Override{ID: request.ID, Manifests: p.specDigest}, p.At)
	}

	if record.Override.Manifests != p.specDigest {
		record.Override = confirm.Override{}
	}
	return record
}

// endOverride forgets an override once its plan is applied, so that it releases no later drift or maintenance. An empty plan is
// not enough: a rollout can still roll back, and a restore is followed by a rollout.
func (w reconcileRun) endOverride(ctx context.Context, r Result) error {
	isOver := r.Status.Reconcile.PlanDone && !r.Report.Rollout.RolloutActive && !r.Planned.restore.isActive()
	if !isOver || !r.Mode.AppliesPlan() || !r.Planned.OverrideRequest().Confirmed {
		return nil
	}

	store, err := w.planner.Store(ctx, w.Cluster)
	if err != nil {
		return err
	}
	return state.Update(ctx, store, settingsDocument, func(s *desired.Settings) error {
		s.Confirmations.Override = confirm.Override{}
		return nil
	})
}

// PromotionOutcome converts a reconcile result into the record from which the rules decide whether the commit may move
// on to later environments, such as from staging to production.
func PromotionOutcome(r Result, c desired.Cluster) promotion.Outcome {
	s := r.Status
	why, transient := describePromotionProblem(r)
	hasFailed := slices.Contains(
		[]status.Outcome{status.OutcomeLocked, status.OutcomeError, status.OutcomeRefused, status.OutcomeFailed},
		s.Reconcile.Outcome,
	)
	return promotion.Outcome{
		Cluster:         c.Name,
		Digest:          c.Digest,
		Applied:         s.Reconcile.PlanDone,
		Converged:       s.Converged,
		UnhealthyReason: why,
		Transient:       transient,
		Halted:          hasFailed || s.Reconcile.Stuck,
	}
}

// describePromotionProblem explains why the cluster does not yet count as a successful rollout for later environments. transient
// reports whether the problem can clear without any action.
func describePromotionProblem(r Result) (why string, transient bool) {
	s := r.Status
	why = s.SyncReason().String()
	switch {
	case r.Err != nil:
		return "unknown: " + why, true
	case s.Reconcile.Outcome == status.OutcomeRefused:
		return "refused: " + r.Planned.Plan.Forbidden()[0].Reason.String(), false
	case r.Hold.Code == condition.PlanUnconfirmed:
		return r.Hold.String(), false
	case s.Reconcile.Gated && s.Sync != status.Failed:
		return "it has drifted: " + r.Decision.Reason.String(), false
	case s.Reconcile.Stuck:
		return why, false
	case s.Reconcile.Stopped:
		return "it is stopped", false
	case s.Converged && len(s.Health.Findings) > 0 && !s.Health.IsUnmonitored():
		return s.Health.WorstFinding().Cause(), s.Health.State == health.Unknown || health.AreAboutWorkers(s.Health.Findings)
	case s.Converged: // a workload or a check may be worse than before the rollout
		return r.Report.Rollout.Problem.Cause(), r.Report.Rollout.Transient
	case r.Report.State() == apply.Done:
		return "it had drifted, and is corrected", false
	}

	onlyWaits := r.Report.State() == apply.Waiting && len(r.Report.Repairs) == 0
	return why, s.Reconcile.PlanDone && onlyWaits
}
