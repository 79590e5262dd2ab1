package reconcile

import (
	"errors"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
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
	Health  health.Report
	Report  apply.Report
	// Decision says whether the plan has its confirmations, and the rules allow it. It is nil if that was not evaluated.
	Decision *promotion.Decision
	// Mode is what the reconcile was allowed to do. Hold is why it did not apply the plan.
	Mode input.Mode
	Hold condition.Condition
	// Err is why there is no plan, or why it could not be started. The cluster may still have been observed and repaired.
	Err error

	// postponed is why the manifests wait, if Planned was reduced to the cleanup after a restore.
	postponed condition.Condition
}

// AppliesManifests reports whether the reconcile works towards the manifests, which makes them the accepted ones.
func (r Result) AppliesManifests() bool { return r.Mode.AppliesPlan() && !r.postponed.IsSet() }

// NotRun returns the result of a reconcile that could not begin, or that has panicked.
func NotRun(err error) Result {
	r := Result{Err: err, Mode: input.ModePlanOnly, Hold: apply.ReasonOf(err)}
	r.Status = status.Build(r.StatusInput())
	return r
}

// StatusInput returns the facts from which [status.Build] computes the status.
func (r Result) StatusInput() status.Input {
	planned := r.Planned
	in := status.Input{
		Cluster:          planned.Cluster,
		State:            planned.State,
		Health:           r.Health,
		Plan:             planned.Plan,
		Rollout:          planned.Rollout,
		Render:           func() render.Plan { return planned.Render() },
		Drift:            planned.describeDrift(),
		AppliesPlan:      r.Mode.AppliesPlan(),
		Pause:            planned.pauseCondition(),
		Report:           r.Report,
		Restore:          planned.Restoring(),
		RestoreRuns:      r.Report.Recovering && planned.LastRestore().InProgress(),
		RestoreRequested: planned.restore.requested,
		Warnings:         planned.DeregisteredImages(),
		Notices:          append(planned.Notices(), listRegressions(r.Report, r.Health)...),
		Images:           planned.countImages(),
		Stopped:          planned.Stopped(),
		Deleted:          r.Err == nil && planned.IsDeleted(),
		ExternalWait:     planned.karpenterWait(),
		Summary:          buildSummary(planned, r.Report),
	}
	if !in.Restore.IsSet() {
		in.Restore = planned.WaitingRestore()
	}

	for _, c := range planned.Plan.Forbidden() {
		in.Refusals = append(in.Refusals, describeRefusal(c))
	}
	if len(in.Refusals) > 0 {
		in.StaleRead = planned.StaleRead()
	}

	for _, request := range planned.Confirmations() {
		if request.Action == confirm.Retry && !request.Confirmed {
			in.RetryID = request.ID
			break // the requests of halts come first
		}
	}

	if d := r.Decision; d != nil {
		in.Hold = status.Hold{Active: isGated(d), Reason: d.Reason, Refused: d.Answer == rules.Refuse, Until: d.Until}
		in.Override = d.Override
	}
	if r.postponed.IsSet() {
		in.Notices = append(in.Notices, r.postponed)
	} else if in.RestoreRuns && r.Hold.Override != "" {
		in.Notices = append(in.Notices, r.Hold) // the restore takes its place among the conditions
	}

	if r.Err != nil {
		in.Failure = describeFailure(r.Err)
		in.Locked = errors.Is(r.Err, lease.ErrHeld)
	}
	if in.Health.State == "" {
		in.Health = health.Report{State: health.Unknown}
	}
	return in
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
	summary := report.Rollout
	if !summary.Observed || summary.RolloutActive || !summary.Problem.IsSet() {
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
		Paths:       p.Drift.ListPaths(p.Plan),
		Findings:    p.Drift.DescribeUncorrected(p.Cluster.Name, p.Plan),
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

// hasPlan reports whether the operations get a plan, even one that they may not apply.
func (r Result) hasPlan() bool { return r.Mode.AppliesPlan() || (r.Err == nil && r.Planned.compared) }

// withClusterOf returns the result with the health and the repairs of another.
func (r Result) withClusterOf(other Result) Result {
	r.Health = other.Health
	r.Report = other.Report
	return r
}
