package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

var scalingPolicyFields = []fieldComparator{
	// AWS cannot change the type of an existing policy.
	compareFields(Replace, "type"),
	compareFields(InPlace, "metric", "target", "scaleIn", "enabled"),
}

// hasScalingPolicy reports whether a group still has a scaling policy that Quorate owns. Quorate lists policies only for a group
// with the tag [topology.TagScaling], so that tag must stay until the policy is deleted. Otherwise an interrupted reconcile would
// leave behind a policy that Quorate can no longer discover.
func hasScalingPolicy(group topology.Ref, have topology.Topology) bool {
	policies := topology.Of[topology.ScalingPolicy](have)
	return slices.ContainsFunc(policies, func(p topology.ScalingPolicy) bool { return p.Group == group })
}
