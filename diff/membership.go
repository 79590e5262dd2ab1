package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// etcd membership is managed by etcd-manager, which runs on the control-plane nodes of a kops cluster. It reads the member
// count from the state store (see storeFileFields), and adds new members as their instances start.

// classifyMemberList allows adding etcd members. It forbids removing or renaming one.
func classifyMemberList(want, have []string) (Effect, condition.Condition) {
	removed := subtract(have, want)
	if len(removed) == 0 {
		return InPlace, condition.Condition{}
	}

	if len(want) < len(have) {
		return Forbid, condition.Of(condition.EtcdScaleDown)
	}
	return Forbid, condition.Of(condition.EtcdMemberRenamed, "member", removed[0])
}

// refuseRename forbids creating an etcd volume that only renames the member of an existing control-plane node. The name is
// recorded on the volume and identifies the member in etcd, so the instance would wait for a volume that does not exist.
func (c *Change) refuseRename(want, have topology.Topology) {
	volume, ok := c.Want.(topology.Volume)
	if !ok || c.Effect != Create {
		return
	}

	groups := controlPlaneGroupsInZone(volume.Zone, want)
	if len(groups) == 0 || !slices.Equal(groups, controlPlaneGroupsInZone(volume.Zone, have)) {
		return
	}

	oldName := ""
	for _, existing := range topology.Of[topology.Volume](have) {
		if existing.EtcdCluster != volume.EtcdCluster {
			continue
		}
		if slices.Contains(existing.Members, volume.Member) {
			return // an existing member whose volume was lost
		}
		if _, wanted := want.Get(existing.Ref()); !wanted && existing.Zone == volume.Zone {
			oldName = existing.Member
		}
	}

	if oldName != "" {
		c.forbid(condition.Of(condition.EtcdMemberRenamed, "member", oldName))
	}
}

// controlPlaneGroupsInZone returns the control-plane groups that run in the zone, sorted.
func controlPlaneGroupsInZone(zone string, t topology.Topology) []topology.Ref {
	var refs []topology.Ref
	for _, g := range topology.ControlPlaneGroups(t) {
		if slices.Contains(g.Zones, zone) {
			refs = append(refs, g.Ref())
		}
	}
	return topology.SortRefs(refs)
}

// GrowsEtcdFromOneMember reports whether the change adds members to an etcd cluster that has only one, in the tag of its volume
// or in the count that etcd-manager reads.
func (c Change) GrowsEtcdFromOneMember() bool {
	if have, exists := c.Have.(topology.Volume); exists {
		want, _ := c.Want.(topology.Volume)
		return len(have.Members) == 1 && len(want.Members) > 1
	}

	return slices.ContainsFunc(c.Fields, func(f FieldChange) bool {
		want, have, areNumbers := f.intValues()
		growsFromOne := areNumbers && have == 1 && want > 1
		return f.Setting == "memberCount" && growsFromOne
	})
}
