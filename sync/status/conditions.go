package status

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// maxListedBlockers is how many of the resources that block a deletion its condition names.
const maxListedBlockers = 3

// listConditions returns the conditions of the status, without duplicates. The main reason comes first, unless another
// condition blocks progress until a user acts.
func (in Input) listConditions() []condition.Condition {
	all := slices.Concat(
		[]condition.Condition{in.mainReason()},
		in.Refusals,
		in.listOtherFailures(),
		[]condition.Condition{in.Pause},
		in.listWaits(),
	)
	for _, halt := range in.Report.Halts {
		if !slices.ContainsFunc(all, condition.Condition.IsHalt) && !in.isRollingBack() {
			all = append(all, halt.Reason)
		}
	}
	if in.Hold.Active {
		all = append(all, in.Hold.Reason)
	}

	warnings := append(slices.Clip(in.Warnings), in.Drift.Reported)
	if in.isApplied() {
		return uniqueConditions(slices.Concat(all, warnings))
	}

	all = uniqueConditions(in.mergeUnobservable(all))
	if !in.keepsMainReasonFirst() {
		all = in.withBlockerFirst(all)
	}

	if len(all) == 0 {
		return nil // the next reconcile verifies the changes; drift does not block that
	}
	return uniqueConditions(slices.Concat(all, warnings))
}

// keepsMainReasonFirst reports whether the main reason is a failure, a refusal or a pause, which no other condition displaces.
func (in Input) keepsMainReasonFirst() bool {
	failed := in.hasFailure() || in.Report.State() == apply.Failed
	return failed || in.isRefused() || in.isPaused()
}

// withBlockerFirst moves the first condition that blocks all progress, if there is one, to the front.
func (in Input) withBlockerFirst(all []condition.Condition) []condition.Condition {
	i := slices.IndexFunc(all, in.isBlocking)
	if i <= 0 {
		return all
	}
	return slices.Concat(all[i:i+1], all[:i], all[i+1:])
}

// mergeUnobservable keeps only one "cannot be observed" condition per message, instead of one per etcd member. If the cluster is
// known to be down, it replaces them with WaitsForCluster, because their remedy is about access and does not apply.
func (in Input) mergeUnobservable(all []condition.Condition) (kept []condition.Condition) {
	isDown := in.Health.State == health.Down && !in.Health.Expected
	for _, c := range all {
		if c.IsUnobservable() && isDown {
			c = condition.Of(condition.WaitsForCluster)
		}
		if !c.IsUnobservable() || !hasMessage(kept, c.MessageID) {
			kept = append(kept, c)
		}
	}
	return kept
}

// listOtherFailures returns the first failed step with each message, except for the message of the main reason.
func (in Input) listOtherFailures() (failures []condition.Condition) {
	if in.isRefused() {
		return nil
	}

	listed := []condition.MessageID{in.mainReason().MessageID}
	for _, out := range in.Report.Outcomes {
		if out.State == apply.Failed && !out.Reason.Is(listed...) {
			listed = append(listed, out.Reason.MessageID)
			failures = append(failures, out.Reason.NamingSubject(out.Ref))
		}
	}
	return failures
}

// listWaits returns what the reconcile waited for, except for steps that only wait for a pause to end or for the rules.
func (in Input) listWaits() []condition.Condition {
	return slices.DeleteFunc(in.Report.WaitReasons(), in.isPauseWait)
}

// isPauseWait reports whether a condition is the one with which steps wait for a pause to end, or for the rules.
func (in Input) isPauseWait(c condition.Condition) bool { return c.Is(in.Report.Paused.MessageID) }

func hasMessage(all []condition.Condition, id condition.MessageID) bool {
	return slices.ContainsFunc(all, func(c condition.Condition) bool { return c.Is(id) })
}

// uniqueConditions returns the conditions without zero values and duplicates.
func uniqueConditions(all []condition.Condition) (kept []condition.Condition) {
	for _, c := range all {
		if c.IsSet() && !slices.ContainsFunc(kept, c.IsSame) {
			kept = append(kept, c)
		}
	}
	return kept
}

// mainReason returns the main condition that the reconcile waits for or failed with.
func (in Input) mainReason() condition.Condition {
	why := in.Report.MainCondition()
	switch {
	case in.hasFailure():
		return in.Failure
	case in.isRefused() && in.StaleRead.IsSet():
		return in.StaleRead
	case in.isRefused():
		return in.Refusals[0]
	case in.Hold.Active && in.Report.State() != apply.Failed:
		why = in.holdReason()
	case in.hasOnlyBlockedWork():
		return in.Plan.Blocked[0]
	case in.Report.State() == apply.Done && in.ExternalWait.IsSet():
		return in.ExternalWait
	}

	// AWS's error only says that a resource is still in use, so name what uses it.
	if blockers := in.deletionBlockers(); len(blockers) > 0 && in.Report.State() == apply.Waiting {
		return condition.Of(condition.DeletionBlocked, "leftovers", printable.JoinFirst(blockers, maxListedBlockers, "; "))
	}
	return why
}

// holdReason returns why the rules or a missing confirmation block the plan. It adds a note if the commit only loosens
// the limits on rollouts and repairs, and the reason for the first repair, if there is one.
func (in Input) holdReason() condition.Condition {
	why := in.Hold.Reason
	if in.Plan.Empty() && in.Plan.HasRelaxedSettings() {
		why = why.Suffix("; the commit relaxes the limits on rollouts and repairs")
	}
	if len(in.Report.Repairs) > 0 {
		why = why.Suffix("; " + in.Report.Repairs[0].Reason.String())
	}
	return why
}

// deletionBlockers describes the resources outside Quorate's control that block the deletion of a cluster. It returns none until
// the instances are gone.
func (in Input) deletionBlockers() (blockers []string) {
	if !in.Plan.IsTeardown() || len(in.Plan.Instances) > 0 {
		return nil
	}

	for _, leftover := range in.State.Leftovers {
		if leftover.BlocksDeletion {
			blockers = append(blockers, fmt.Sprintf("%s %s: %s", leftover.Kind, leftover.ID, leftover.Reason))
		}
	}
	return blockers
}
