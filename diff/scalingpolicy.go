package diff

import (
	"slices"

	"github.com/quorate/quorate/topology"
)

var scalingPolicyFields = []field{
	// AWS does not turn a policy of one type into one of another.
	on(Replace, "type"),
	on(InPlace, "metric", "target", "scaleIn", "enabled"),
}

// hasScaling reports whether a group has a policy or a scheduled action of ours. Its mark,
// [topology.TagScaling], must outlive the last of them, or a reconcile that is cut off between
// the two would leave something that cannot be found again.
func hasScaling(group topology.Ref, have topology.Topology) bool {
	return slices.ContainsFunc(topology.Of[topology.ScalingPolicy](have), func(p topology.ScalingPolicy) bool { return p.Group == group }) ||
		slices.ContainsFunc(topology.Of[topology.ScheduledAction](have), func(a topology.ScheduledAction) bool { return a.Group == group })
}
