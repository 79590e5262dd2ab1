package diff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// MinMembersToReplace is the smallest etcd cluster size at which etcd-manager replaces a member, and at which the remaining
// members still have quorum.
const MinMembersToReplace = 3

// A MemberReplacement gives the etcd members of one control-plane node new, empty volumes under the same names. The changes to
// those volumes have the effect [Replace], and point to the same MemberReplacement. See docs/adr/etcd-membership.md.
type MemberReplacement struct {
	// From is the group that runs the members now, in its actual state.
	From topology.AutoScalingGroup
	// To is the group that will run the members, in its desired state. It is either the same group or one that the plan
	// creates.
	To topology.AutoScalingGroup
}

// ReplacesMembersOf reports whether the plan replaces the etcd members on the group's node, which takes that node out of
// service.
func (p Plan) ReplacesMembersOf(group topology.Ref) bool {
	return slices.ContainsFunc(p.Changes, func(c Change) bool { return c.replacesMemberOf(group) })
}

// ReplacedVolumes returns the changes that replace etcd volumes on the group's node.
func (p Plan) ReplacedVolumes(group topology.Ref) []Change {
	return slices.DeleteFunc(slices.Clone(p.Changes), func(c Change) bool { return !c.replacesMemberOf(group) })
}

func (c Change) replacesMemberOf(group topology.Ref) bool {
	return c.Member != nil && c.Member.From.Ref() == group
}

// BeforeReplacements returns want with the pending member replacements undone, so that those control-plane groups and volumes are
// where they run now. The check of etcd quorum must observe these nodes, not ones that do not exist yet. The result may have
// dangling references.
func (p Plan) BeforeReplacements(want topology.Topology) topology.Topology {
	for _, change := range p.Changes {
		if change.Member == nil {
			continue
		}

		old, _ := change.Have.(topology.Volume)
		want = want.Swap(change.Member.To.Ref(), change.Member.From)
		for _, volume := range topology.EtcdVolumes(want) {
			// A volume that was lost, or that was replaced before a crash, is put in the same zone as the other volumes of its
			// node.
			isOnSameNode := volume.Member == old.Member && slices.Contains(change.Member.To.Zones, volume.Zone)
			if volume.Ref() == change.Ref || isOnSameNode {
				volume.Zone = old.Zone
				want = want.Swap(volume.Ref(), volume)
			}
		}
	}
	return want
}

// requestedReplacement returns a change to the "id" field if quorate.dev/replace-volume names the volume. The change starts out
// forbidden; planMemberReplacements allows it if the member can be replaced.
func (p Policy) requestedReplacement(ref topology.Ref) []FieldChange {
	id := p.ReplaceVolumes[ref]
	if id == "" {
		return nil
	}

	return []FieldChange{{
		Path:   "id",
		Have:   id,
		Want:   "a new volume",
		Effect: Forbid,
		Reason: condition.Of(condition.MemberNotReplaceable, "volume", id),
	}}
}

// needsNewVolume reports whether c is forbidden only because AWS cannot apply it to an existing volume. Removing encryption
// does not qualify: in an account that encrypts by default, the volumes would be replaced forever.
func (p Policy) needsNewVolume(c Change) bool {
	want, isVolume := c.Want.(topology.Volume)
	if !isVolume || c.Effect != Forbid || len(c.Fields) == 0 {
		return false
	}

	isUnrequestedShrink := c.Has("sizeGiB") && p.Enlarged[c.Ref] && p.ReplaceVolumes[c.Ref] == ""
	if isUnrequestedShrink {
		return false
	}

	for _, f := range c.Fields {
		addsEncryption := f.Path == "encrypted" && want.Encrypted
		isFixedByNewVolume := addsEncryption || slices.Contains([]string{"id", "zone", "sizeGiB", "kmsKey"}, f.Path)
		if f.Effect == Forbid && !isFixedByNewVolume {
			return false
		}
	}
	return true
}

// planMemberReplacements turns the changes that AWS cannot apply to an existing volume into etcd member replacements, where that
// is safe. If etcd has too few members, the changes stay forbidden.
func (p Policy) planMemberReplacements(plan *Plan, have topology.Topology, instances []topology.Instance) {
	if p.Restoring {
		for i := range plan.Changes {
			change := &plan.Changes[i]
			p.allowVacatedGroup(plan, change, have, instances)
			if p.needsNewVolume(*change) {
				change.allowAs(Replace) // the restore replaces the volume
			}
		}
		return
	}
	if !hasMembersToSpare(have) {
		return
	}

	volumesByGroup := topology.EtcdVolumesByGroup(have, func(v topology.Volume) topology.Ref {
		i := slices.IndexFunc(instances, func(instance topology.Instance) bool { return instance.ID == p.AttachedTo[v.Ref()] })
		if i >= 0 && instances[i].Role == topology.ControlPlane {
			return instances[i].Group
		}
		return topology.Ref{}
	})
	mustBeReplaced := func(v topology.Volume) bool { return p.needsNewVolume(plan.Change(v.Ref())) }
	for _, ref := range slices.SortedFunc(maps.Keys(volumesByGroup), topology.CompareRefs) {
		from, _ := topology.Find[topology.AutoScalingGroup](have, ref)
		if slices.ContainsFunc(volumesByGroup[ref], mustBeReplaced) {
			p.planNodeReplacement(plan, have, from, volumesByGroup[ref])
		}
	}

	// The groups come last, because a replacement that is planned above vacates its group.
	for i := range plan.Changes {
		p.allowVacatedGroup(plan, &plan.Changes[i], have, instances)
	}
}

// hasMembersToSpare reports whether every etcd cluster is large enough to have a member replaced.
func hasMembersToSpare(have topology.Topology) bool {
	volumes := topology.EtcdVolumes(have)
	return len(volumes) > 0 && every(volumes, func(v topology.Volume) bool { return len(v.Members) >= MinMembersToReplace })
}

// planNodeReplacement plans the replacement of those volumes of one control-plane node that need it. If the replacement is not
// possible, their changes stay forbidden and get the reason.
func (p Policy) planNodeReplacement(plan *Plan, have topology.Topology, from topology.AutoScalingGroup, volumes []topology.Volume) {
	to, refusal := p.findDestinationGroup(*plan, from, volumes)
	if !refusal.IsSet() {
		refusal = p.checkReplacement(*plan, have, from, to)
	}

	if refusal.IsSet() {
		p.explainRefusedReplacement(plan, from.Ref(), volumes, refusal)
		return
	}

	member := &MemberReplacement{From: from, To: to}
	for i := range plan.Changes {
		change := &plan.Changes[i]
		if p.mustReplaceOneOf(volumes, *change) {
			change.allowAs(Replace)
			change.Reason = describeReplacement(*change, *member)
			change.Member = member
		}
	}
}

// explainRefusedReplacement makes refusal the only reason of the forbidden changes that a node's replacement would have allowed.
func (p Policy) explainRefusedReplacement(plan *Plan, group topology.Ref, volumes []topology.Volume, refusal condition.Condition) {
	for i := range plan.Changes {
		change := &plan.Changes[i]
		isForbiddenGroupChange := change.Ref == group && change.Effect == Forbid
		if !isForbiddenGroupChange && !p.mustReplaceOneOf(volumes, *change) {
			continue
		}

		change.Reason = refusal
		for j := range change.Fields {
			change.Fields[j].Reason = condition.Condition{}
		}
	}
}

// mustReplaceOneOf reports whether c changes one of the volumes in a way that needs a new volume.
func (p Policy) mustReplaceOneOf(volumes []topology.Volume, c Change) bool {
	isListed := slices.ContainsFunc(volumes, func(v topology.Volume) bool { return v.Ref() == c.Ref })
	return isListed && p.needsNewVolume(c)
}

func describeReplacement(change Change, replacement MemberReplacement) condition.Condition {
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
func (p Policy) findDestinationGroup(
	plan Plan,
	from topology.AutoScalingGroup,
	volumes []topology.Volume,
) (topology.AutoScalingGroup, condition.Condition) {
	var zones, members []string
	for _, volume := range volumes {
		if want, wanted := topology.Find[topology.Volume](p.want, volume.Ref()); wanted {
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

	if same, stays := topology.Find[topology.AutoScalingGroup](p.want, from.Ref()); stays {
		if !slices.Contains(same.Zones, zones[0]) {
			return topology.AutoScalingGroup{}, mustMoveTogether
		}
		return same, condition.Condition{}
	}

	// The group is no longer desired, so the members need a new group in their zone that no other node moves to.
	for _, group := range topology.ControlPlaneGroups(p.want) {
		taken := slices.ContainsFunc(plan.Changes, func(c Change) bool { return c.Member != nil && c.Member.To.Name == group.Name })
		if plan.Change(group.Ref()).Effect == Create && slices.Contains(group.Zones, zones[0]) && !taken {
			return group, condition.Condition{}
		}
	}
	return topology.AutoScalingGroup{}, mustMoveTogether
}

// checkReplacement returns the reason why the members cannot be replaced now, or the zero condition. A replacement cannot be
// combined with scaling the cluster to or from zero, or with a version change, and every etcd-manager must be recent enough to
// accept an empty volume.
func (p Policy) checkReplacement(plan Plan, have topology.Topology, from, to topology.AutoScalingGroup) condition.Condition {
	groups := topology.ControlPlaneGroups(have)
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
	case p.Stopped || runningGroups == 0:
		return condition.Of(condition.MemberReplacementMixed, "what", "stops or starts the cluster")
	case from.Name != to.Name && minor > newestMinor:
		return condition.Of(condition.MemberReplacementMixed, "what", "upgrades Kubernetes")
	case slices.ContainsFunc(plan.Changes, func(c Change) bool { return c.etcdVersionField() != nil }):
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
