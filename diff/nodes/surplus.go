package nodes

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// PlanScaleDown adds the instances that exceed a group's new maxSize to c.Old as surplus, so that they are drained first.
// Otherwise AWS would terminate them all at once, without draining.
func PlanScaleDown(in diff.Input, plan *diff.Plan, c *diff.Change) {
	group, ok := c.Want.(topology.AutoScalingGroup)
	if !ok || !c.Has("max") || group.Role == topology.ControlPlane || in.Stopped {
		return
	}

	// A surge may exceed a maxSize that is being raised.
	have, _ := c.Have.(topology.AutoScalingGroup)
	if group.Max > have.Max && in.Extra[c.Ref] > 0 {
		return
	}

	surplus := selectSurplusInstances(group, in.Instances, c.Old, in.Usefulness)
	staying := len(topology.ActiveInstances(c.Ref, in.Instances)) - len(surplus)
	if staying > group.Max {
		plan.Warnf("%s keeps %d instances with scale-in protection, although its maxSize is %d; "+
			"remove the protection before this change to have them drained", c.Ref, staying, group.Max)
	}
	if len(surplus) == 0 {
		return
	}

	// Workers from before a restore take no pods, so they are replaced before the group shrinks.
	hasStaleWorker := slices.ContainsFunc(c.Old, func(old diff.OldInstance) bool { return predatesRestore(in, group, old.Instance) })
	rollsFirst := hasStaleWorker && group.Max > 0 && !in.Rolling[c.Ref].Held
	if !rollsFirst {
		c.Old = slices.DeleteFunc(c.Old, func(old diff.OldInstance) bool { return diff.ContainsInstance(surplus, old.Instance) })
		c.Old = append(c.Old, surplus...)
	}

	var ids []string
	for _, instance := range surplus {
		ids = append(ids, instance.ID)
	}
	c.Fields = append(c.Fields, diff.FieldChange{
		Path:   diff.SurplusField,
		Effect: diff.Roll,
		Have:   strings.Join(ids, ", "),
		Reason: condition.Of(condition.SurplusDrained),
	})
	c.UpdateEffect()
}

// selectSurplusInstances picks instances to terminate until the group fits its maxSize. It never picks one that a user has given
// scale-in protection. Those that do not work go first. Of the others, it picks only what leaves the zones balanced, and then prefers
// the least useful, those that would be replaced anyway, and the oldest.
//
// Balance comes before usefulness. Take a1 and a2 in one zone, b1 and b2 in another, and a new maxSize of 2. If a1 and a2 both went
// because they have the fewest pods, Auto Scaling would launch an instance in their zone, and terminate b1 or b2 without a drain.
func selectSurplusInstances(
	group topology.AutoScalingGroup,
	instances []topology.Instance,
	old []diff.OldInstance,
	usefulness map[string]int,
) []diff.OldInstance {
	isProtected := func(instance topology.Instance) bool { return instance.Protected && !instance.ProtectedByQuorate }
	serves := func(instance topology.Instance) bool { return usefulness[instance.ID] > 0 }

	remaining := topology.ActiveInstances(group.Ref(), instances)
	var surplus []diff.OldInstance
	for len(remaining) > group.Max {
		perZone := countByZone(remaining)
		isNeeded := listNeededZones(group, perZone)
		next := slices.MinFunc(remaining, func(a, b topology.Instance) int {
			return cmp.Or(
				falseFirst(isProtected(a), isProtected(b)),
				falseFirst(a.InService(), b.InService()),
				falseFirst(serves(a), serves(b)),
				falseFirst(isNeeded[a.Zone], isNeeded[b.Zone]),
				cmp.Compare(usefulness[a.ID], usefulness[b.ID]),
				falseFirst(!diff.ContainsInstance(old, a), !diff.ContainsInstance(old, b)),
				cmp.Compare(perZone[b.Zone], perZone[a.Zone]),
				compareByAge(a, b),
			)
		})
		if isProtected(next) {
			break // protected instances sort last, so no other is left
		}

		remaining = slices.DeleteFunc(remaining, func(instance topology.Instance) bool { return instance.ID == next.ID })
		surplus = append(surplus, diff.OldInstance{
			Instance: next,
			Reason:   fmt.Sprintf("exceeds maxSize %d", group.Max),
			Surplus:  true,
		})
	}
	return surplus
}

// listNeededZones returns the zones that can lose no instance if the group is to be balanced at its maxSize. For four instances in three
// zones, each keeps one, and one of them two.
func listNeededZones(group topology.AutoScalingGroup, perZone map[string]int) map[string]bool {
	share := group.Max / max(1, len(group.Zones))
	larger := 0
	for _, zone := range group.Zones {
		if perZone[zone] > share {
			larger++
		}
	}
	mayLoseLarger := larger > group.Max-share*len(group.Zones)

	needed := map[string]bool{}
	for _, zone := range group.Zones {
		needed[zone] = perZone[zone] <= share || (perZone[zone] == share+1 && !mayLoseLarger)
	}
	return needed
}

// findLeftFromSurge returns the instances that a raised group has too many of, once it has no old member.
func findLeftFromSurge(in diff.Input, c diff.Change) (left []diff.OldInstance) {
	members := topology.ActiveInstances(c.Ref, in.Instances)

	// An old member can keep its zone too large. With two old members in zone a and none in b, Auto Scaling launches an instance in b
	// to balance them. If that one counted as left over, Quorate would remove it, Auto Scaling would launch the next, and so on.
	if slices.ContainsFunc(members, func(instance topology.Instance) bool { return diff.ContainsInstance(c.Old, instance) }) {
		return nil
	}

	for _, instance := range SelectLeftFromSurge(members, in.Extra[c.Ref]) {
		left = append(left, diff.OldInstance{Instance: instance, Reason: "left over from the group's surge", LeftFromSurge: true})
	}
	return left
}

// SelectLeftFromSurge picks count of a group's members to end without a replacement. It picks the youngest of the largest zones, because
// they have the fewest pods, and Auto Scaling then has no zone to rebalance.
func SelectLeftFromSurge(members []topology.Instance, count int) (left []topology.Instance) {
	staying := slices.Clone(members)
	for range min(count, len(members)) {
		perZone := countByZone(staying)
		next := slices.MinFunc(staying, func(a, b topology.Instance) int {
			return cmp.Or(cmp.Compare(perZone[b.Zone], perZone[a.Zone]), compareByAge(b, a))
		})

		staying = slices.DeleteFunc(staying, func(instance topology.Instance) bool { return instance.ID == next.ID })
		left = append(left, next)
	}
	return left
}

func countByZone(instances []topology.Instance) map[string]int {
	perZone := map[string]int{}
	for _, instance := range instances {
		perZone[instance.Zone]++
	}
	return perZone
}

// falseFirst is a comparison function that sorts false before true.
func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// PlanGroupDrains marks the instances of each deleted non-control-plane group as surplus (terminated without a replacement), so
// that they are drained at the group's rolling update pace before the group is deleted.
func PlanGroupDrains(plan *diff.Plan, instances []topology.Instance) {
	for i, c := range plan.Changes {
		group, ok := c.Have.(topology.AutoScalingGroup)
		if !ok || c.Effect != diff.Delete || group.Role == topology.ControlPlane {
			continue
		}

		drainFirst(&plan.Changes[i], instances)
	}
}

// drainFirst adds the running instances of the group that c deletes to c.Old.
func drainFirst(c *diff.Change, instances []topology.Instance) {
	var ids []string
	for _, instance := range instances {
		if instance.Owner() != c.Ref || instance.IsGone() || instance.IsInWarmPool() {
			continue
		}

		c.Old = append(c.Old, diff.OldInstance{Instance: instance, Reason: "in a group that the manifest no longer has", Surplus: true})
		ids = append(ids, instance.ID)
	}

	if len(ids) > 0 {
		slices.Sort(ids)
		c.Reason = c.Reason.Suffix("; its instances are drained first, as in a rolling update: " + printable.List(ids))
	}
}
