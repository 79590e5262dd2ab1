package diff

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

// evensOut is the process by which AWS ends instances where a group has too many, and launches others elsewhere.
const evensOut = "AZRebalance"

// spread suspends that process for a group of workers that gets other zones, until nothing is left for it to do: AWS
// would end instances with what runs on them. Those in zones that the group has left are replaced at its pace, and new
// ones come where it has the fewest anyway.
func spread(want, have topology.Resource, instances []topology.Instance) topology.Resource {
	group, ok := want.(topology.AutoScalingGroup)
	now, there := have.(topology.AutoScalingGroup)
	if !ok || !there || group.Role == topology.ControlPlane || slices.Contains(group.SuspendedProcesses, evensOut) {
		return want
	}
	moves := text(group.Zones) != text(now.Zones) || slices.Contains(now.SuspendedProcesses, evensOut)
	if moves && !even(group, instances) {
		return suspending(group, evensOut)
	}
	return want
}

func suspending(group topology.AutoScalingGroup, process string) topology.AutoScalingGroup {
	group.SuspendedProcesses = append(slices.Clone(group.SuspendedProcesses), process)
	slices.Sort(group.SuspendedProcesses)
	group.SuspendedProcesses = slices.Compact(group.SuspendedProcesses)
	return group
}

// even reports that no zone of the group has two instances more than another, and none is elsewhere.
func even(group topology.AutoScalingGroup, instances []topology.Instance) bool {
	perZone := map[string]int{}
	for _, zone := range group.Zones {
		perZone[zone] = 0
	}
	for _, m := range topology.Members(group.Ref(), instances) {
		if outside(group, m) {
			return false
		}
		perZone[m.Zone]++
	}
	counts := slices.Collect(maps.Values(perZone))
	return len(counts) == 0 || slices.Max(counts)-slices.Min(counts) < 2
}

// outside reports that an instance runs where its group is not to be. A control-plane node moves only with its members.
func outside(group topology.AutoScalingGroup, m topology.Instance) bool {
	return group.Role != topology.ControlPlane && len(group.Zones) > 0 && m.Zone != "" && !slices.Contains(group.Zones, m.Zone)
}

// disband names the instances that end with worker groups that are no longer wanted: they leave at their pace, too,
// before the group is deleted.
func (p *Plan) disband(instances []topology.Instance) {
	for i, c := range p.Changes {
		group, ok := c.Have.(topology.AutoScalingGroup)
		if !ok || c.Effect != Delete || group.Role == topology.ControlPlane {
			continue
		}
		var ids []string
		for _, m := range instances {
			if (m.Group == group.Ref() || m.Detached == group.Ref()) && !m.Gone() && !m.Warm() {
				p.Changes[i].Old = append(p.Changes[i].Old, OldInstance{Instance: m, Why: "in a group that the manifest no longer has", Surplus: true})
				ids = append(ids, m.ID)
			}
		}
		if len(ids) > 0 {
			slices.Sort(ids)
			p.Changes[i].Reason = c.Reason.Suffix("; its instances are drained first, at its pace: " + strings.Join(ids, ", "))
		}
	}
}

// Drains is the group whose instances the change ends one after the other, if it does.
func (c Change) Drains() (topology.AutoScalingGroup, bool) {
	resource := c.Want
	if c.Effect == Delete && len(c.Old) > 0 {
		resource = c.Have
	}
	group, ok := resource.(topology.AutoScalingGroup)
	return group, ok && (c.Effect == Roll || c.Effect == Delete)
}

// byAge is the order of instances: the oldest first.
func byAge(a, b topology.Instance) int {
	return cmp.Or(a.Launched.Compare(b.Launched), cmp.Compare(a.ID, b.ID))
}
