package backstop

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// A Replacement records what one change has taken from a group.
type Replacement struct {
	// Change is a hash of what the new nodes are to have; see [identifyChange].
	Change string `json:"change"`
	// Began is when the rollout first acted on the group.
	Began time.Time `json:"began,omitzero"`
	// Originals has the IDs of the instances that the group had then, and Reasons says why they were to be replaced.
	Originals []string `json:"originals,omitempty"`
	Reasons   []string `json:"reasons,omitempty"`
	// Switched is set once the group was seen to launch the change's template.
	Switched bool `json:"switched,omitempty"`
	// Canary is the ID of the working node that was taken out while the group had no working new node.
	Canary string `json:"canary,omitempty"`
}

// identifyChange returns a hash of everything in the manifests that can ask for a new node to be replaced again, for a reason with
// the same wording. Other reasons, such as quorate.dev/roll-at, have their time in their text.
func identifyChange(in input.Cluster, ref topology.Ref) string {
	want := in.Proposed.Want
	group, _ := topology.Find[topology.AutoScalingGroup](want, ref)

	var volumeSizes []int
	if group.Role == topology.ControlPlane {
		for _, volume := range topology.EtcdVolumes(want) {
			volumeSizes = append(volumeSizes, volume.SizeGiB)
		}
	}
	return hashValues(group.Template, group.Zones, volumeSizes, diff.AddonHashes(want))
}

// observeReplacements forgets the changes that are over, and the canaries that have a working successor.
func (r *Record) observeReplacements(in Input) {
	for group, replacement := range r.Replacements {
		if !replacement.isCurrent(in.Cluster, group) || in.EndedHalts[group].IsSet() {
			delete(r.Replacements, group)
			continue
		}

		replacement.Switched = !in.Proposed.Plan.Change(group).Has("template")
		if slices.ContainsFunc(listUpToDate(in.Cluster, group), in.isReady) {
			replacement.Canary = ""
		}
		r.Replacements[group] = replacement
	}
}

// isCurrent reports whether the record still describes the group's change. That ends with another commit for the group, and once
// the group has left the template again, as in a rollback.
func (r Replacement) isCurrent(in input.Cluster, group topology.Ref) bool {
	hasLeftTemplate := r.Switched && in.Proposed.Plan.Change(group).Has("template")
	return !hasLeftTemplate && r.Change == identifyChange(in, group)
}

// beginReplacement records the instances that a group has when its rollout first acts. Any later instance should be up to date.
func (r *Record) beginReplacement(in input.Cluster, group topology.Ref) {
	change := in.Plan.Change(group)
	replacement := r.Replacements[group]

	launchesOldTemplate := change.Has("template") && r.Writes[group].Counts["template"] == 0
	if launchesOldTemplate || !in.Mode.AppliesPlan() {
		return
	}

	hasNewReason := false
	for _, old := range listReplaced(change) {
		if !slices.Contains(replacement.Reasons, old.Reason) {
			replacement.Reasons = append(replacement.Reasons, old.Reason)
			hasNewReason = true
		}
	}
	if !hasNewReason {
		return
	}

	replacement.Change = identifyChange(in, group)
	replacement.Began = in.At
	replacement.Originals = nil
	for _, instance := range in.Instances {
		if cmp.Or(instance.Group, instance.Pool) == group {
			replacement.Originals = append(replacement.Originals, instance.ID)
		}
	}
	setEntry(&r.Replacements, group, replacement)
}

// listReplaced returns the old instances for which the group would launch another.
func listReplaced(change diff.Change) []diff.OldInstance {
	return slices.DeleteFunc(slices.Clone(change.Old), func(old diff.OldInstance) bool {
		return old.Surplus || !old.Detached.IsZero()
	})
}

// findRepeatedReplacement returns a stop if the plan would replace a replacement, for the reason that it was launched for.
func (r Record) findRepeatedReplacement(in input.Cluster, change diff.Change) (Stop, bool) {
	group := change.Ref
	replacement, found := r.Replacements[group]
	if !found || !replacement.isCurrent(in, group) {
		return Stop{}, false
	}

	// Auto Scaling may have been launching from the old template while it was changed. If another instance has the new one,
	// replacing does help.
	launchesNewTemplate := len(listUpToDate(in, group)) > 0

	for _, old := range listReplaced(change) {
		isRepeat := slices.Contains(replacement.Reasons, old.Reason) && !slices.Contains(replacement.Originals, old.ID)
		replacingHelps := old.Outdated && launchesNewTemplate
		if !isRepeat || replacingHelps {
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
func (r Record) limitRollback(in input.Cluster, group topology.AutoScalingGroup) condition.Condition {
	trial, found := r.Trials[group.Ref()]
	if !found {
		return condition.Condition{}
	}

	launchedSince := slices.DeleteFunc(topology.ActiveInstances(group.Ref(), in.Instances), func(instance topology.Instance) bool {
		return instance.Launched.Before(trial.WrittenAt)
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

// SpendCanary records that a working node is taken out of a group that has no working new node. Save the record before the drain.
func (r *Record) SpendCanary(in input.Cluster, group topology.Ref, instance string) {
	replacement := r.Replacements[group]
	replacement.Change = identifyChange(in, group)
	replacement.Canary = instance
	setEntry(&r.Replacements, group, replacement)
}

// isCanarySpent reports whether a group has lost a working node, and no new node has worked since.
func (r Record) isCanarySpent(in input.Cluster, group topology.Ref) bool {
	canary := r.Replacements[group].Canary
	stillRuns := slices.ContainsFunc(in.Instances, func(instance topology.Instance) bool {
		return instance.ID == canary && !instance.IsGone()
	})
	return canary != "" && !stillRuns
}
