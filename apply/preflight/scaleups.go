package preflight

import "github.com/quorate/quorate/internal/topology"

// A scaleUp is a number of instances that the plan adds to a group.
type scaleUp struct {
	group    topology.AutoScalingGroup
	template topology.LaunchTemplate
	count    int
}

// findScaleUps returns the instances that the plan adds, as opposed to replaces: those of new groups, and those required by a
// higher minimum size.
func findScaleUps(in Input) []scaleUp {
	var list []scaleUp
	for _, change := range changesOf[topology.AutoScalingGroup](in) {
		// An autoscaler may have launched the instances already.
		present := max(change.have.Min, len(topology.ActiveInstances(change.want.Ref(), in.Have.Instances)))
		if change.isDelete() || change.want.Min <= present {
			continue
		}

		template, _ := topology.Find[topology.LaunchTemplate](in.Want, change.want.LaunchTemplate)
		list = append(list, scaleUp{group: change.want, template: template, count: change.want.Min - present})
	}
	return list
}

// instanceTypesOf returns the instance types that AWS may launch for a group. The result is empty if the group selects types by
// instance requirements.
func instanceTypesOf(group topology.AutoScalingGroup, template topology.LaunchTemplate) []string {
	if len(group.Mixed.Overrides) == 0 {
		return []string{template.InstanceType}
	}

	var names []string
	for _, override := range group.Mixed.Overrides {
		if override.InstanceType != "" {
			names = append(names, override.InstanceType)
		}
	}
	return names
}
