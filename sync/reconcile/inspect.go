package reconcile

import (
	"context"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
)

// An Inspection is what a read-only command has observed of a cluster.
type Inspection struct {
	// Planned has the observed state, and the plan if planning succeeded.
	Planned Planned
	// Report has what a reconcile would find before its first step.
	Report apply.Report
	// Unattended is set if the cluster is out of sync and no process is reconciling it.
	Unattended condition.Condition
	// LastHealth is the running service's last health report, or zero. It provides the start time of each health problem.
	LastHealth health.Report
}

// InspectStatus returns the cluster's health and whether it matches its manifests, as a reconcile would report them before
// changing anything.
func (p Planner) InspectStatus(ctx context.Context, in Inspection) status.Status {
	r := Result{Planned: in.Planned, Report: in.Report, Mode: Apply}
	if failure := in.Planned.PlanFailure; failure.Code != "" {
		r.Err = condition.Fail(failure)
	}
	r.Decision = requireConfirmation(Operator{}, in.Planned)
	for _, why := range []condition.Condition{in.Planned.unconfirmedFirstPlan(), in.Unattended} {
		if r.Decision == nil && why.Code != "" {
			r.Decision = &promotion.Decision{Verdict: rules.Verdict{Answer: rules.Wait, Reason: why}}
		}
	}
	r.Mode, r.Hold = decideMode(r, true)
	if r.Hold.Code == condition.Paused {
		r.Report.Paused = r.Hold
	}
	facts, ok := p.assessResult(ctx, r, healthFacts{report: in.LastHealth})
	r.Status.Health = facts.report
	if !ok {
		why := condition.Of(condition.ClusterUnreachable, "what", "the control plane", "why", "it cannot be read from AWS")
		r.Status.Health = health.Unobserved(why, p.Now())
	}
	return r.WithStatus().Status
}
