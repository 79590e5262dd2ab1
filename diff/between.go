package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Between returns the plan that turns the cluster's actual AWS resources, have, into the desired ones, want. It uses instances to
// decide which instances to replace, and why.
func (p Policy) Between(want, have topology.Topology, instances []topology.Instance) Plan {
	p.want = want
	p.have = have
	plan := p.buildPlan(have, instances)
	plan.addonRolls = p.predictAddonRolls(plan, have, instances)
	p.noteLostSettings(&plan, instances)
	return plan
}

// buildPlan compares each resource of p.want with its counterpart in have, and then plans what spans several resources:
// deletions, new volumes for etcd members, and scaling the whole cluster to zero.
func (p Policy) buildPlan(have topology.Topology, instances []topology.Instance) Plan {
	var plan Plan
	want := p.want
	overridden := p.compareResources(&plan, have, instances)

	p.refuseMissingDependencies(&plan, have)
	p.refuseUnknownSpec(&plan)

	p.planDeletions(&plan, have, instances)
	p.planMemberReplacements(&plan, have, instances)
	p.warnOfUnusedOverrides(&plan, have)
	plan.planGroupDrains(instances)
	p.planNodePools(&plan, instances)
	if p.Stopped {
		plan.planStop(want, have, instances, overridden)
	}

	plan.markRevocations(want, instances)
	plan.explainCancelledTeardown(have)
	plan.describeUserDataChanges(want, have)
	slices.SortFunc(plan.Changes, compareChanges)

	plan.NeedlessPins = p.listNeedlessPins()
	plan.ParallelGroups = p.maxParallelGroups()
	p.addNotes(&plan, have, instances)
	return plan
}

// compareResources adds a change to the plan for each desired resource that differs. It returns the resources that a lifecycle
// override leaves to their owners.
func (p Policy) compareResources(plan *Plan, have topology.Topology, instances []topology.Instance) (overridden []topology.Ref) {
	want := p.want
	for ref, desired := range want.All() {
		actual, found := have.Get(ref)
		if p.isPostponed(desired, found, have) {
			continue
		}

		// What must stay as it is takes its actual value before the comparison, so that the plan leaves it alone.
		desired = p.keepWhatOthersSet(desired, actual)
		desired, managed := p.applyLifecycles(plan, desired, actual)
		if !managed {
			overridden = append(overridden, ref)
			continue
		}
		desired = p.keepCurrentTemplate(desired, actual)
		desired = suspendRebalanceIfNeeded(desired, actual, instances)

		change, differs := p.diffResource(desired, actual, found, instances)
		change.allowUnlaunchedRevert(p.UnlaunchedUpgrade)
		change.refuseVersionSkips(instances)
		plan.checkSpotShare(&change, instances)
		change.refuseRename(want, have)
		if !differs {
			continue
		}

		change.dropExpectedDifferences(have)
		if change.Effect != None {
			p.addChange(plan, change, instances)
		}
	}
	return overridden
}

// addChange adds a change to the plan, unless a hold leaves nothing of it.
func (p Policy) addChange(plan *Plan, c Change, instances []topology.Instance) {
	// A scale-down prefers outdated instances, so it chooses before they are held.
	if !p.Stopped {
		plan.planScaleDown(&c, instances, p)
	}
	if p.Rolling[c.Ref].Held {
		plan.holdInstances(&c, p)
	}
	if c.Effect == None {
		return
	}

	p.refuseOrphanedPools(&c, instances)
	c.refusePoolModeChange()
	c.Disrupted = countDisrupted(c, instances)
	plan.noteKarpenter(c, instances)
	plan.noteSparedNodes(c)
	plan.Changes = append(plan.Changes, c)
}

// keepWhatOthersSet returns the desired resource with the actual values of the fields that are not Quorate's to correct.
func (p Policy) keepWhatOthersSet(desired, actual topology.Resource) topology.Resource {
	desired = p.keepAsFound(desired, actual)
	desired = p.keepScheduledSizes(desired, actual)
	return p.keepUnmanagedEntries(desired, actual)
}

// isPostponed reports whether a desired resource is left out of this plan: it exists and is the launch template of a group that
// must not change yet, or it is (or depends on) a new worker group that must wait for the API servers to be upgraded.
func (p Policy) isPostponed(want topology.Resource, exists bool, have topology.Topology) bool {
	if exists {
		return p.isKeptTemplate(want.Ref())
	}
	return p.isCreationDeferred(want, have)
}

// maxParallelGroups returns the highest ParallelGroups in the rolling update settings of any group.
func (p Policy) maxParallelGroups() int {
	highest := 0
	for _, settings := range p.Rolling {
		highest = max(highest, settings.ParallelGroups)
	}
	return highest
}

// addNotes adds the plan's informational messages: about lost permissions, about groups that have scheduled actions,
// and about instances that are not replaced now, or that will be at a scheduled time.
func (p Policy) addNotes(plan *Plan, have topology.Topology, instances []topology.Instance) {
	plan.noteLostPermissions()
	plan.noteNewNodeRoles(p.want, have)
	plan.noteMissingRollbacks()
	p.warnOfMovedSubnets(plan, instances)
	p.noteScheduledActions(plan)
	p.noteBlocked(plan, have, instances)
	p.noteDeferred(plan, p.want, have)
	plan.noteHeld()
	p.noteScheduledRolls(plan, instances)
}

// diffResource returns the change for one desired resource, and whether there is anything to change. found is false if the
// resource does not exist in AWS.
func (p Policy) diffResource(want, have topology.Resource, found bool, instances []topology.Instance) (Change, bool) {
	change := Change{Ref: want.Ref(), Want: want, Have: have}
	isShared := topology.OwnershipOf(want) == topology.Shared
	switch {
	case isShared && found:
		return diffSharedResource(change)
	case isShared:
		return Change{Ref: change.Ref, Effect: Forbid, Want: want, Reason: condition.Of(condition.SharedResourceMissing)}, true
	case !found:
		return Change{Ref: change.Ref, Effect: Create, Want: want, Permanent: isPermanent(want, p.have)}, true
	}

	differences := kindRules[change.Ref.Kind].compare(p.resolveKeyAlias(want), have)
	change.Fields = append(p.requestedReplacement(change.Ref), differences...)
	p.confirmNetworkSwitch(change.Fields)
	p.classifyAPIAccess(&change)
	p.guardEncryptionKeys(&change)

	group, isGroup := want.(topology.AutoScalingGroup)
	if isGroup && !p.Stopped && !p.isFrozen(group) {
		p.compareInstances(&change, group, instances)
		p.classifyTemplate(&change, group, instances)
	}

	change.updateEffect()
	return change, change.Effect != None
}

// compareInstances adds to the change of a group which of its instances are replaced, and which only get new tags and labels.
func (p Policy) compareInstances(change *Change, group topology.AutoScalingGroup, instances []topology.Instance) {
	p.rebootLosses = p.findRebootLosses(group)
	p.relabelable = p.findRelabelable(group, instances)
	change.Old = p.findOldInstances(group, instances)
	change.Old = append(change.Old, p.findExpiredInstances(*change, instances)...)
	change.Old = append(change.Old, p.findLeftFromSurge(*change, instances)...)
	change.Relabeled = listRelabeled(p.relabelable, change.Old, p.Rolling[group.Ref()].Held)
	change.OutdatedLabels = p.listOutdatedLabels(group, change.Relabeled)

	change.Fields = slices.Concat(change.Fields, oldInstancesChange(group, change.Old), relabelChange(group, change.Relabeled))
}

// dropExpectedDifferences removes the differences of an Auto Scaling group that need no correction: tags that record that
// scaling policies or alarms exist while they still do, and tags that a user added. The effect is None if nothing remains.
func (c *Change) dropExpectedDifferences(have topology.Topology) {
	group, ok := c.Have.(topology.AutoScalingGroup)
	if !ok || len(c.Fields) == 0 {
		return
	}

	markerInUse := map[string]bool{
		"tags[" + topology.TagScaling + "]": hasScalingPolicy(group.Ref(), have),
		"tags[" + topology.TagAlarms + "]":  len(topology.Of[topology.Alarm](have)) > 0,
	}
	template, _ := topology.Find[topology.LaunchTemplate](have, group.LaunchTemplate)
	c.Fields = slices.DeleteFunc(c.Fields, func(f FieldChange) bool {
		return f.Want == "" && (markerInUse[f.Path] || isUserAddedTag(f.Path, group, template))
	})
	c.recomputeEffect()
}

// isUserAddedTag reports whether path, such as "tags[team]", names a group tag that a user added by hand. Kubernetes does not
// read such a tag, and it is missing from the launch template, which gets all the tags that the manifests give the group.
func isUserAddedTag(path string, group topology.AutoScalingGroup, template topology.LaunchTemplate) bool {
	key, isTag := strings.CutPrefix(path, "tags[")
	if !isTag {
		return false
	}
	key = strings.TrimSuffix(key, "]")

	_, onTemplate := template.Tags[key]
	isFromManifests := onTemplate || slices.Contains(group.FormerTags, key)
	return !isFromManifests && !topology.IsSystemTag(key)
}
