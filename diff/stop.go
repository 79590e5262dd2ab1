package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// stopField stands for the instances of a group that are terminated because the cluster stops.
const stopField = "stop"

// Stops reports whether the change takes a group to zero because the cluster stops. Whatever else differs in the group is
// left to the plan that follows the stop.
func (c Change) Stops() bool { return c.Effect != Forbid && c.Has(stopField) }

// Stops reports whether any change does.
func (p Plan) Stops() bool { return slices.ContainsFunc(p.Changes, Change.Stops) }

// keepsRunning is true of a bastion that a stopped cluster keeps.
func keepsRunning(want topology.AutoScalingGroup) bool {
	return want.Role == topology.Bastion && want.Max > 0
}

// planStop marks the groups that have instances, or bounds that would launch some. The overridden ones are not ours to change.
func (p *Plan) planStop(want, have topology.Topology, instances []topology.Instance, overridden []topology.Ref) {
	for _, group := range topology.Of[topology.AutoScalingGroup](have) {
		ref := group.Ref()
		wanted, stays := topology.Find[topology.AutoScalingGroup](want, ref)
		var ids []string
		for _, m := range instances {
			if (m.Group == ref || m.Detached == ref) && !m.Warm() {
				ids = append(ids, m.ID)
			}
		}
		c := p.Change(ref)
		if keepsRunning(wanted) || !stays && c.Effect != Delete || c.Effect == Forbid || len(ids) == 0 && group.Min == 0 && group.Max <= wanted.Max {
			continue
		}
		if slices.Contains(overridden, ref) {
			p.Refuse(ref, condition.Of(condition.StopOverridden))
			continue
		}
		if c.Effect == None {
			c = Change{Ref: ref, Effect: InPlace, Want: wanted, Have: group}
		}
		c.Old = nil
		c.Reason = condition.Of(condition.ClusterStops)
		c.Fields = append(c.Fields, FieldChange{Path: stopField, Effect: InPlace, Have: strings.Join(ids, ", "), Want: "no instances"})
		p.Changes = append(slices.DeleteFunc(p.Changes, func(other Change) bool { return other.Ref == ref }), c)
	}
}
