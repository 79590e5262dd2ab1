// Package membership decides which changes to etcd's members a plan may make. etcd-manager, which runs on the control-plane nodes,
// makes them: it reads the member count from the state store, and adds members as their instances start.
//
// Package diff forbids all that AWS cannot do to an existing volume. [PlanReplacements] allows it again where the member can safely
// get a new one; start there.
package membership

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// PlanReplacements turns the changes that AWS cannot apply to an existing volume into etcd member replacements, where that
// is safe. If etcd has too few members, the changes stay forbidden.
func PlanReplacements(in diff.Input, plan *diff.Plan) {
	if in.Restoring {
		for i := range plan.Changes {
			change := &plan.Changes[i]
			allowVacatedGroup(in, plan, change)
			if needsNewVolume(in, *change) {
				change.AllowAs(diff.Replace) // the restore replaces the volume
			}
		}
		return
	}
	if !hasMembersToSpare(in.Have) {
		return
	}

	volumesByGroup := topology.EtcdVolumesByGroup(in.Have, func(v topology.Volume) topology.Ref {
		i := slices.IndexFunc(in.Instances, func(instance topology.Instance) bool { return instance.ID == in.AttachedTo[v.Ref()] })
		if i >= 0 && in.Instances[i].Role == topology.ControlPlane {
			return in.Instances[i].Group
		}
		return topology.Ref{}
	})
	mustBeReplaced := func(v topology.Volume) bool { return needsNewVolume(in, plan.Change(v.Ref())) }
	for _, ref := range slices.SortedFunc(maps.Keys(volumesByGroup), topology.CompareRefs) {
		from, _ := topology.Find[topology.AutoScalingGroup](in.Have, ref)
		if slices.ContainsFunc(volumesByGroup[ref], mustBeReplaced) {
			planNodeReplacement(in, plan, from, volumesByGroup[ref])
		}
	}

	// The groups come last, because a replacement that is planned above vacates its group.
	for i := range plan.Changes {
		allowVacatedGroup(in, plan, &plan.Changes[i])
	}
}

// needsNewVolume reports whether c is forbidden only because AWS cannot apply it to an existing volume. Removing encryption
// does not qualify: in an account that encrypts by default, the volumes would be replaced forever.
func needsNewVolume(in diff.Input, c diff.Change) bool {
	want, isVolume := c.Want.(topology.Volume)
	if !isVolume || c.Effect != diff.Forbid || len(c.Fields) == 0 {
		return false
	}

	isUnrequestedShrink := c.Has("sizeGiB") && in.Enlarged[c.Ref] && in.ReplaceVolumes[c.Ref] == ""
	if isUnrequestedShrink {
		return false
	}

	for _, f := range c.Fields {
		addsEncryption := f.Path == "encrypted" && want.Encrypted
		isFixedByNewVolume := addsEncryption || slices.Contains([]string{"id", "zone", "sizeGiB", "kmsKey"}, f.Path)
		if f.Effect == diff.Forbid && !isFixedByNewVolume {
			return false
		}
	}
	return true
}

// hasMembersToSpare reports whether every etcd cluster is large enough to have a member replaced.
func hasMembersToSpare(have topology.Topology) bool {
	volumes := topology.EtcdVolumes(have)
	return len(volumes) > 0 && lists.Every(volumes, func(v topology.Volume) bool { return len(v.Members) >= diff.MinMembersToReplace })
}

// planNodeReplacement plans the replacement of those volumes of one control-plane node that need it. If the replacement is not
// possible, their changes stay forbidden and get the reason.
func planNodeReplacement(in diff.Input, plan *diff.Plan, from topology.AutoScalingGroup, volumes []topology.Volume) {
	to, refusal := findDestinationGroup(in, *plan, from, volumes)
	if !refusal.IsSet() {
		refusal = checkReplacement(in, *plan, from, to)
	}

	if refusal.IsSet() {
		explainRefusedReplacement(in, plan, from.Ref(), volumes, refusal)
		return
	}

	member := &diff.MemberReplacement{From: from, To: to}
	for i := range plan.Changes {
		change := &plan.Changes[i]
		if mustReplaceOneOf(in, volumes, *change) {
			change.AllowAs(diff.Replace)
			change.Reason = describeReplacement(*change, *member)
			change.Member = member
		}
	}
}

// explainRefusedReplacement makes refusal the only reason of the forbidden changes that a node's replacement would have allowed.
func explainRefusedReplacement(in diff.Input, plan *diff.Plan, group topology.Ref, volumes []topology.Volume, refusal condition.Condition) {
	for i := range plan.Changes {
		change := &plan.Changes[i]
		isForbiddenGroupChange := change.Ref == group && change.Effect == diff.Forbid
		if !isForbiddenGroupChange && !mustReplaceOneOf(in, volumes, *change) {
			continue
		}

		change.Reason = refusal
		for j := range change.Fields {
			change.Fields[j].Reason = condition.Condition{}
		}
	}
}

// mustReplaceOneOf reports whether c changes one of the volumes in a way that needs a new volume.
func mustReplaceOneOf(in diff.Input, volumes []topology.Volume, c diff.Change) bool {
	isListed := slices.ContainsFunc(volumes, func(v topology.Volume) bool { return v.Ref() == c.Ref })
	return isListed && needsNewVolume(in, c)
}

func describeReplacement(change diff.Change, replacement diff.MemberReplacement) condition.Condition {
	old, _ := change.Have.(topology.Volume)
	return condition.Of(condition.MemberReplaced,
		"member", old.Member,
		"etcd", old.EtcdCluster,
		"from", old.Zone,
		"to", replacement.To.Zones[0],
	)
}

// findDestinationGroup returns the control-plane group that will run the members on the given volumes. It goes by zone, not by
// the group that the manifests name, because a control-plane instance attaches any etcd volume in its zone. The condition is
// non-zero if the volumes and the group would not all end up in one zone.
func findDestinationGroup(
	in diff.Input, plan diff.Plan, from topology.AutoScalingGroup, volumes []topology.Volume,
) (topology.AutoScalingGroup, condition.Condition) {
	var zones, members []string
	for _, volume := range volumes {
		if want, wanted := topology.Find[topology.Volume](in.Want, volume.Ref()); wanted {
			zones = append(zones, want.Zone)
			members = append(members, fmt.Sprintf("%s of etcd %s", volume.Member, volume.EtcdCluster))
		}
	}

	mustMoveTogether := condition.Of(condition.MembersMoveTogether,
		"group", from.Tags[topology.TagGroup],
		"members", printable.JoinWithAnd(members),
	)
	if len(slices.Compact(zones)) != 1 {
		return topology.AutoScalingGroup{}, mustMoveTogether
	}

	if same, stays := topology.Find[topology.AutoScalingGroup](in.Want, from.Ref()); stays {
		if !slices.Contains(same.Zones, zones[0]) {
			return topology.AutoScalingGroup{}, mustMoveTogether
		}
		return same, condition.Condition{}
	}

	// The group is no longer desired, so the members need a new group in their zone that no other node moves to.
	for _, group := range topology.ControlPlaneGroups(in.Want) {
		taken := slices.ContainsFunc(plan.Changes, func(c diff.Change) bool { return c.Member != nil && c.Member.To.Name == group.Name })
		if plan.Change(group.Ref()).Effect == diff.Create && slices.Contains(group.Zones, zones[0]) && !taken {
			return group, condition.Condition{}
		}
	}
	return topology.AutoScalingGroup{}, mustMoveTogether
}

// checkReplacement returns the reason why the members cannot be replaced now, or the zero condition. A replacement cannot be
// combined with scaling the cluster to or from zero, or with a version change, and every etcd-manager must be recent enough to
// accept an empty volume.
func checkReplacement(in diff.Input, plan diff.Plan, from, to topology.AutoScalingGroup) condition.Condition {
	groups := topology.ControlPlaneGroups(in.Have)
	newestMinor := 0
	runningGroups := 0
	for _, g := range groups {
		minor, _ := topology.MinorVersion(g.KubernetesVersion)
		newestMinor = max(newestMinor, minor)
		if g.Max > 0 {
			runningGroups++
		}
	}

	minor, _ := topology.MinorVersion(to.KubernetesVersion)
	switch {
	case in.Stopped || runningGroups == 0:
		return condition.Of(condition.MemberReplacementMixed, "what", "stops or starts the cluster")
	case from.Name != to.Name && minor > newestMinor:
		return condition.Of(condition.MemberReplacementMixed, "what", "upgrades Kubernetes")
	case slices.ContainsFunc(plan.Changes, changesEtcdVersion):
		return condition.Of(condition.MemberReplacementMixed, "what", "changes the version of etcd")
	}

	// Any node can be the etcd-manager leader, so all groups are checked. A group that stays launches the new instance from its
	// current template.
	if from.Name != to.Name {
		groups = slices.DeleteFunc(groups, func(g topology.AutoScalingGroup) bool { return g.Name == from.Name })
		groups = append(groups, to)
	}
	for _, g := range groups {
		if refusal := CheckEtcdManager(g.Tags[topology.TagGroup], g.BootFiles); refusal.IsSet() {
			return refusal
		}
	}
	return condition.Condition{}
}

func changesEtcdVersion(c diff.Change) bool {
	from, _ := c.EtcdVersions()
	return from != ""
}

// CheckEtcdManager returns a condition if the etcd-manager version in files, which a group's instances boot from, is unknown, or
// too old to replace a member whose volume is empty. Otherwise it returns the zero condition.
func CheckEtcdManager(instanceGroup string, files []topology.BootFile) condition.Condition {
	version := topology.EtcdManagerVersion(files)
	if version != "" && version >= topology.EtcdManagerReplacesMembers {
		return condition.Condition{}
	}

	return condition.Of(condition.EtcdManagerTooOld,
		"group", instanceGroup,
		"version", cmp.Or(version, "of an unknown version"),
		"least", topology.EtcdManagerReplacesMembers,
	)
}

// allowVacatedGroup lifts the ban on moving a control-plane group to another zone, or on deleting it, if its etcd members are
// leaving it or have already left.
func allowVacatedGroup(in diff.Input, plan *diff.Plan, change *diff.Change) {
	group, _ := change.Have.(topology.AutoScalingGroup)
	if change.Effect != diff.Forbid || group.Role != topology.ControlPlane || in.Stopped {
		return
	}

	volumes := topology.EtcdVolumes(in.Have)
	membersAreLeaving := in.Restoring || plan.ReplacesMembersOf(change.Ref)
	if !membersAreLeaving && !isVacated(group, volumes) {
		return
	}

	switch change.Reason.MessageID {
	case condition.ControlPlaneMoves:
		hasOtherForbiddenField := slices.ContainsFunc(change.Fields, func(f diff.FieldChange) bool {
			return f.Effect == diff.Forbid && f.Path != "subnets"
		})
		if !hasOtherForbiddenField && !hasInstanceInWantedZone(change.Want, in.Instances) {
			change.AllowAs(diff.InPlace)
		}
	case condition.EtcdScaleDown:
		if keepsEtcdMembership(in, *plan, volumes) {
			change.Effect = diff.Delete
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
func keepsEtcdMembership(in diff.Input, plan diff.Plan, volumes []topology.Volume) bool {
	renamesMember := func(c diff.Change) bool { return c.Effect == diff.Forbid && c.Has("members") }
	if slices.ContainsFunc(plan.Changes, renamesMember) {
		return false
	}
	return len(volumes) == 0 || len(topology.ControlPlaneGroups(in.Want)) >= len(volumes[0].Members)
}

// hasInstanceInWantedZone reports whether an instance of the group already runs in one of its desired zones. If so, the node
// has not moved, and only the group was edited in AWS.
func hasInstanceInWantedZone(want topology.Resource, instances []topology.Instance) bool {
	group, _ := want.(topology.AutoScalingGroup)
	return slices.ContainsFunc(topology.ActiveInstances(group.Ref(), instances), func(instance topology.Instance) bool {
		return slices.Contains(group.Zones, instance.Zone)
	})
}

// RefuseRename forbids creating an etcd volume that only renames the member of an existing control-plane node. The name is
// recorded on the volume and identifies the member in etcd, so the instance would wait for a volume that does not exist.
func RefuseRename(c *diff.Change, want, have topology.Topology) {
	volume, ok := c.Want.(topology.Volume)
	if !ok || c.Effect != diff.Create {
		return
	}

	groups := controlPlaneGroupsInZone(volume.Zone, want)
	if len(groups) == 0 || !slices.Equal(groups, controlPlaneGroupsInZone(volume.Zone, have)) {
		return
	}

	oldName := ""
	for _, existing := range topology.Of[topology.Volume](have) {
		if existing.EtcdCluster != volume.EtcdCluster {
			continue
		}
		if slices.Contains(existing.Members, volume.Member) {
			return // an existing member whose volume was lost
		}
		if _, wanted := want.Get(existing.Ref()); !wanted && existing.Zone == volume.Zone {
			oldName = existing.Member
		}
	}

	if oldName != "" {
		c.Refuse(condition.Of(condition.EtcdMemberRenamed, "member", oldName))
	}
}

// controlPlaneGroupsInZone returns the control-plane groups that run in the zone, sorted.
func controlPlaneGroupsInZone(zone string, t topology.Topology) []topology.Ref {
	var refs []topology.Ref
	for _, g := range topology.ControlPlaneGroups(t) {
		if slices.Contains(g.Zones, zone) {
			refs = append(refs, g.Ref())
		}
	}
	return topology.SortRefs(refs)
}
