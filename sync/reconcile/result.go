package reconcile

import (
	"errors"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/status"
)

// Result is what one reconcile did. Status says what that means; the other fields are the facts that it is built from.
type Result struct {
	Status status.Status

	Planned Planned
	Report  apply.Report
	// Decision is what the rules said of the plan; nil if they were not asked.
	Decision *promotion.Decision
	// Mode is what the reconcile was allowed to do, and Hold why that was not to carry out the plan.
	Mode Mode
	Hold condition.Condition
	// Err is why there is no plan, or why it could not be started. Report may still have health and repairs.
	Err error
	// Cached says that some of AWS was not observed again, so that the result proves nothing about drift.
	Cached bool
	// Baseline is for the next checks of the cluster; nil unless there was nothing to do.
	Baseline *Baseline
	// Unchanged marks the result of [Reconciler.QuickCheck]. It has the cluster's health, its drift and its images. Of its resources
	// it has only the etcd volumes and the instances. Reread is set if the reads that rotate were sent, too.
	Unchanged, Reread bool
	// Memo is for the next [Request] of the cluster; nil unless a plan is being carried out.
	Memo *Memo
}

// WithStatus returns the result with its Status built anew. Status.Health is kept, or else unknown.
func (r Result) WithStatus() Result {
	p := r.Planned
	in := status.Input{
		Cluster:  p.Cluster,
		State:    p.State,
		Health:   r.Status.Health,
		Plan:     p.Plan,
		Rollout:  p.Rollout,
		Render:   func() render.Plan { return p.Render() },
		Drift:    p.describeDrift(),
		Proceeds: r.Mode.Proceeds(),
		Pause:    p.pause(),
		Report:   r.Report,
		Restore:  p.Restoring(),
		Warnings: p.DeregisteredImages(),
		Notices:  append(p.Notices(), listRegressions(r.Report, r.Status.Health)...),
		Images:   p.countImages(),
		Stopped:  p.Stopped(),
		Gone:     r.Err == nil && p.Gone(),
		Awaits:   p.awaitKarpenter(),
		Summary:  summarize(p, r.Report),
	}
	if in.Restore.Code == "" {
		in.Restore = p.WaitingRestore()
	}
	for _, c := range p.Plan.Forbidden() {
		in.Refusals = append(in.Refusals, refusal(c))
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
		in.Approval = status.Approval{Approvers: d.Approvers, Override: d.Override, PullRequest: d.PullRequest}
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

// isGated reports that the rules, or a missing confirmation, keep the plan from being carried out now.
func isGated(d *promotion.Decision) bool { return d != nil && d.Answer != rules.Proceed }

func describeFailure(err error) condition.Condition {
	if taken, byOther := errors.AsType[*lease.HeldError](err); byOther {
		return condition.Of(condition.LeaseHeld, "holder", taken.Record)
	}
	return apply.ReasonOf(err)
}

// listRegressions has the workloads that got worse with the latest rollout. That holds later environments back.
func listRegressions(report apply.Report, current health.Report) []condition.Condition {
	if current.NeedsAttention() {
		return nil // its findings say the same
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
		Known:       p.Drift.Known,
		Correcting:  p.Drift.Known && p.Drift.Fixing() > 0,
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
