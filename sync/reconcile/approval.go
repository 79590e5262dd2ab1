package reconcile

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/approval/rules"
)

// evaluateRules is nil for a plan that has nothing to approve, or that is not carried out anyway.
func evaluateRules(ctx context.Context, req Request, planned Planned) *promotion.Decision {
	if len(planned.Steps) == 0 && !planned.Plan.Relaxes() && len(planned.Plan.Security) == 0 || holdReason(Result{Planned: planned}).Code != "" {
		return nil
	}
	c, commit := req.Cluster, req.Commit
	decision := req.Source.EvaluateRules(ctx, promotion.Request{
		Cluster: c.Name, Digest: c.Digest, Commit: commit, Risk: planned.Plan.Risk(), Risks: slices.Sorted(maps.Keys(planned.Plan.Risks())),
		Destroys: len(slices.DeleteFunc(slices.Clone(planned.Plan.Changes), func(c diff.Change) bool { return !c.Destroys() })), Resources: planned.State.Topology.Len(), Ends: planned.Plan.EndsCluster(),
	})
	return &decision
}

// BlockedByRules reports that the rules keep the plan from being carried out now.
func (r Result) BlockedByRules() bool { return r.Decision != nil && r.Decision.Answer != rules.Proceed }

// whyBlocked is what the rules say, and what is wrong besides.
func (r Result) whyBlocked() condition.Condition {
	why := r.Decision.Reason
	if r.Planned.Plan.Empty() && r.Planned.Plan.Relaxes() {
		why = why.Suffix("; the commit lets rolls and repairs do more")
	}
	if len(r.Report.Repairs) > 0 {
		why = why.Suffix("; " + r.Report.Repairs[0].Reason.String())
	}
	return why
}

// Outcome is what the rules go by from now on: how the reconcile of a cluster ended.
func (r Result) Outcome(c desired.Cluster, commit string) promotion.Outcome {
	why, transient := r.trouble()
	return promotion.Outcome{
		Cluster: c.Name, Digest: c.Digest, Commit: commit, Applied: r.carriedOut(), Converged: r.Converged(), Trouble: why, Transient: transient,
		Halted: r.Err != nil || r.Report.State() == apply.Failed || r.NeedsAction() || len(r.Planned.Plan.Forbidden()) > 0,
	}
}

// carriedOut reports that nothing is left to be changed, whether it works or not.
func (r Result) carriedOut() bool {
	return r.Err == nil && r.Planned.Plan.Empty() && len(r.Planned.Plan.Blocked) == 0 && r.Planned.Plan.UpgradeStep.Last() && !r.BlockedByRules()
}

// trouble says why a cluster cannot be taken for healthy after the reconcile, and whether that comes and goes by itself.
func (r Result) trouble() (why string, transient bool) {
	switch {
	case r.Err != nil:
		return "unknown: " + r.Reason(), true
	case len(r.Planned.Plan.Forbidden()) > 0:
		return "refused: " + r.Planned.Plan.Forbidden()[0].Reason.String(), false
	case r.Hold.Code == condition.PlanUnconfirmed:
		return r.Hold.String(), false
	case r.BlockedByRules() && r.Report.State() != apply.Failed:
		return "it has drifted: " + r.Decision.Reason.String(), false
	case r.BlockedByImage():
		return r.Reason(), false
	case r.Planned.Stopped():
		return "it is stopped", false // it has not tried the change out for later environments
	case r.Converged():
		return r.Report.Health.Problem.Cause(), r.Report.Health.Transient
	case r.Report.State() == apply.Done:
		return "it had drifted, and is corrected", false
	}
	return r.Reason(), r.carriedOut() && r.Report.State() == apply.Waiting && len(r.Report.Repairs) == 0
}
