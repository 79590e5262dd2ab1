package reconcile

import (
	"context"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/status"
)

// evaluateRules asks the rules of the manifests' source, such as a Git repository's quorate.yaml, whether the plan may
// proceed. It returns nil if the plan has no effect, or if it is already refused or paused.
func evaluateRules(ctx context.Context, req Request, planned Planned) *promotion.Decision {
	hasEffect := len(planned.Steps) > 0 || planned.Plan.HasRelaxedSettings() || len(planned.Plan.Security) > 0
	if !hasEffect || holdReason(Result{Planned: planned}).Code != "" {
		return nil
	}
	destructive := slices.DeleteFunc(slices.Clone(planned.Plan.Changes), func(c diff.Change) bool { return !c.Destroys() })
	decision := req.Source.EvaluateRules(ctx, promotion.Request{
		Cluster:        req.Cluster.Name,
		Digest:         req.Cluster.Digest,
		Commit:         req.Commit,
		Risk:           planned.Plan.Risk(),
		DestroyCount:   len(destructive),
		Resources:      planned.State.Topology.Len(),
		DeletesCluster: planned.Plan.IsTeardown(),
	})
	return &decision
}

// PromotionOutcome converts a reconcile result into the record from which the rules decide whether the commit may move
// on to later environments, such as from staging to production.
func PromotionOutcome(r Result, c desired.Cluster) promotion.Outcome {
	s := r.Status
	why, transient := describePromotionProblem(r)
	hasFailed := slices.Contains([]status.Outcome{status.OutcomeLocked, status.OutcomeError, status.OutcomeRefused, status.OutcomeFailed}, s.Reconcile.Outcome)
	return promotion.Outcome{
		Cluster: c.Name, Digest: c.Digest, Applied: s.Reconcile.PlanDone, Converged: s.Converged, UnhealthyReason: why, Transient: transient,
		Halted: hasFailed || s.Reconcile.Stuck,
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
