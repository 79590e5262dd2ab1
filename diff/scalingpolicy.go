package diff

import (
	"slices"

	"github.com/quorate/quorate/topology"
)

var scalingPolicyFields = []fieldComparator{
	// AWS cannot change the type of an existing policy.
	compareFields(Replace, "type"),
	compareFields(InPlace, "metric", "target", "scaleIn", "enabled"),
}

// hasScaling reports whether a group still has a scaling policy or scheduled action that Quorate owns. Quorate lists these only
// for a group with the tag [topology.TagScaling], so that tag must stay until the last of them is deleted. Otherwise an
// interrupted reconcile would leave behind a policy or action that Quorate can no longer discover.
func hasScaling(group topology.Ref, have topology.Topology) bool {
	return slices.ContainsFunc(topology.Of[topology.ScalingPolicy](have), func(p topology.ScalingPolicy) bool { return p.Group == group }) ||
		slices.ContainsFunc(topology.Of[topology.ScheduledAction](have), func(a topology.ScheduledAction) bool { return a.Group == group })
}
