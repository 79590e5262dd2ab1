package desired

import (
	"strconv"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// cpuTarget is the annotation that scales a group to keep its average CPU usage near a percentage.
const cpuTarget = "scaling-cpu-target"

func hasCPUTarget(group kopsspec.InstanceGroup) bool {
	_, isSet := group.Metadata.Annotations[annotationPrefix+cpuTarget]
	return isSet
}

// scalingPolicies returns a target tracking policy for each group with quorate.dev/scaling-cpu-target.
func (m manifest) scalingPolicies() []topology.Resource {
	var policies []topology.Resource
	for _, group := range m.groups {
		if !hasCPUTarget(group) {
			continue
		}

		target, _ := parseCPUTarget(group.Metadata.Annotations[annotationPrefix+cpuTarget]) // annotationRule rejects an invalid one
		policies = append(policies, topology.ScalingPolicy{
			Name:      topology.CPUPolicyName,
			Group:     m.groupRef(group),
			Type:      topology.TargetTracking,
			Metric:    topology.AverageCPU,
			Target:    target,
			ScaleIn:   true,
			Enabled:   true,
			Ownership: topology.Owned,
		})
	}
	return policies
}

// withScalingTag adds a tag to a group that has a CPU target. When Quorate reads a cluster from AWS, it lists scaling policies
// only for groups with this tag.
func withScalingTag(g kopsspec.InstanceGroup, tags topology.Tags) topology.Tags {
	if !hasCPUTarget(g) {
		return tags
	}
	return tags.With(topology.Tags{topology.TagScaling: "true"})
}

// parseCPUTarget parses a percentage, and reports whether it is above 0 and at most 100.
func parseCPUTarget(value string) (float64, bool) {
	target, err := strconv.ParseFloat(value, 64)
	if err != nil {
		return 0, false
	}
	return target, target > 0 && target <= 100
}

func validateCPUTarget(_ manifest, value string) string {
	if _, ok := parseCPUTarget(value); ok {
		return ""
	}
	return strconv.Quote(value) + ` is not a percentage of CPU; write a number above 0 and up to 100, such as "60"`
}
