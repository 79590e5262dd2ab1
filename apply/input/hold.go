package input

import (
	"cmp"

	"github.com/quorate/quorate/internal/topology"
)

// isKeptInRollback reports whether a rollback must leave an instance alone. It undoes only what came after the last good template,
// and in a group with drainAndTerminate: false only the template that has failed.
func (in Cluster) isKeptInRollback(instance topology.Instance) bool {
	group := instance.Owner()
	halt := in.MarksOf(group).Halt
	failedContent := cmp.Or(in.ContentOf(group, halt.Version), halt.Digest)
	if instance.Template == failedContent {
		return false
	}

	hasGoodContent := instance.Template == in.ContentOf(group, halt.LastGoodVersion)
	awaitsEarlierRollout := topology.IsNewerTemplateVersion(halt.LastGoodVersion, instance.TemplateVersion) && !hasGoodContent
	return in.Rolling[group].Held || awaitsEarlierRollout
}

func (in Cluster) listKeptInRollback(group topology.Ref) (ids []string) {
	for _, instance := range in.InstancesOf(group) {
		if in.isKeptInRollback(instance) {
			ids = append(ids, instance.ID)
		}
	}
	return ids
}

// HasUnfinishedRollout reports whether a group is rolling or halted, and not held. A held group keeps the mark of its rollout until
// it has a new node, which may take weeks.
func (in Cluster) HasUnfinishedRollout(group topology.Ref) bool {
	return in.MarksOf(group).RolledFrom.IsSet() && len(in.Plan.Held[group]) == 0
}
