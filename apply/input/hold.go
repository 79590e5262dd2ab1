package input

import (
	"cmp"

	"github.com/quorate/quorate/topology"
)

// IsHeldInRollback reports whether a rollback must leave an instance alone. In a group with drainAndTerminate: false, it replaces
// only the instances of the template that has failed.
func (in Cluster) IsHeldInRollback(m topology.Instance) bool {
	group := cmp.Or(m.Group, m.Detached)
	return in.Rolling[group].Held && m.Template != in.MarksOf(group).Halt.Digest
}

func (in Cluster) listHeldInRollback(group topology.Ref) (ids []string) {
	for _, m := range in.InstancesOf(group) {
		if in.IsHeldInRollback(m) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// IsRolling reports whether a group's rollout has begun, and will end without another commit. A held group keeps the mark of its
// rollout until it has a new node, which may take weeks.
func (in Cluster) IsRolling(group topology.Ref) bool {
	return in.MarksOf(group).RolledFrom.IsSet() && len(in.Plan.Held[group]) == 0
}
