package reconcile

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/status"
)

// PromotionOutcome converts a reconcile result into the record from which the rules decide whether the commit may move on to later
// environments, such as from staging to production.
func PromotionOutcome(result Result, cluster desired.Cluster) promotion.Outcome {
	reconciled := result.Status.Reconcile
	failures := []status.Outcome{status.OutcomeLocked, status.OutcomeError, status.OutcomeRefused, status.OutcomeFailed}
	why, transient := describePromotionProblem(result)

	return promotion.Outcome{
		Cluster:         cluster.Name,
		Digest:          cluster.Digest,
		Applied:         reconciled.PlanDone,
		Converged:       result.Status.Converged,
		UnhealthyReason: why,
		Transient:       transient,
		Halted:          reconciled.Stuck || slices.Contains(failures, reconciled.Outcome),
	}
}

// describePromotionProblem explains why the cluster does not yet count as a successful rollout for later environments. transient
// reports whether the problem can clear without any action.
func describePromotionProblem(result Result) (why string, transient bool) {
	current := result.Status
	syncReason := current.SyncReason().String()
	hasFindings := len(current.Health.Findings) > 0 && !current.Health.IsUnmonitored()

	switch {
	case result.Err != nil:
		return "unknown: " + syncReason, true
	case current.Reconcile.Outcome == status.OutcomeRefused:
		return "refused: " + result.Planned.Plan.Forbidden()[0].Reason.String(), false
	case result.Hold.Is(condition.PlanUnconfirmed):
		return result.Hold.String(), false
	case current.Reconcile.Gated && current.Sync != status.Failed:
		return "it has drifted: " + result.Verdict.Reason.String(), false
	case current.Reconcile.Stuck:
		return syncReason, false
	case current.Reconcile.Stopped:
		return "it is stopped", false
	case current.Converged && hasFindings:
		mayClear := current.Health.State == health.Unknown || health.AreAboutWorkers(current.Health.Findings)
		return current.Health.WorstFinding().Cause(), mayClear
	case current.Converged: // a workload or a check may be worse than before the rollout
		return result.Report.Rollout.Problem.Cause(), result.Report.Rollout.Transient
	case result.Report.State() == apply.Done:
		return "its drift has just been corrected", false
	}

	onlyWaits := result.Report.State() == apply.Waiting && len(result.Report.Repairs) == 0
	return syncReason, current.Reconcile.PlanDone && onlyWaits
}
