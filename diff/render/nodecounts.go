package render

import (
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// countNodes counts, by role, the nodes that the plan replaces and those that it removes without a replacement.
func (p Plan) countNodes() (replaced, removed map[topology.Role]int) {
	replaced = map[topology.Role]int{}
	removed = map[topology.Role]int{}
	for _, line := range p.Lines {
		group, drains := line.Change.DrainedGroup()
		if !drains {
			continue
		}

		drained, surplus := countDrained(line.Change)
		replaced[group.InstanceRole()] += drained - surplus
		removed[group.InstanceRole()] += surplus
	}

	if n := p.countMemberNodes(); n > 0 {
		replaced[topology.ControlPlane] += n
	}
	return replaced, removed
}

// countDrained counts the nodes that a change drains, and those among them that get no replacement.
func countDrained(change diff.Change) (drained, surplus int) {
	for _, old := range change.Old {
		if !old.IsInWarmPool() {
			drained++
		}
	}
	if change.Effect == diff.Delete {
		return drained, drained
	}

	for _, field := range change.Fields {
		if field.Path == diff.SurplusField {
			return drained, len(strings.Split(field.Have, ", ")) // the field lists the instance IDs
		}
	}
	return drained, 0
}

// formatNodeCounts returns phrases such as "3 workers", in the order in which the roles are rolled.
func formatNodeCounts(counts map[topology.Role]int) []string {
	roles := []struct {
		role topology.Role
		name string
	}{
		{topology.Bastion, "bastion"},
		{topology.ControlPlane, "control-plane node"},
		{topology.APIServer, "API server node"},
		{topology.Worker, "worker"},
	}

	var parts []string
	for _, role := range roles {
		n := counts[role.role]
		if n > 1 && role.role == topology.ControlPlane {
			parts = append(parts, printable.Count(n, role.name)+" (one zone at a time)")
		} else if n > 0 {
			parts = append(parts, printable.Count(n, role.name))
		}
	}
	return parts
}
