package reconcile

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// Result is what one reconcile did.
type Result struct {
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

// HealthKnown reports that this reconcile observed the control plane. Otherwise its health is unknown, whatever an
// earlier reconcile saw.
func (r Result) HealthKnown() bool { return r.Report.Status != nil }

// Converged reports that AWS is what the manifest says, and works.
func (r Result) Converged() bool { return r.Settled() && r.Planned.countReportedDrift() == 0 }

// Settled reports that it is, apart from drift that is only reported.
func (r Result) Settled() bool {
	return r.carriedOut() && r.Report.State() == apply.Done
}

// Idle reports that nothing more happens before the next commit, or the next check for drift.
func (r Result) Idle() bool {
	return r.Err == nil && (len(r.Planned.Plan.Forbidden()) > 0 && !r.Report.Recovering || r.Settled() || r.BlockedByImage() || r.Report.Stopped() && !r.Report.Acted())
}

// Failed reports that the cluster should be tried again, after longer and longer pauses.
func (r Result) Failed() bool {
	return r.Err != nil || r.Report.State() == apply.Failed
}

// InProgress reports that something was begun that the next reconciles bring to its end, and these come soon.
func (r Result) InProgress() bool {
	if r.Report.Recovering {
		return !slices.ContainsFunc(r.Report.Repairs, func(m controlplane.Repair) bool { return m.Err != nil })
	}
	blocked := r.BlockedByRules() || r.Hold.Code == condition.Paused
	return !r.Idle() && !r.Failed() && (!blocked || !r.rests())
}

// rests reports that a reconcile of a blocked plan has nothing left to finish: every zone that
// was taken out has recovered.
func (r Result) rests() bool {
	for _, m := range r.Report.Repairs {
		if m.Reason.Who == condition.Service || m.Err != nil {
			return false
		}
	}
	for _, o := range r.Report.Outcomes {
		if o.State == apply.Waiting && o.Behind.IsZero() && o.Reason.Code != r.Report.Paused.Code {
			return false
		}
	}
	return !r.Report.Acted() && len(r.Report.Settling) == 0
}

// Blocked reports that the end of a cluster waits until an operator has removed what Quorate did not make.
func (r Result) Blocked() bool { return len(r.blocks()) > 0 && !r.Report.Acted() }

// NeedsAction reports that nothing more happens by itself: what an operator must remove is in the way of a
// cluster's end, or a roll halted and its group has recovered on the template that worked, or an image is deregistered,
// or etcd is full.
func (r Result) NeedsAction() bool {
	return r.Blocked() || r.BlockedByImage() || r.etcdNeedsAction() || r.Report.Stopped() && !r.Report.Acted()
}

// Why is what the reconcile waits for, or failed at. When a cluster ends, that is first what must be removed by hand: AWS
// says no more than that something is still there.
func (r Result) Why() condition.Condition {
	why, blocks := r.Report.Why(), r.blocks()
	taken, byOther := errors.AsType[*lease.HeldError](r.Err)
	switch forbidden := r.Planned.Plan.Forbidden(); {
	case byOther:
		return condition.Of(condition.LeaseHeld, "holder", taken.Record)
	case r.Err != nil:
		return apply.ReasonOf(r.Err)
	case len(forbidden) > 0:
		return refusal(forbidden[0])
	case r.BlockedByRules() && r.Report.State() != apply.Failed:
		why = r.whyBlocked()
	case r.deletionPaused():
		return r.Hold
	case r.BlockedByImage():
		return r.Planned.Plan.Blocked[0]
	}
	if len(blocks) == 0 || r.Report.State() != apply.Waiting {
		return why
	}
	return condition.Of(condition.LeftoversInTheWay, "leftovers", printable.Some(blocks, 3, "; "), "then", why)
}

// deletionPaused reports that a pause keeps a deletion from starting or going on.
func (r Result) deletionPaused() bool {
	return r.Hold.Code == condition.Paused && r.Planned.Plan.EndsCluster() && !r.Planned.Gone()
}

// Blockers keep changes from being made: a pause, the rules, and drift that waits for a decision.
func (r Result) Blockers() (all []condition.Condition) {
	if pause := r.Planned.pause(); pause.Code != "" {
		all = append(all, pause)
	}
	if r.BlockedByRules() {
		all = append(all, r.whyBlocked())
	}
	if d := r.Planned.Drift; d != nil && len(d.Blocked) > 0 && r.Err == nil {
		all = append(all, d.Why(r.Planned.Cluster.Name).Begun(d.Oldest()))
	}
	return all
}

// Reason is the sentence of [Result.Why].
func (r Result) Reason() string { return r.Why().String() }

// blocks are what holds the end of a cluster back; they matter once its instances are gone.
func (r Result) blocks() []string {
	if !r.Planned.Plan.EndsCluster() || len(r.Planned.Plan.Instances) > 0 {
		return nil
	}
	var blocks []string
	for _, l := range r.Planned.State.Leftovers {
		if l.InTheWay {
			blocks = append(blocks, fmt.Sprintf("%s %s: %s", l.Kind, l.ID, l.Reason))
		}
	}
	return blocks
}
