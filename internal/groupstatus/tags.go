package groupstatus

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// publishedTags are the marks that forbid something, that a rollback needs, or that have the sizes from before a surge.
var publishedTags = []string{topology.TagHalted, topology.TagRolledFrom, topology.TagTerminated, topology.TagSurge}

// selectPublished returns a copy of tags with only the [publishedTags] that have a value.
func selectPublished(tags topology.Tags) topology.Tags {
	selected := maps.Clone(tags)
	maps.DeleteFunc(selected, func(key, value string) bool { return !slices.Contains(publishedTags, key) || value == "" })
	return selected
}

// ByGroup has the status of each group that is not at rest.
type ByGroup map[topology.Ref]Status

// WithTag returns a copy in which a group has a mark, or lacks it if value is empty. Save that before a tag is deleted, or the tag is
// published again.
func (all ByGroup) WithTag(group topology.Ref, key, value string) ByGroup {
	status := all[group]
	status.Tags = selectPublished(status.Tags.With(topology.Tags{key: value}))
	return all.with(group, status)
}

// AtRest returns what is left to know of a cluster that has nothing to do: the groups that still have marks, as held ones do.
func (all ByGroup) AtRest(marks map[topology.Ref]Marks) ByGroup {
	left := ByGroup{}
	for group, status := range all {
		if len(status.Tags) > 0 && marks[group].IsSet() {
			left[group] = Status{Tags: status.Tags}
		}
	}
	return left
}

// WithoutGroup returns what outlasts the deletion of the group: its halt, with the rollback point. The group that takes its place has
// no surge, and Auto Scaling has accepted none of its versions.
func (s Status) WithoutGroup() Status {
	saved := ParseMarks(s.Tags)
	if !saved.IsHalted {
		return Status{}
	}

	tags := topology.Tags{topology.TagHalted: s.Tags[topology.TagHalted]}
	if from := saved.RolledFrom; from.IsSet() {
		from.Accepted = ""
		tags[topology.TagRolledFrom] = from.String()
	}
	return Status{Tags: tags}
}

// SavedMarks returns the marks of the status. They are all that is left of a group that was deleted in AWS.
func (s Status) SavedMarks() Marks { return ParseMarks(s.Tags) }

// RestoreHalt returns the marks that were found on a group, with the halt of the status if kops or an operator has deleted it. The
// tag comes first, because a halt is written there even while the state store is down.
func (s Status) RestoreHalt(found Marks) Marks {
	if found.IsHalted {
		return found
	}
	return found.WithHalt(ParseMarks(s.Tags).Halt)
}

// ListUnpublished returns the marks of the status that a group with those that were found has lost.
func (s Status) ListUnpublished(found Marks) map[string]fmt.Stringer {
	saved := ParseMarks(s.Tags)

	missing := map[string]fmt.Stringer{}
	if saved.IsHalted && !found.IsHalted {
		missing[topology.TagHalted] = saved.Halt
	}
	if saved.RolledFrom.IsSet() && !found.RolledFrom.IsSet() {
		missing[topology.TagRolledFrom] = saved.RolledFrom
	}
	if saved.Terminated.IsSet() && !found.Terminated.IsSet() {
		missing[topology.TagTerminated] = saved.Terminated
	}
	if saved.Surge.IsSet() && found.Surge != saved.Surge {
		missing[topology.TagSurge] = saved.Surge
	}

	// An operator may have meant something by the edit that damaged a tag, so it stays until they delete it.
	maps.DeleteFunc(missing, func(key string, _ fmt.Stringer) bool { return found.Damaged[key] != nil })
	return missing
}

// findLatestSurge returns the value of [topology.TagSurge]. Without the copy in the status, a group would keep its surge for good
// after kops has deleted that tag.
//
// The tag is written first, so it counts, unless only the copy explains the desired capacity. An older tag has then been put back, with
// which the rest of the surge would pass for the group's size.
func findLatestSurge(previous Status, seen Observation) string {
	saved, found := previous.SavedMarks().Surge, seen.Marks.Surge
	if found.Size == saved.Size && found.Count < saved.Count && saved.Size+saved.Count == seen.Desired {
		return previous.Tags[topology.TagSurge]
	}
	return cmp.Or(seen.Marks.Other[topology.TagSurge], previous.Tags[topology.TagSurge])
}

// wasRolledWithKops reports whether a group has lost the tag of its attempt, and its nodes show that it no longer needs the saved marks.
func wasRolledWithKops(saved Marks, seen Observation, want Revision) bool {
	isWiped := saved.RolledFrom.IsSet() && !seen.Marks.RolledFrom.IsSet() && len(seen.Marks.Damaged) == 0
	if !isWiped || want == (Revision{}) {
		return false
	}

	// A node that the rollout has halted for may be Ready all the same, so only a later one proves the template.
	proofs := 0
	for _, member := range seen.Members {
		if member.Template == want.Template && member.Readiness >= Ready && !member.Launched.Before(saved.Halt.At) {
			proofs++
		}
	}

	// All nodes must be new. Say a group of 5 has halted because a workload crashes on its new nodes. An operator runs kops update
	// cluster, which deletes the tags and writes the failed template again, and an autoscaler adds a node that becomes Ready. If that
	// ended the halt, the rollout would drain the old nodes, on which the workload still runs.
	return proofs > 0 && proofs == len(seen.Members)
}
