package diff

import (
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

var scheduledActionFields = []field{
	on(InPlace, "recurrence"),
	judged("timeZone", unsetting("")),
	on(InPlace, "min", "max"),
	judged("desired", unsetting(topology.KeepDesired)),
	judged("end", unsetting("")),
}

// unsetting replaces an action that would lose a value: what a call does not say, AWS
// leaves as it is.
func unsetting[V comparable](none V) judge[V] {
	return func(want, _ V) (Effect, condition.Condition) {
		if want == none {
			return Replace, condition.Condition{}
		}
		return InPlace, condition.Condition{}
	}
}

// A group is governed by a schedule while its bounds are those that one of its scheduled
// actions sets. They differ from the manifest's then, and rightly so: the manifest's own
// bounds are what the group starts with, and what it returns to when no schedule is
// wanted any more.
//
// The rule is strict. Both bounds must be those of one and the same action, and the
// action must be of ours and still wanted, with the numbers that AWS or the manifest has
// for it: a commit that changes tomorrow's numbers moves nothing today. Anything else,
// be it one bound of one action and one of another, or bounds of an action that no manifest
// wants any more, is drift.
func setBySchedule(group topology.AutoScalingGroup, want, have topology.Topology) bool {
	return slices.ContainsFunc(topology.Of[topology.ScheduledAction](want), func(wanted topology.ScheduledAction) bool {
		found, there := topology.Find[topology.ScheduledAction](have, wanted.Ref())
		return wanted.Group == group.Ref() && (holds(wanted, group) || there && holds(found, group))
	})
}

func holds(a topology.ScheduledAction, group topology.AutoScalingGroup) bool {
	return a.Min == group.Min && a.Max == group.Max
}
