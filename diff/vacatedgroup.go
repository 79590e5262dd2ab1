package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// allowVacatedGroup lifts the ban on moving a control-plane group to another zone, or on deleting it, if its etcd members are
// leaving it or have already left.
func (p Policy) allowVacatedGroup(plan *Plan, change *Change, have topology.Topology, instances []topology.Instance) {
	group, _ := change.Have.(topology.AutoScalingGroup)
	if change.Effect != Forbid || group.Role != topology.ControlPlane || p.Stopped {
		return
	}

	volumes := topology.EtcdVolumes(have)
	membersAreLeaving := p.Restoring || plan.ReplacesMembersOf(change.Ref)
	if !membersAreLeaving && !isVacated(group, volumes) {
		return
	}

	switch change.Reason.MessageID {
	case condition.ControlPlaneMoves:
		hasOtherForbiddenField := slices.ContainsFunc(change.Fields, func(f FieldChange) bool {
			return f.Effect == Forbid && f.Path != "subnets"
		})
		if !hasOtherForbiddenField && !hasInstanceInWantedZone(change.Want, instances) {
			change.allowAs(InPlace)
		}
	case condition.EtcdScaleDown:
		if p.keepsEtcdMembership(*plan, volumes) {
			change.Effect = Delete
			change.Reason = condition.Of(condition.NoLongerWanted)
		}
	}
}

// isVacated reports whether the etcd members have left a control-plane group: it is scaled down, or no volume is in its zones.
func isVacated(group topology.AutoScalingGroup, volumes []topology.Volume) bool {
	if group.Min == 0 && group.Max > 0 {
		return true
	}
	return !slices.ContainsFunc(volumes, func(v topology.Volume) bool { return slices.Contains(group.Zones, v.Zone) })
}

// keepsEtcdMembership reports whether the members on the volumes keep their names, and each still has a control-plane group.
func (p Policy) keepsEtcdMembership(plan Plan, volumes []topology.Volume) bool {
	renamesMember := func(c Change) bool { return c.Effect == Forbid && c.Has("members") }
	if slices.ContainsFunc(plan.Changes, renamesMember) {
		return false
	}
	return len(volumes) == 0 || len(topology.ControlPlaneGroups(p.want)) >= len(volumes[0].Members)
}

// hasInstanceInWantedZone reports whether an instance of the group already runs in one of its desired zones. If so, the node
// has not moved, and only the group was edited in AWS.
func hasInstanceInWantedZone(want topology.Resource, instances []topology.Instance) bool {
	group, _ := want.(topology.AutoScalingGroup)
	return slices.ContainsFunc(topology.ActiveInstances(group.Ref(), instances), func(instance topology.Instance) bool {
		return slices.Contains(group.Zones, instance.Zone)
	})
}
