package reconcile

import (
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Mode is what one reconcile may do. It is decided once, by decideMode.
type Mode string

// The modes.
const (
	// Apply carries out the plan, and repairs.
	Apply Mode = "Apply"
	// FinishInFlight starts nothing of the plan. It brings what was started to a safe point, and repairs.
	FinishInFlight Mode = "FinishInFlight"
	// PlanOnly observes, and changes nothing.
	PlanOnly Mode = "PlanOnly"
	// Teardown deletes the cluster.
	Teardown Mode = "Teardown"
)

// Proceeds reports that the plan is carried out.
func (m Mode) Proceeds() bool { return m == Apply || m == Teardown }

// decideMode is the one answer to "may this reconcile act?". The reason is why the plan is not carried out; it is zero
// for Apply and Teardown. writable says that this process holds the cluster's lease.
func decideMode(r Result, writable bool) (Mode, condition.Condition) {
	p := r.Planned
	reason := holdReason(r)
	switch {
	case !writable, r.Decision != nil && r.Decision.Reason.Code == condition.PlanUnconfirmed:
		return PlanOnly, reason
	case reason.Code == "" && p.Plan.EndsCluster():
		return Teardown, reason
	case reason.Code == "":
		return Apply, reason
	case len(p.Identity.Refused) > 0, p.Plan.EndsCluster() && p.Identity.DeletionBegan():
		return PlanOnly, reason // parts of the cluster are gone, so there is no whole to repair it to
	}
	return FinishInFlight, reason
}

// holdReason is the first thing that keeps the plan from being carried out.
func holdReason(r Result) condition.Condition {
	switch forbidden := r.Planned.Plan.Forbidden(); {
	case r.Err != nil:
		return apply.ReasonOf(r.Err)
	case len(forbidden) > 0:
		return refusal(forbidden[0])
	case r.Planned.Cluster.Policy.Paused != "":
		return r.Planned.pause()
	case isGated(r.Decision):
		return r.Decision.Reason
	}
	return condition.Condition{}
}

// refusal names what a forbidden change is about. That of a manifest reads as quorate validate prints it.
func refusal(c diff.Change) condition.Condition {
	if c.Ref.Kind == topology.KindManifest {
		return c.Reason.On(c.Ref).Prefix(c.Ref.Name + ": ")
	}
	return c.Reason.On(c.Ref).Prefix(c.Ref.String() + ": ")
}

// pause is zero unless the cluster is paused, by its annotation or by quorate pause.
func (p Planned) pause() condition.Condition {
	if why := p.Cluster.Policy.Paused; why != "" {
		return condition.Of(condition.Paused, "why", why, "cluster", p.Cluster.Name)
	}
	return condition.Condition{}
}
