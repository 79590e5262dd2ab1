package groupstatus

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/topology"
)

// publishedTags are the marks that forbid something, that a rollback needs, or that say what Quorate has borrowed.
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

	changed := ByGroup{}
	maps.Copy(changed, all)
	changed[group] = status
	if status.IsZero() {
		delete(changed, group)
	}
	return changed
}

// AtRest returns what is left to know of a cluster that has nothing to do: the groups that still have marks, as held ones do.
func (all ByGroup) AtRest(marks map[topology.Ref]topology.Tags) ByGroup {
	left := ByGroup{}
	for group, status := range all {
		if len(status.Tags) > 0 && len(marks[group]) > 0 {
			left[group] = Status{Tags: status.Tags}
		}
	}
	return left
}

// ListUnpublished returns the marks of the status that kops or an operator has deleted from a group with these tags.
func (s Status) ListUnpublished(tags topology.Tags) map[string]fmt.Stringer {
	saved := topology.ParseMarks(s.Tags)
	found := topology.ParseMarks(tags)

	missing := map[string]fmt.Stringer{}
	if saved.Halt.IsSet() && !found.Halt.IsSet() {
		missing[topology.TagHalted] = saved.Halt
	}
	if saved.RolledFrom.IsSet() && !found.RolledFrom.IsSet() {
		missing[topology.TagRolledFrom] = saved.RolledFrom
	}
	if saved.Terminated.IsSet() && !found.Terminated.IsSet() {
		missing[topology.TagTerminated] = saved.Terminated
	}
	if surge := topology.ParseSurge(s.Tags); surge.IsSet() && !topology.ParseSurge(tags).IsSet() {
		missing[topology.TagSurge] = surge
	}
	return missing
}

// wasRolledWithKops reports whether a group has lost the tag of its attempt, and its nodes show that it no longer needs the saved marks.
func wasRolledWithKops(saved topology.Marks, seen Observation, want Revision) bool {
	isWiped := saved.RolledFrom.IsSet() && !topology.ParseMarks(seen.Tags).RolledFrom.IsSet()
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

	// A Ready node says nothing about a workload.
	if saved.Halt.IsSet() && !saved.Halt.KeepsNodes {
		return proofs > 0
	}
	return proofs > 0 && proofs == len(seen.Members)
}
