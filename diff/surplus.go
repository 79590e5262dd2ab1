package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// SurplusField stands for the instances of a group that its new maxSize has no room for.
const SurplusField = "surplus"

// Surplus returns the instances that the change removes for good.
func (c Change) Surplus() []OldInstance {
	return slices.DeleteFunc(slices.Clone(c.Old), func(m OldInstance) bool { return !m.Surplus })
}

// shrink names the instances that a lower maxSize has no room for. AWS would end them all at once, and with what
// runs on them.
func (c *Change) shrink(instances []topology.Instance) {
	group, ok := c.Want.(topology.AutoScalingGroup)
	if !ok || !c.Has("max") || group.Role == topology.ControlPlane {
		return
	}
	surplus := excess(group, instances, c.Old)
	if len(surplus) == 0 {
		return
	}
	var ids []string
	for _, m := range surplus {
		ids = append(ids, m.ID)
		c.Old = slices.DeleteFunc(c.Old, func(old OldInstance) bool { return old.ID == m.ID })
	}
	c.Old = append(c.Old, surplus...)
	c.Fields = append(c.Fields, FieldChange{
		Path: SurplusField, Effect: Roll, Have: strings.Join(ids, ", "), Reason: condition.Of(condition.SurplusDrained),
	})
	c.settle()
}

// excess are the instances to end: first those that do no work, then those that would be replaced anyway, then from the
// zone that has the most of them, the oldest first.
func excess(group topology.AutoScalingGroup, instances []topology.Instance, old []OldInstance) []OldInstance {
	stay := topology.Members(group.Ref(), instances)
	var surplus []OldInstance
	for len(stay) > group.Max {
		perZone := map[string]int{}
		for _, m := range stay {
			perZone[m.Zone]++
		}
		goes := slices.MinFunc(stay, func(a, b topology.Instance) int {
			return cmp.Or(
				cmp.Compare(rank(a.InService()), rank(b.InService())),
				cmp.Compare(rank(Among(old, b)), rank(Among(old, a))),
				cmp.Compare(perZone[b.Zone], perZone[a.Zone]),
				byAge(a, b),
			)
		})
		stay = slices.DeleteFunc(stay, func(m topology.Instance) bool { return m.ID == goes.ID })
		surplus = append(surplus, OldInstance{Instance: goes, Why: fmt.Sprintf("exceeds maxSize %d", group.Max), Surplus: true})
	}
	return surplus
}

func rank(b bool) int {
	if b {
		return 1
	}
	return 0
}

// refuseSpotShare refuses a policy under which another number of the running instances would be on demand. Auto Scaling would
// replace them itself (see its reference of UpdateAutoScalingGroup): without the gate, and not at the group's pace.
func (c *Change) refuseSpotShare(instances []topology.Instance) {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	i := slices.IndexFunc(c.Fields, func(f FieldChange) bool { return f.Path == "mixed" })
	if i < 0 || want.Mixed.IsZero() {
		return
	}
	if n := len(topology.Members(want.Ref(), instances)); want.Mixed.OnDemand(n) == have.Mixed.OnDemand(n) {
		return
	}
	c.Fields[i].Effect, c.Fields[i].Reason = Forbid, condition.Of(condition.SpotShareChanged)
	if want.Role == topology.ControlPlane {
		c.Fields[i].Reason = condition.Of(condition.SpotControlPlane)
	}
	c.settle()
}
