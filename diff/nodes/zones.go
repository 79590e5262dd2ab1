package nodes

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// SuspendRebalance returns want with AZRebalance suspended if it is a non-control-plane group whose zones change, and
// keeps the process suspended until the instances are balanced. Otherwise AWS would terminate instances without draining them.
// Quorate replaces the instances in removed zones in a rolling update instead, and AWS launches the replacements in the zones
// with the fewest instances.
func SuspendRebalance(want, have topology.Resource, instances []topology.Instance) topology.Resource {
	group, ok := want.(topology.AutoScalingGroup)
	current, exists := have.(topology.AutoScalingGroup)
	if !ok || !exists {
		return want
	}
	if group.Role == topology.ControlPlane || slices.Contains(group.SuspendedProcesses, diff.AZRebalance) {
		return want
	}

	zonesChange := !slices.Equal(group.Zones, current.Zones)
	alreadySuspended := slices.Contains(current.SuspendedProcesses, diff.AZRebalance)
	if (zonesChange || alreadySuspended) && !isBalancedAcrossZones(group, instances) {
		return diff.WithRebalanceSuspended(group)
	}
	return want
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
