package diff

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// azRebalance is the Auto Scaling process that terminates instances in zones that have too many, and launches others elsewhere.
const azRebalance = "AZRebalance"

// suspendRebalanceIfNeeded returns want with AZRebalance suspended if it is a non-control-plane group whose zones change, and
// keeps the process suspended until the instances are balanced. Otherwise AWS would terminate instances without draining them.
// Quorate replaces the instances in removed zones in a rolling update instead, and AWS launches the replacements in the zones
// with the fewest instances.
func suspendRebalanceIfNeeded(want, have topology.Resource, instances []topology.Instance) topology.Resource {
	group, ok := want.(topology.AutoScalingGroup)
	current, exists := have.(topology.AutoScalingGroup)
	if !ok || !exists {
		return want
	}
	if group.Role == topology.ControlPlane || slices.Contains(group.SuspendedProcesses, azRebalance) {
		return want
	}

	zonesChange := formatValue(group.Zones) != formatValue(current.Zones)
	alreadySuspended := slices.Contains(current.SuspendedProcesses, azRebalance)
	if (zonesChange || alreadySuspended) && !isBalancedAcrossZones(group, instances) {
		return withRebalanceSuspended(group)
	}
	return want
}

// OnlySuspendsRebalance reports whether the change adds AZRebalance to a group's suspended processes, and alters no other.
func (c Change) OnlySuspendsRebalance() bool {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	suspended := withRebalanceSuspended(have)
	return c.Has("suspendedProcesses") && slices.Equal(want.SuspendedProcesses, suspended.SuspendedProcesses)
}

func withRebalanceSuspended(group topology.AutoScalingGroup) topology.AutoScalingGroup {
	group.SuspendedProcesses = append(slices.Clone(group.SuspendedProcesses), azRebalance)
	slices.Sort(group.SuspendedProcesses)
	group.SuspendedProcesses = slices.Compact(group.SuspendedProcesses)
	return group
}

// isBalancedAcrossZones reports whether all instances are in the group's zones, and their counts per zone differ by at most
// one.
func isBalancedAcrossZones(group topology.AutoScalingGroup, instances []topology.Instance) bool {
	perZone := map[string]int{}
	for _, zone := range group.Zones {
		perZone[zone] = 0
	}
	for _, instance := range topology.ActiveInstances(group.Ref(), instances) {
		if isOutsideGroupZones(group, instance) {
			return false
		}
		perZone[instance.Zone]++
	}

	counts := slices.Collect(maps.Values(perZone))
	return len(counts) == 0 || slices.Max(counts)-slices.Min(counts) < 2
}

// isOutsideGroupZones reports whether an instance runs in a zone that its group does not use. It is always false for a
// control-plane node, which only moves together with its etcd members.
func isOutsideGroupZones(group topology.AutoScalingGroup, instance topology.Instance) bool {
	if group.Role == topology.ControlPlane {
		return false
	}

	zonesAreKnown := len(group.Zones) > 0 && instance.Zone != ""
	return zonesAreKnown && !slices.Contains(group.Zones, instance.Zone)
}

// planGroupDrains marks the instances of each deleted non-control-plane group as surplus (terminated without a replacement), so
// that they are drained at the group's rolling update pace before the group is deleted.
func (p *Plan) planGroupDrains(instances []topology.Instance) {
	for i, c := range p.Changes {
		group, ok := c.Have.(topology.AutoScalingGroup)
		if !ok || c.Effect != Delete || group.Role == topology.ControlPlane {
			continue
		}

		p.Changes[i].drainFirst(instances)
	}
}

// drainFirst adds the running instances of the group that c deletes to c.Old.
func (c *Change) drainFirst(instances []topology.Instance) {
	var ids []string
	for _, instance := range instances {
		if instance.Owner() != c.Ref || instance.IsGone() || instance.IsInWarmPool() {
			continue
		}

		c.Old = append(c.Old, OldInstance{Instance: instance, Reason: "in a group that the manifest no longer has", Surplus: true})
		ids = append(ids, instance.ID)
	}

	if len(ids) > 0 {
		slices.Sort(ids)
		c.Reason = c.Reason.Suffix("; its instances are drained first, as in a rolling update: " + printable.List(ids))
	}
}

// DrainedGroup returns the group whose instances the change drains and terminates, either in a rolling update or before deleting the
// group. It returns false for any other change.
func (c Change) DrainedGroup() (topology.InstanceGroup, bool) {
	resource := c.Want
	if c.Effect == Delete && len(c.Old) > 0 {
		resource = c.Have
	}
	group, ok := resource.(topology.InstanceGroup)
	return group, ok && (c.Effect == Roll || c.Effect == Delete)
}

// compareByAge sorts instances oldest first, and then by ID.
func compareByAge(a, b topology.Instance) int {
	return cmp.Or(a.Launched.Compare(b.Launched), cmp.Compare(a.ID, b.ID))
}
