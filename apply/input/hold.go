package input

import (
	"cmp"

	"github.com/quorate/quorate/topology"
)

// IsKeptInRollback reports whether a rollback must leave an instance alone. It undoes only what came after the last good template,
// and in a group with drainAndTerminate: false only the template that has failed.
func (in Cluster) IsKeptInRollback(m topology.Instance) bool {
	group := m.Owner()
	halt := in.MarksOf(group).Halt
	if m.Template == cmp.Or(in.ContentOf(group, halt.Version), halt.Digest) {
		return false
	}

	hasGoodContent := m.Template == in.ContentOf(group, halt.LastGoodVersion)
	awaitsEarlierRollout := topology.IsNewerTemplateVersion(halt.LastGoodVersion, m.TemplateVersion) && !hasGoodContent
	return in.Rolling[group].Held || awaitsEarlierRollout
}

func (in Cluster) listKeptInRollback(group topology.Ref) (ids []string) {
	for _, m := range in.InstancesOf(group) {
		if in.IsKeptInRollback(m) {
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
