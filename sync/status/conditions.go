package status

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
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
	if in.Blocker.Active {
		all = append(all, in.Blocker.Reason)
	}

	warnings := append(slices.Clip(in.Warnings), in.Drift.Reported)
	if in.IsFinished() {
		damage := in.Watch.Damage
		if in.Watch.Mending.IsSet() {
			damage = []condition.Condition{in.Watch.Mending} // health still has the damage
		}
		return uniqueConditions(slices.Concat(damage, []condition.Condition{in.Watch.Wait}, all, warnings))
	}

	if in.waitsForDeletedGroup() {
		all = append(all, in.Drift.Reported)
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

// waitsForDeletedGroup reports whether the plan is done, and a group that was deleted outside Git returns only with a confirmation.
// Its instances would otherwise seem to be on their way, although Auto Scaling has nothing to launch them in.
func (in Input) waitsForDeletedGroup() bool {
	createsGroup := func(c diff.Change) bool {
		return c.Ref.Kind == topology.KindAutoScalingGroup && c.Effect == diff.Create
	}
	return in.isPlanDone() && slices.ContainsFunc(in.Drift.Uncorrected, createsGroup)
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
	case in.Failure.Is(condition.ManifestGone) && in.Cluster.ConfigBase != "":
		return in.Failure.WithHandBack(topology.ParentFolder(in.Cluster.ConfigBase), in.Cluster.Name)
	case in.hasFailure():
		return in.Failure
	case in.isRefused() && in.StaleRead.IsSet():
		return in.StaleRead
	case in.isRefused():
		return in.Refusals[0]
	case in.Blocker.Active && in.Report.State() != apply.Failed:
		why = in.explainBlocker()
	case in.hasOnlyBlockedWork():
		return in.Plan.Blocked[0]
	case in.waitsForRotation():
		return in.Rotation.Wait
	case in.Report.State() == apply.Done && in.ExternalWait.IsSet():
		return in.ExternalWait
	}

	// AWS's error only says that a resource is still in use, so name what uses it.
	if blockers := in.deletionBlockers(); len(blockers) > 0 && in.Report.State() == apply.Waiting {
		return condition.Of(condition.DeletionBlocked, "leftovers", printable.JoinFirst(blockers, maxListedBlockers, "; "))
	}
	return why
}

// explainBlocker returns why the rules or a missing confirmation block the plan. It adds a note if the commit only loosens
// the limits on rollouts and repairs, and the reason for the first repair, if there is one.
func (in Input) explainBlocker() condition.Condition {
	why := in.Blocker.Reason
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

// maxFolded is how many entries [Status.Fold] leaves in a list.
const maxFolded = 2

// IsOutage reports whether the cluster is down or cannot be observed, and should not be. Most other findings then follow from that.
func (s Status) IsOutage() bool {
	return s.Health.NeedsAttention() && s.Health.State != health.Degraded
}

// Headlines returns the main condition, with those that must not hide behind it: an etcd restore that waits to begin, what else
// needs a person, and a service that is not running.
func (s Status) Headlines() []condition.Condition {
	var all []condition.Condition
	if s.Operation.Restore.Is(condition.RestoreWaits) {
		all = append(all, s.Operation.Restore)
	}

	main := s.MainCondition()
	if !main.IsSet() {
		return all
	}
	all = append(all, main)

	folded, _ := s.Fold()
	for _, c := range folded.Conditions {
		if lastsUntilPersonActs(c) {
			all = append(all, c)
		}
	}
	if i := slices.IndexFunc(s.Notices, func(c condition.Condition) bool { return c.Is(condition.ServiceNotRunning) }); i >= 0 {
		all = append(all, s.Notices[i])
	}
	return firstOfEachMessage(all, len(all))
}

func lastsUntilPersonActs(c condition.Condition) bool { return c.NeedsPerson() && c.Until.IsZero() }

// Fold returns the status with only its root causes, and the number of conditions that it has left out.
func (s Status) Fold() (folded Status, omitted int) {
	folded = s
	if s.IsOutage() {
		folded.Health.Findings = firstOfEachMessage(s.Health.Findings, 1)
		folded.Conditions = slices.DeleteFunc(slices.Clone(s.Conditions), s.isConsequence)
	}

	folded.Health.Findings = firstOfEachMessage(folded.Health.Findings, maxFolded)
	folded.Health.Pending = firstOfEachMessage(s.Health.Pending, 1)
	folded.Conditions = foldConditions(folded.Conditions)
	folded.Notices = firstOfEachMessage(s.Notices, maxFolded)
	return folded, s.countConditions() - folded.countConditions()
}

// foldConditions keeps the sync reason, and prefers among the others those that need a person.
func foldConditions(all []condition.Condition) []condition.Condition {
	if len(all) == 0 {
		return nil
	}

	needPerson := slices.DeleteFunc(slices.Clone(all), func(c condition.Condition) bool { return !lastsUntilPersonActs(c) })
	return firstOfEachMessage(slices.Concat(all[:1], needPerson, all), maxFolded)
}

// isConsequence reports whether a condition adds nothing that a person can do about an outage.
func (s Status) isConsequence(c condition.Condition) bool {
	repeatsCause := c.Is(s.Health.WorstFinding().MessageID)
	return c.IsUnobservable() || !lastsUntilPersonActs(c) || repeatsCause
}

func (s Status) countConditions() int {
	return len(s.Health.Findings) + len(s.Health.Pending) + len(s.Conditions) + len(s.Notices)
}

// firstOfEachMessage returns at most limit conditions, each with a different message.
func firstOfEachMessage(all []condition.Condition, limit int) (kept []condition.Condition) {
	for _, c := range all {
		if len(kept) < limit && !hasMessage(kept, c.MessageID) {
			kept = append(kept, c)
		}
	}
	return kept
}
