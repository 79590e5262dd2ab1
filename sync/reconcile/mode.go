package reconcile

import (
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/topology"
)

// decideMode returns the mode of a reconcile, and the reason why its plan is not applied. The reason is zero for Apply and
// Teardown. writable means that this process holds the cluster's lease, the lock that allows it to make changes.
func decideMode(result Result, writable bool) (input.Mode, condition.Condition) {
	planned := result.Planned
	reason := holdReason(result)
	switch {
	case format.IsTooNew(result.Err):
		return input.ModePlanOnly, reason // even a repair could undo what the newer release has begun
	case !writable, result.Decision != nil && result.Decision.Reason.Code == condition.PlanUnconfirmed:
		return input.ModePlanOnly, reason
	case !reason.IsSet() && planned.Plan.IsTeardown():
		return input.ModeTeardown, reason
	case !reason.IsSet():
		return input.ModeApply, reason
	case len(planned.Identity.Refused) > 0, planned.Plan.IsTeardown() && planned.Identity.DeletionBegan():
		return input.ModePlanOnly, reason // parts of the cluster are gone, so a repair cannot make it healthy
	}
	return input.ModeFinishInFlight, reason
}

// holdReason returns the first reason why the plan must not be applied, or the zero condition.
func holdReason(r Result) condition.Condition {
	switch forbidden := r.Planned.Plan.Forbidden(); {
	case r.Err != nil:
		return apply.ReasonOf(r.Err)
	case len(forbidden) > 0:
		return describeRefusal(forbidden[0])
	case r.Planned.Cluster.Policy.Paused != "":
		return r.Planned.pauseCondition()
	case isGated(r.Decision):
		return r.Decision.Reason
	}
	return condition.Condition{}
}

// describeRefusal returns the reason for a forbidden change, prefixed with its resource. A manifest error is prefixed with its
// position, as quorate validate prints it.
func describeRefusal(c diff.Change) condition.Condition {
	if c.Ref.Kind == topology.KindManifest {
		return c.Reason.WithSubject(c.Ref).Prefix(c.Ref.Name + ": ")
	}
	return c.Reason.WithSubject(c.Ref).Prefix(c.Ref.String() + ": ")
}

// pauseCondition returns a condition if the cluster is paused, by annotation or by quorate pause, and otherwise zero.
func (p Planned) pauseCondition() condition.Condition {
	if why := p.Cluster.Policy.Paused; why != "" {
		return condition.Of(condition.Paused, "why", why, "cluster", p.Cluster.Name)
	}
	return condition.Condition{}
}
