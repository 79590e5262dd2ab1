package diff

import (
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// Who is a member of etcd is decided by etcd-manager, which runs on the control-plane nodes of a kops cluster. It is told how
// many there shall be (see storeFileFields), and takes new ones in as their instances come.

// fewer refuses to take members off the list, or to call them otherwise.
func fewer(want, have []string) (Effect, condition.Condition) {
	for _, member := range have {
		switch {
		case slices.Contains(want, member):
		case len(want) < len(have):
			return Forbid, condition.Of(condition.EtcdMembersLeave)
		default:
			return Forbid, condition.Of(condition.EtcdMemberRenamed, "member", member)
		}
	}
	return InPlace, condition.Condition{}
}

// refuseRename refuses another name for the member of a control-plane node that stays: it is on the volume, etcd knows the
// member by it, and the instance would wait for a volume that does not exist.
func (c *Change) refuseRename(want, have topology.Topology) {
	volume, ok := c.Want.(topology.Volume)
	if !ok || c.Effect != Create || !slices.Equal(controlPlaneIn(volume.Zone, want), controlPlaneIn(volume.Zone, have)) || len(controlPlaneIn(volume.Zone, want)) == 0 {
		return
	}
	was := ""
	for _, h := range topology.Of[topology.Volume](have) {
		if h.EtcdCluster != volume.EtcdCluster {
			continue
		}
		if slices.Contains(h.Members, volume.Member) {
			return // it has been a member, and its volume was lost
		}
		if _, wanted := want.Get(h.Ref()); !wanted && h.Zone == volume.Zone {
			was = h.Member
		}
	}
	if was != "" {
		c.Effect = Forbid
		c.Reason = condition.Of(condition.EtcdMemberRenamed, "member", was)
	}
}

// controlPlaneIn are the control-plane groups of a zone.
func controlPlaneIn(zone string, in topology.Topology) []topology.Ref {
	var refs []topology.Ref
	for _, g := range topology.ControlPlaneGroups(in) {
		if slices.Contains(g.Zones, zone) {
			refs = append(refs, g.Ref())
		}
	}
	return topology.SortRefs(refs)
}
