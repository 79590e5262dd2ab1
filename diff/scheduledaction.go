package diff

import (
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

var scheduledActionFields = []fieldComparator{
	compareFields(InPlace, "recurrence"),
	classifyField("timeZone", replaceWhenUnset("")),
	compareFields(InPlace, "min", "max"),
	classifyField("desired", replaceWhenUnset(topology.KeepDesired)),
	classifyField("end", replaceWhenUnset("")),
}

// replaceWhenUnset returns a classifier that replaces the scheduled action if the field is cleared, that is, set to unset. An
// update cannot clear a field, because AWS keeps the values that the request omits.
func replaceWhenUnset[V comparable](unset V) changeClassifier[V] {
	return func(want, _ V) (Effect, condition.Condition) {
		if want == unset {
			return Replace, condition.Condition{}
		}
		return InPlace, condition.Condition{}
	}
}

// hasScheduledBounds reports whether a group's min and max were set by one of its scheduled actions. They are then expected to
// differ from the manifest, whose bounds apply only when the group is created and after the schedule is removed.
//
// Both bounds must match the same action, and that action must be owned by Quorate and still desired. Either its actual or its
// desired values may match, so that a commit that changes tomorrow's sizes does not resize the group today. Anything else is
// drift.
func hasScheduledBounds(group topology.AutoScalingGroup, want, have topology.Topology) bool {
	return slices.ContainsFunc(topology.Of[topology.ScheduledAction](want), func(wanted topology.ScheduledAction) bool {
		if wanted.Group != group.Ref() {
			return false
		}
		actual, exists := topology.Find[topology.ScheduledAction](have, wanted.Ref())
		return matchesBounds(wanted, group) || exists && matchesBounds(actual, group)
	})
}

func matchesBounds(a topology.ScheduledAction, group topology.AutoScalingGroup) bool {
	return a.Min == group.Min && a.Max == group.Max
}
