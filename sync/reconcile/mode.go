package reconcile

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/topology"
)

// decideMode returns the mode of a reconcile, and the reason why its plan is not applied. The reason is zero for Apply and
// Teardown. mayWrite means that this process holds the cluster's lease, the lock that allows it to make changes.
//
// A plan that may not proceed still gets FinishInFlight, and not PlanOnly. Say a freeze of three days begins while the control-plane
// node in zone a is deregistered and drained. PlanOnly would leave it out of service, and repair no other node, until the freeze ends.
// Apply would go on to zone b.
func decideMode(result Result, mayWrite bool) (input.Mode, condition.Condition) {
	planned := result.Planned
	reason := findBlocker(result)

	isUnconfirmedTakeover := result.Verdict != nil && result.Verdict.Reason.Is(condition.PlanUnconfirmed)
	isPartlyDeleted := planned.Plan.IsTeardown() && planned.Identity.DeletionBegan()

	switch {
	case format.IsTooNew(result.Err):
		return input.ModePlanOnly, reason // even a repair could undo what the newer release has begun
	case !mayWrite, isUnconfirmedTakeover:
		return input.ModePlanOnly, reason
	case !reason.IsSet() && planned.Plan.IsTeardown():
		return input.ModeTeardown, reason
	case !reason.IsSet():
		return input.ModeApply, reason
	case len(planned.Identity.Refused) > 0, isPartlyDeleted:
		return input.ModePlanOnly, reason // parts of the cluster are gone, so a repair cannot make it healthy
	}
	return input.ModeFinishInFlight, reason
}

// findBlocker returns the first reason why the plan must not be applied, or the zero condition.
func findBlocker(result Result) condition.Condition {
	if result.Err != nil {
		return apply.ReasonOf(result.Err)
	}
	if forbidden := result.Planned.Plan.Forbidden(); len(forbidden) > 0 {
		return describeRefusal(forbidden[0])
	}
	if pause := result.Planned.Pause(); pause.IsSet() {
		return pause
	}
	if isGated(result.Verdict) {
		return result.Verdict.Reason
	}
	return condition.Condition{}
}

// describeRefusal returns the reason for a forbidden change, prefixed with its resource. A manifest error is prefixed with its
// position, as quorate validate prints it.
func describeRefusal(change diff.Change) condition.Condition {
	where := change.Ref.String()
	if change.Ref.Kind == topology.KindManifest {
		where = change.Ref.Name
	}
	return change.Reason.WithSubject(change.Ref).Prefix(where + ": ")
}

// findNewerState returns a condition if the observation has met a tag or a rollout record of a newer release.
func findNewerState(in apply.Input) condition.Condition {
	if failure := in.Rollout.StoreFailure; failure.Is(condition.StateTooNew) {
		return failure
	}
	return in.Facts.NewerTag
}

// listDamagedState returns what the observation has met of Quorate's own state and could not read, where that fails no plan.
func listDamagedState(in apply.Input) (damaged []condition.Condition) {
	if failure := in.Rollout.StoreFailure; failure.Is(condition.DocumentDamaged) {
		damaged = append(damaged, failure)
	}
	for _, id := range slices.Sorted(maps.Keys(in.Kubernetes.Nodes.ByInstance)) {
		if err := in.Kubernetes.Nodes.ByInstance[id].FormatErr; err != nil {
			damaged = append(damaged, apply.ReasonOf(err))
		}
	}
	return damaged
}
