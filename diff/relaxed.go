package diff

import (
	"cmp"

	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/topology"
)

// RecordRelaxedSettings records the groups whose rolling update settings are more permissive than those in approved, which are
// from the last commit that Quorate accepted. Such a change does nothing in AWS, but it has the same risk as rolling the group,
// because Quorate uses the new settings the next time that it replaces instances. Groups without approved settings are skipped:
// they are new, or were never recorded.
func (p *Plan) RecordRelaxedSettings(want topology.Topology, rolling, approved map[topology.Ref]topology.RollingUpdate) {
	record := func(group topology.InstanceGroup, maxSize int) {
		earlier, recorded := approved[group.Ref()]
		if recorded && rolling[group.Ref()].Relaxes(earlier, maxSize) {
			p.relaxedGroups = append(p.relaxedGroups, group)
			p.AddNote(group.Ref(), "its rolling update settings become less strict, or its ready-within changes, "+
				"which needs the same approvals as replacing its nodes")
		}
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		record(group, group.Max)
	}

	// A pool without a limit is taken to have 100 nodes, so that each higher percentage amounts to more nodes.
	const assumedPoolSize = 100
	addon := karpenter.ReadAddon(want)
	for _, ref := range topology.NodePoolsIn(rolling) {
		pool := addon.Pool(ref.Name)
		record(pool, cmp.Or(pool.Max, assumedPoolSize))
	}
}

// HasRelaxedSettings reports whether the plan makes any group's rolling update settings more permissive than the approved ones.
func (p Plan) HasRelaxedSettings() bool { return len(p.relaxedGroups) > 0 }
