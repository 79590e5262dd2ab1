package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// SurplusField is the path of the pseudo-field that lists the instances of a group that exceed its new maxSize.
const SurplusField = "surplus"

// Surplus returns the instances that the change terminates without a replacement.
func (c Change) Surplus() []OldInstance {
	return slices.DeleteFunc(slices.Clone(c.Old), func(old OldInstance) bool { return !old.Surplus })
}

// planScaleDown adds the instances that exceed a group's new maxSize to c.Old as surplus, so that they are drained first.
// Otherwise AWS would terminate them all at once, without draining.
func (p *Plan) planScaleDown(c *Change, instances []topology.Instance, policy Policy) {
	group, ok := c.Want.(topology.AutoScalingGroup)
	if !ok || !c.Has("max") || group.Role == topology.ControlPlane {
		return
	}

	// A surge may exceed a maxSize that is being raised.
	have, _ := c.Have.(topology.AutoScalingGroup)
	if group.Max > have.Max && policy.Extra[c.Ref] > 0 {
		return
	}

	surplus := selectSurplusInstances(group, instances, c.Old, policy.Usefulness)
	staying := len(topology.ActiveInstances(c.Ref, instances)) - len(surplus)
	if staying > group.Max {
		p.warnf("%s keeps %d instances with scale-in protection, although its maxSize is %d; "+
			"remove the protection before this change to have them drained", c.Ref, staying, group.Max)
	}
	if len(surplus) == 0 {
		return
	}

	// Workers from before a restore take no pods, so they are replaced before the group shrinks.
	hasStaleWorker := slices.ContainsFunc(c.Old, func(old OldInstance) bool { return policy.predatesRestore(group, old.Instance) })
	rollsFirst := hasStaleWorker && group.Max > 0 && !policy.Rolling[c.Ref].Held
	if !rollsFirst {
		c.Old = slices.DeleteFunc(c.Old, func(old OldInstance) bool { return ContainsInstance(surplus, old.Instance) })
		c.Old = append(c.Old, surplus...)
	}

	var ids []string
	for _, instance := range surplus {
		ids = append(ids, instance.ID)
	}
	c.Fields = append(c.Fields, FieldChange{
		Path:   SurplusField,
		Effect: Roll,
		Have:   strings.Join(ids, ", "),
		Reason: condition.Of(condition.SurplusDrained),
	})
	c.updateEffect()
}

// selectSurplusInstances picks instances to terminate until the group fits its maxSize. It never picks one that a user has given
// scale-in protection. Those that do not work go first. Of the others, it picks only what leaves the zones balanced, because Auto
// Scaling would otherwise terminate another without a drain. It then prefers the least useful, those that would be replaced anyway,
// and the oldest.
func selectSurplusInstances(
	group topology.AutoScalingGroup,
	instances []topology.Instance,
	old []OldInstance,
	usefulness map[string]int,
) []OldInstance {
	isProtected := func(instance topology.Instance) bool { return instance.Protected && !instance.ProtectedByQuorate }
	serves := func(instance topology.Instance) bool { return usefulness[instance.ID] > 0 }

	remaining := topology.ActiveInstances(group.Ref(), instances)
	var surplus []OldInstance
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
				falseFirst(!ContainsInstance(old, a), !ContainsInstance(old, b)),
				cmp.Compare(perZone[b.Zone], perZone[a.Zone]),
				compareByAge(a, b),
			)
		})
		if isProtected(next) {
			break // protected instances sort last, so no other is left
		}

		remaining = slices.DeleteFunc(remaining, func(instance topology.Instance) bool { return instance.ID == next.ID })
		surplus = append(surplus, OldInstance{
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
func (p Policy) findLeftFromSurge(c Change, instances []topology.Instance) (left []OldInstance) {
	members := topology.ActiveInstances(c.Ref, instances)

	// While an old member keeps its zone too large, Auto Scaling launches one more instance in another. It would do so again after
	// each removal of that instance.
	if slices.ContainsFunc(members, func(instance topology.Instance) bool { return ContainsInstance(c.Old, instance) }) {
		return nil
	}

	for _, instance := range SelectLeftFromSurge(members, p.Extra[c.Ref]) {
		left = append(left, OldInstance{Instance: instance, Reason: "left over from the group's surge", LeftFromSurge: true})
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

// checkSpotShare warns of a mixed instances policy that changes how many of the running instances are on-demand. Auto Scaling then
// replaces instances itself (see the API reference of UpdateAutoScalingGroup). For the control plane, that is forbidden.
func (p *Plan) checkSpotShare(c *Change, instances []topology.Instance) {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	field := c.field("mixed")
	if field == nil || want.Mixed.IsZero() {
		return
	}

	running := len(topology.ActiveInstances(want.Ref(), instances))
	moreOnDemand := want.Mixed.OnDemandCount(running) - have.Mixed.OnDemandCount(running)
	if moreOnDemand == 0 {
		return
	}

	if want.Role == topology.ControlPlane {
		field.forbid(condition.Of(condition.SpotControlPlane))
		c.updateEffect()
		return
	}

	c.ReplacedByAWS = max(moreOnDemand, -moreOnDemand)
	field.Reason = condition.Of(condition.SpotShareChanged)
	p.warnf("%s: %s; only the node termination handler drains them", c.Ref, field.Reason)
}
