package reconcile

import (
	"errors"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
)

// Result describes one reconcile. Status is its summary, which is built from the other fields.
type Result struct {
	Status status.Status

	Planned Planned
	Report  apply.Report
	// Decision says whether the plan has its confirmations, and the rules allow it. It is nil if that was not evaluated.
	Decision *promotion.Decision
	// Mode is what the reconcile was allowed to do. Hold is why it did not apply the plan.
	Mode Mode
	Hold condition.Condition
	// Err is why there is no plan, or why it could not be started. Report may still have health and repairs.
	Err error
}

// WithStatus returns the result with its Status rebuilt from the other fields. Status.Health is kept, and defaults to unknown.
func (r Result) WithStatus() Result {
	p := r.Planned
	in := status.Input{
		Cluster:      p.Cluster,
		State:        p.State,
		Health:       r.Status.Health,
		Plan:         p.Plan,
		Rollout:      p.Rollout,
		Render:       func() render.Plan { return p.Render() },
		Drift:        p.describeDrift(),
		AppliesPlan:  r.Mode.AppliesPlan(),
		Pause:        p.pauseCondition(),
		Report:       r.Report,
		Restore:      p.Restoring(),
		Warnings:     p.DeregisteredImages(),
		Notices:      append(p.Notices(), listRegressions(r.Report, r.Status.Health)...),
		Images:       p.countImages(),
		Stopped:      p.Stopped(),
		Deleted:      r.Err == nil && p.IsDeleted(),
		ExternalWait: p.karpenterWait(),
		Summary:      buildSummary(p, r.Report),
	}
	if in.Restore.Code == "" {
		in.Restore = p.WaitingRestore()
	}
	for _, c := range p.Plan.Forbidden() {
		in.Refusals = append(in.Refusals, describeRefusal(c))
	}
	if len(in.Refusals) > 0 {
		in.StaleRead = p.StaleRead()
	}
	for _, request := range p.Confirmations() {
		if request.Action == confirm.Retry && !request.Confirmed {
			in.RetryID = request.ID
		}
	}
	if d := r.Decision; d != nil {
		in.Hold = status.Hold{Active: isGated(d), Reason: d.Reason, Refused: d.Answer == rules.Refuse, Until: d.Until}
		in.Override = d.Override
	}
	if r.Err != nil {
		in.Failure = describeFailure(r.Err)
		in.Locked = errors.Is(r.Err, lease.ErrHeld)
	}
	if in.Health.State == "" {
		in.Health = health.Report{State: health.Unknown}
	}
	r.Status = status.Build(in)
	return r
}

// isGated reports whether the rules or a missing confirmation currently block the plan.
func isGated(d *promotion.Decision) bool { return d != nil && d.Answer != rules.Proceed }

func describeFailure(err error) condition.Condition {
	if taken, byOther := errors.AsType[*lease.HeldError](err); byOther {
		return condition.Of(condition.LeaseHeld, "holder", taken.Record)
	}
	return apply.ReasonOf(err)
}

// listRegressions returns a condition if workloads got worse during the latest rollout. That keeps the commit from being applied
// to later environments.
func listRegressions(report apply.Report, current health.Report) []condition.Condition {
	if current.NeedsAttention() {
		return nil // the health findings already report it
	}
	summary := report.Health
	if !summary.Observed || summary.RolloutActive || summary.Problem.Code == "" {
		return nil
	}
	return []condition.Condition{summary.Problem}
}

func (p Planned) describeDrift() status.Drift {
	if p.Drift == nil {
		return status.Drift{}
	}
	return status.Drift{
		Known:       p.Drift.PreviouslyApplied,
		Correcting:  p.Drift.PreviouslyApplied && p.Drift.CountCorrections() > 0,
		Reported:    p.ReportedDrift(),
		Uncorrected: p.Drift.Blocked,
	}
}

func (p Planned) countImages() (count status.Images) {
	for _, g := range p.Images {
		if g.Outdated() {
			count.Outdated++
		}
		if g.Deregistered {
			count.Deregistered++
		}
	}
	return count
}
