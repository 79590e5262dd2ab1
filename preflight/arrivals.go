package preflight

import (
	"github.com/quorate/quorate/topology"
)

// arrival is instances that a change brings.
type arrival struct {
	group    topology.AutoScalingGroup
	template topology.LaunchTemplate
	count    int
}

// arrivals are the instances that come without any others going: those of new groups, and those that a
// raised minimum asks for.
func arrivals(in Input) []arrival {
	var list []arrival
	for _, c := range changesOf[topology.AutoScalingGroup](in) {
		if c.removes() || c.want.Min <= c.have.Min {
			continue
		}
		template, _ := topology.Find[topology.LaunchTemplate](in.Want, c.want.LaunchTemplate)
		list = append(list, arrival{c.want, template, c.want.Min - c.have.Min})
	}
	return list
}

// typesOf are the instance types that AWS may choose among for a group; empty if it chooses by
// requirements.
func typesOf(g topology.AutoScalingGroup, t topology.LaunchTemplate) []string {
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
