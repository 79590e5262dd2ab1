package preflight

import (
	"github.com/quorate/quorate/topology"
)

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
	for _, c := range changesOf[topology.AutoScalingGroup](in) {
		// An autoscaler may have launched the instances already.
		present := max(c.have.Min, len(topology.ActiveInstances(c.want.Ref(), in.Have.Instances)))
		if c.isDelete() || c.want.Min <= present {
			continue
		}

		template, _ := topology.Find[topology.LaunchTemplate](in.Want, c.want.LaunchTemplate)
		list = append(list, scaleUp{c.want, template, c.want.Min - present})
	}
	return list
}

// instanceTypesOf returns the instance types that AWS may launch for a group. The result is empty if the group selects types by
// instance requirements.
func instanceTypesOf(g topology.AutoScalingGroup, t topology.LaunchTemplate) []string {
	if len(g.Mixed.Overrides) == 0 {
		return []string{t.InstanceType}
	}

	var names []string
	for _, o := range g.Mixed.Overrides {
		if o.InstanceType != "" {
			names = append(names, o.InstanceType)
		}
	}
	return names
}
