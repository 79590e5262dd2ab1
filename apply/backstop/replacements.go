package backstop

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// maxRounds is how often a group's nodes are replaced for the same reason without a day at rest. A user may well mark a new node with
// kops.k8s.io/needs-update, so only a third round shows a loop.
const maxRounds = 2

// A Replacement records what one change has taken from a group. A round lasts until the group's nodes work, and none is left to
// replace.
type Replacement struct {
	// Change is a hash of what the new nodes are to have; see [identifyChange].
	Change string `json:"change"`
	// Began is when the latest round first acted on the group. Ended is zero while that round lasts.
	Began time.Time `json:"began,omitzero"`
	Ended time.Time `json:"ended,omitzero"`
	// Originals has the IDs of the instances that the group had when it began, and Reasons says why they were to be replaced.
	Originals []string `json:"originals,omitempty"`
	Reasons   []string `json:"reasons,omitempty"`
	// Replaced counts the instances that have gone in the rounds that have ended.
	Replaced int `json:"replaced,omitempty"`
	// Canary is the ID of the working node that was taken out while the group had no working new node.
	Canary string `json:"canary,omitempty"`
}

// identifyChange returns a hash of everything in the manifests that can ask for a new node to be replaced again, for a reason with
// the same wording. Other reasons, such as quorate.dev/roll-at, have their time in their text.
func identifyChange(in input.Cluster, ref topology.Ref) string {
	want := in.Committed
	group := in.CommittedGroup(ref)

	var volumeSizes []int
	if group.Role == topology.ControlPlane {
		for _, volume := range topology.EtcdVolumes(want) {
			volumeSizes = append(volumeSizes, volume.SizeGiB)
		}
	}
	return hashValues(revision.Boot(want, group), group.LaunchSettings().Digest(), volumeSizes, addons.Revisions(want))
}

// observeReplacements forgets the changes that are over, and the canaries that have a working successor.
func (r *Record) observeReplacements(in Input) {
	for group, replacement := range r.Replacements {
		// A group that was rolled back, and is not halted, is about to get a fix or another try.
		_, hasHaltEnded := in.EndedHalts[group]
		startsAgain := hasHaltEnded || (in.IsRolledBack(group) && !in.HaltOf(group).IsSet())
		if !replacement.isCurrent(in.Cluster, group) || startsAgain {
			delete(r.Replacements, group)
			continue
		}

		upToDate := listUpToDate(in.Cluster, group)
		provesTemplate := func(instance topology.Instance) bool {
			return instance.Template == in.CommittedGroup(group).Template && in.Machines[instance.ID].Readiness >= groupstatus.Ready
		}
		if slices.ContainsFunc(upToDate, provesTemplate) {
			replacement.Canary = ""
		}

		isRolled := in.Proposed.Plan.Change(group).Effect != diff.Roll && len(upToDate) >= in.Facts.Desired[group]
		allWork := !slices.ContainsFunc(upToDate, func(instance topology.Instance) bool {
			return in.Machines[instance.ID].Readiness == groupstatus.NotReady
		})
		if isRolled && allWork {
			replacement = replacement.endRound(in.Cluster)
		}
		r.Replacements[group] = replacement
	}
}

// isCurrent reports whether the record still counts. What the group launches does not matter, because any client can change that.
func (r Replacement) isCurrent(in input.Cluster, group topology.Ref) bool {
	hasRested := !r.Ended.IsZero() && in.At.Sub(r.Ended) >= ResetAfter
	return !hasRested && r.Change == identifyChange(in, group)
}

// endRound returns the record with the round in progress, if any, counted.
func (r Replacement) endRound(in input.Cluster) Replacement {
	if !r.Ended.IsZero() {
		return r
	}

	r.Ended = in.At
	r.Replaced += len(r.Originals)
	for _, instance := range in.Instances {
		if slices.Contains(r.Originals, instance.ID) && !instance.IsGone() {
			r.Replaced--
		}
	}
	return r
}

// hasReasonOf reports whether nodes have already been replaced for the reason that this one has.
func (r Replacement) hasReasonOf(old diff.OldInstance) bool {
	return slices.Contains(r.Reasons, old.Reason)
}

// forbids reports whether replacing an instance would exceed the limit.
//
// Say a tool on each node annotates it with kops.k8s.io/needs-update. Every replacement is then outdated as soon as it has joined, and
// a group of 3 would be drained for ever, each step being a success. Within a round, only the 3 originals may go for that reason. If
// the tool is slower than a round, the group stops once 6 have gone.
func (r Replacement) forbids(in input.Cluster, old diff.OldInstance) bool {
	switch {
	case !r.hasReasonOf(old):
		return false
	case r.Ended.IsZero():
		return !slices.Contains(r.Originals, old.ID)
	}

	size := len(listMembers(in, cmp.Or(old.Group, old.Pool)))
	isRecent := in.At.Sub(old.Launched) < ResetAfter
	return isRecent && r.Replaced >= maxRounds*size
}

// beginReplacement records the instances that a group has when its rollout first acts. Any later instance should be up to date.
func (r *Record) beginReplacement(in input.Cluster, group topology.Ref) {
	change := in.Plan.Change(group)
	replacement := r.Replacements[group]

	launchesOldTemplate := change.Has("template") && r.Writes[group].Counts["template"] == 0
	if launchesOldTemplate || !in.Mode.AppliesPlan() {
		return
	}

	// A round for other reasons repeats nothing. Each node that reaches quorate.dev/max-instance-age has a reason of its own.
	replaced := listReplaced(change)
	beginsRound := !replacement.Ended.IsZero() && len(replaced) > 0
	if beginsRound && !slices.ContainsFunc(replaced, replacement.hasReasonOf) {
		replacement = Replacement{Canary: replacement.Canary}
	}

	for _, old := range replaced {
		if !replacement.hasReasonOf(old) {
			replacement.Reasons = append(replacement.Reasons, old.Reason)
			beginsRound = true
		}
	}
	if !beginsRound {
		return
	}

	replacement.Change = identifyChange(in, group)
	replacement.Began = in.At
	replacement.Ended = time.Time{}
	replacement.Originals = nil
	for _, instance := range listMembers(in, group) {
		replacement.Originals = append(replacement.Originals, instance.ID)
	}
	setEntry(&r.Replacements, group, replacement)
}

// listMembers returns the instances of an Auto Scaling group or a node pool that have not been terminated.
func listMembers(in input.Cluster, group topology.Ref) []topology.Instance {
	return slices.DeleteFunc(slices.Clone(in.Instances), func(instance topology.Instance) bool {
		return cmp.Or(instance.Group, instance.Pool) != group || instance.IsGone()
	})
}

// listReplaced returns the old instances for which the group would launch another.
func listReplaced(change diff.Change) []diff.OldInstance {
	return slices.DeleteFunc(slices.Clone(change.Old), func(old diff.OldInstance) bool {
		return old.Surplus || old.IsSurge()
	})
}

// findRepeatedReplacement returns a stop if the plan would replace a replacement, for the reason that it was launched for.
func (r Record) findRepeatedReplacement(in input.Cluster, change diff.Change) (Stop, bool) {
	group := change.Ref
	replacement, found := r.Replacements[group]
	if !found || !replacement.isCurrent(in, group) {
		return Stop{}, false
	}

	// A rollback launches the old template on purpose. Its halt forbids more than this limit, and they end together.
	if in.Facts.Marks[group].IsHalted {
		return Stop{}, false
	}

	// Auto Scaling may have been launching from the old template while it was changed. If another instance has the new one,
	// replacing does help.
	launchesNewTemplate := len(listUpToDate(in, group)) > 0

	for _, old := range listReplaced(change) {
		replacingHelps := old.Outdated && launchesNewTemplate
		if !replacement.forbids(in, old) || replacingHelps {
			continue
		}

		retry := in.Confirmations.Request(
			confirm.Retry,
			"replace the nodes of "+group.String()+" once more",
			group.String(),
			confirm.TimeFact(replacement.Began),
		)
		reason := condition.Of(condition.ReplacementLimitReached,
			"group", group,
			"instance", old.ID,
			"why", old.Reason,
			"confirm", retry.ID,
		)
		reason = reason.WithSubject(group).WithSince(old.Launched)
		return Stop{Ref: group, Reason: reason, Retry: retry}, true
	}
	return Stop{}, false
}

// limitRollback returns why a halted group's rollback may replace no more instances: it would replace one that it has launched.
func limitRollback(in input.Cluster, group topology.AutoScalingGroup) condition.Condition {
	canary := in.Statuses[group.Ref()].BootCanary
	if canary.WrittenAt.IsZero() {
		return condition.Condition{}
	}

	launchedSince := slices.DeleteFunc(topology.ActiveInstances(group.Ref(), in.Instances), func(instance topology.Instance) bool {
		return instance.Launched.Before(canary.WrittenAt)
	})
	isRolledBack := func(instance topology.Instance) bool { return instance.Template == group.Template }
	if len(launchedSince) == 0 || slices.ContainsFunc(launchedSince, isRolledBack) {
		return condition.Condition{}
	}

	repeat := launchedSince[0]
	return condition.Of(condition.RollbackNotEffective,
		"group", group.Ref(),
		"name", group.Name,
		"instance", repeat.ID,
	).WithSince(repeat.Launched)
}

// RecordCanary records that a working node is taken out of a group that has no working new node. Save the record before the drain.
func (r *Record) RecordCanary(in input.Cluster, group topology.Ref, instance string) {
	replacement := r.Replacements[group]
	replacement.Change = identifyChange(in, group)
	replacement.Canary = instance
	setEntry(&r.Replacements, group, replacement)
}

// IsCanaryLost reports whether a group has lost a working node, and no new node has worked since.
func (r Record) IsCanaryLost(in input.Cluster, group topology.Ref) bool {
	canary := r.Replacements[group].Canary
	stillRuns := slices.ContainsFunc(in.Instances, func(instance topology.Instance) bool {
		return instance.ID == canary && !instance.IsGone()
	})
	return canary != "" && !stillRuns
}

// SyncLimitTags returns the writes that bring [topology.TagLimits] of each group up to date with the record. It returns none in a
// pause, when the operator may be working with kops.
func (r Record) SyncLimitTags(in input.Cluster) (writes []action.Action) {
	if in.Paused.Is(condition.Paused) || !in.HasUsablePlan() || in.Mode == input.ModeTeardown {
		return nil
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		ref := group.Ref()
		if in.Plan.Change(ref).Effect == diff.Delete {
			continue
		}

		want := r.markLimits(in, ref)
		have, isTagged := in.Facts.Marks[ref].Other[topology.TagLimits]
		switch {
		case want.IsSet() && want.String() != have:
			writes = append(writes, action.Mark{Group: group.Name, Key: topology.TagLimits, Value: want})
		case !want.IsSet() && isTagged:
			writes = append(writes, action.Unmark{Group: group.Name, Keys: []string{topology.TagLimits}})
		}
	}
	return writes
}

// markLimits returns the value of a group's tag. It is zero for a group at rest, because kops would show the tag as a change.
func (r Record) markLimits(in input.Cluster, group topology.Ref) groupstatus.Round {
	if !in.Statuses[group].LostAt.IsZero() {
		return in.MarksOf(group).Round // it is all that is left of the attempt
	}

	replacement := r.Replacements[group]
	if !replacement.Ended.IsZero() && !in.Limits.Stopped[group].IsSet() {
		return groupstatus.Round{}
	}
	return groupstatus.Round{At: replacement.Began}
}
