package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// Between plans the way from what AWS has to what is wanted.
// The instances are checked for one question: which of them are to be replaced, and why.
func (p Policy) Between(want, have topology.Topology, instances []topology.Instance) Plan {
	p.want = want
	p.have = have
	plan := p.compare(have, instances)
	plan.addonRolls = p.predictAddonRolls(plan, have, instances)
	return plan
}

func (p Policy) compare(have topology.Topology, instances []topology.Instance) Plan {
	var plan Plan
	var overridden []topology.Ref
	want := p.want
	for ref, w := range want.All() {
		h, found := have.Get(ref)
		if !found && p.waits(w, have) || found && p.isBlockedTemplate(ref) {
			continue
		}
		w, managed := p.applyLifecycles(&plan, p.keepUnmanagedEntries(p.keepAsFound(w, h), h), h)
		if !managed {
			overridden = append(overridden, ref)
			continue
		}
		w = spread(p.hold(w, h), h, instances)
		c, differs := p.changeOf(w, h, found, instances)
		c.allowRevert(p.UnlaunchedUpgrade)
		c.refuseSkips(instances)
		c.refuseSpotShare(instances)
		c.refuseRename(want, have)
		if differs && c.excuse(want, have) {
			if !p.Stopped {
				c.shrink(instances)
			}
			plan.noteKarpenter(c, instances)
			plan.Changes = append(plan.Changes, c)
		}
	}
	p.refuseMissingDependencies(&plan, have)
	p.planDeletions(&plan, have)
	p.planMemberReplacements(&plan, have, instances)
	p.warnOfUnusedOverrides(&plan, have)
	plan.disband(instances)
	if p.Stopped {
		plan.planStop(want, have, instances, overridden)
	}
	plan.markRevocations(want, instances)
	plan.explainTakenBack(have)
	plan.tellUserData(want, have)
	slices.SortFunc(plan.Changes, func(a, b Change) int { return topology.CompareRefs(a.Ref, b.Ref) })
	for _, settings := range p.Rolling {
		plan.ParallelGroups = max(plan.ParallelGroups, settings.ParallelGroups)
	}
	p.addNotes(&plan, have, instances)
	return plan
}

func (p Policy) addNotes(plan *Plan, have topology.Topology, instances []topology.Instance) {
	plan.noteFollowers(have)
	p.noteBlocked(plan, have, instances)
	p.noteDeferred(plan, p.want, have)
	p.noteLeftToOwner(plan, p.want, instances)
	p.noteRollsToCome(plan, p.want, instances)
}

func (p Policy) changeOf(want, have topology.Resource, found bool, instances []topology.Instance) (Change, bool) {
	c := Change{Ref: want.Ref(), Want: want, Have: have}
	switch {
	case topology.Owner(want) == topology.Shared:
		return sharedChange(c, found)
	case !found:
		c.Effect = Create
		c.Have = nil
		return c, true
	}
	c.Fields = append(p.requestedReplacement(c.Ref), rows[c.Ref.Kind].compare(p.resolveKey(want), have)...)
	p.confirmNetworkSwitch(c.Fields)
	p.classifyAPIAccess(&c)
	if group, ok := want.(topology.AutoScalingGroup); ok && !p.Stopped && !p.isFrozen(group) {
		c.Old = p.outOfDate(group, instances)
		if c.Old = append(c.Old, p.expired(c, instances)...); p.leavesToOwner(group, c.Old, instances) {
			c.Old = nil
		}
		c.Fields = append(c.Fields, oldField(group, c.Old)...)
	}
	c.settle()
	if group, ok := have.(topology.AutoScalingGroup); ok && c.Effect == Roll {
		c.Fields = append(c.Fields, followChange(want.(topology.AutoScalingGroup), group)...)
	}
	return c, c.Effect != None
}

// excuse takes away the differences of a group that something else than its own fields
// explains: bounds that a schedule holds, and marks of what is there still. It reports
// whether any difference is left.
func (c *Change) excuse(want, have topology.Topology) bool {
	group, ok := c.Have.(topology.AutoScalingGroup)
	if !ok || len(c.Fields) == 0 {
		return true
	}
	scheduled := setBySchedule(group, want, have)
	needed := map[string]bool{
		"tags[" + topology.TagScaling + "]": hasScaling(group.Ref(), have),
		"tags[" + topology.TagAlarms + "]":  len(topology.Of[topology.Alarm](have)) > 0,
	}
	template, _ := topology.Find[topology.LaunchTemplate](have, group.LaunchTemplate)
	c.Fields = slices.DeleteFunc(c.Fields, func(f FieldChange) bool {
		return scheduled && (f.Path == "min" || f.Path == "max") || f.Want == "" && (needed[f.Path] || strayTag(f.Path, template))
	})
	c.Effect = None
	c.Reason = condition.Condition{}
	c.settle()
	return c.Effect != None
}

// strayTag reports whether an unwanted tag was put on a group by a user: nothing in Kubernetes reads it, and the
// launch template, which gets all tags of its group, does not have it.
func strayTag(path string, template topology.LaunchTemplate) bool {
	key, isTag := strings.CutPrefix(path, "tags[")
	key = strings.TrimSuffix(key, "]")
	_, ours := template.Tags[key]
	return isTag && !ours && !topology.IsSystemTag(key)
}

// settle takes the strongest effect of the fields, with its sentence.
func (c *Change) settle() {
	for _, f := range c.Fields {
		if f.Effect > c.Effect {
			if c.Effect, c.Reason = f.Effect, f.Reason; f.CutsAccess() {
				c.Reason = condition.Condition{} // it is shown with the field
			}
		}
	}
}

func (p Policy) planDeletions(plan *Plan, have topology.Topology) {
	for ref, h := range have.All() {
		if _, wanted := p.want.Get(ref); !wanted {
			p.remove(plan, h)
		}
	}
	plan.keepDeletions(p.Lifecycles, p.unmanagedResources(have))
	p.deleteWithParents(plan, have)
	p.listUnmanaged(plan)
}

// remove plans the deletion of an unwanted resource, unless it is not ours, or there is
// a reason to refuse that or to keep it.
func (p Policy) remove(plan *Plan, have topology.Resource) {
	c := Change{Ref: have.Ref(), Effect: Delete, Have: have, Reason: condition.Of(condition.NoLongerWanted)}
	refusal := oneWay(have, p.want)
	why := p.keeps(p.want, have)
	foreign, keep := p.classifyItem(Item{Ref: c.Ref})
	switch {
	case topology.Owner(have) == topology.Shared:
		return
	case refusal.Code != "":
		c.Effect = Forbid
		c.Reason = refusal
	case keep:
		return
	case foreign:
		c.Reason = condition.Of(condition.UnmanagedRemovalRequested)
	case why != "":
		plan.Kept = append(plan.Kept, Kept{c.Ref, why})
		return
	}
	plan.Changes = append(plan.Changes, c)
}
