package diff

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// MinMembersToReplace is the smallest etcd cluster in which etcd-manager replaces a member, and in which the others are a majority.
const MinMembersToReplace = 3

// A MemberReplacement gives the etcd members of one control-plane node new, empty volumes under the same names. The changes
// of those volumes have the effect [Replace], and share one value. See ADR 46.
type MemberReplacement struct {
	// From is the group that has the members now, as AWS has it.
	From topology.AutoScalingGroup
	// To is the group that gets them, as it is wanted. It is the same group, or one that the plan creates.
	To topology.AutoScalingGroup
}

// ReplacesMembersOf reports whether the plan takes the node of a group out to replace its etcd members.
func (p Plan) ReplacesMembersOf(group topology.Ref) bool {
	return slices.ContainsFunc(p.Changes, func(c Change) bool { return c.Member != nil && c.Member.From.Ref() == group })
}

// ReplacedVolumes are the changes of the volumes that are replaced on the node of a group.
func (p Plan) ReplacedVolumes(group topology.Ref) []Change {
	return slices.DeleteFunc(slices.Clone(p.Changes), func(c Change) bool { return c.Member == nil || c.Member.From.Ref() != group })
}

// BeforeReplacements returns want with the control-plane nodes that are yet to be replaced where they run now. The gate
// must observe that, and not nodes that do not exist. The result may refer to resources that it lacks.
func (p Plan) BeforeReplacements(want topology.Topology) topology.Topology {
	for _, c := range p.Changes {
		if c.Member == nil {
			continue
		}
		old, _ := c.Have.(topology.Volume)
		want = want.Swap(c.Member.To.Ref(), c.Member.From)
		for _, v := range topology.EtcdVolumes(want) {
			// A volume that was lost, or replaced before a crash, stays with the others of its node.
			if v.Ref() == c.Ref || v.Member == old.Member && slices.Contains(c.Member.To.Zones, v.Zone) {
				v.Zone = old.Zone
				want = want.Swap(v.Ref(), v)
			}
		}
	}
	return want
}

// requestedReplacement is the field of a volume that quorate.dev/replace-volume names.
func (p Policy) requestedReplacement(ref topology.Ref) []FieldChange {
	id := p.ReplaceVolumes[ref]
	if id == "" {
		return nil
	}
	return []FieldChange{{Path: "id", Have: id, Want: "a new volume", Effect: Forbid, Reason: condition.Of(condition.MemberNotReplaceable, "volume", id)}}
}

// needsNewVolume reports whether the table forbids a change only because AWS cannot make it to an existing volume.
// Encryption is never removed: an account that encrypts by default would have its volumes replaced for ever.
func (p Policy) needsNewVolume(c Change) bool {
	want, isVolume := c.Want.(topology.Volume)
	shrinksUnasked := c.Has("sizeGiB") && p.Enlarged[c.Ref] && p.ReplaceVolumes[c.Ref] == ""
	if !isVolume || c.Effect != Forbid || len(c.Fields) == 0 || shrinksUnasked {
		return false
	}
	return !slices.ContainsFunc(c.Fields, func(f FieldChange) bool {
		possible := slices.Contains([]string{"id", "zone", "sizeGiB", "kmsKey"}, f.Path) || f.Path == "encrypted" && want.Encrypted
		return f.Effect == Forbid && !possible
	})
}

// planMemberReplacements turns the changes that AWS cannot make to a volume into replacements of its member, where that is
// safe. With too few members they stay forbidden for the reason in the table.
func (p Policy) planMemberReplacements(plan *Plan, have topology.Topology, instances []topology.Instance) {
	if p.Restoring {
		for i := range plan.Changes {
			p.allowVacatedGroup(plan, &plan.Changes[i], have, instances)
			if c := &plan.Changes[i]; p.needsNewVolume(*c) {
				c.allow(Replace) // the restore does it
			}
		}
	}
	if p.Restoring || !p.hasMembersToSpare(have) {
		return
	}
	seats := topology.SeatsOf(have, func(v topology.Volume) topology.Ref {
		if i := slices.IndexFunc(instances, func(m topology.Instance) bool { return m.ID == p.Holders[v.Ref()] }); i >= 0 && instances[i].Role == topology.ControlPlane {
			return instances[i].Group
		}
		return topology.Ref{}
	})
	for _, ref := range slices.SortedFunc(maps.Keys(seats), topology.CompareRefs) {
		from, _ := topology.Find[topology.AutoScalingGroup](have, ref)
		if slices.ContainsFunc(seats[ref], func(v topology.Volume) bool { return p.needsNewVolume(plan.Change(v.Ref())) }) {
			p.planNode(plan, have, from, seats[ref])
		}
	}
	for i := range plan.Changes {
		p.allowVacatedGroup(plan, &plan.Changes[i], have, instances)
	}
}

func (p Policy) hasMembersToSpare(have topology.Topology) bool {
	volumes := topology.EtcdVolumes(have)
	return len(volumes) > 0 && !slices.ContainsFunc(volumes, func(v topology.Volume) bool { return len(v.Members) < MinMembersToReplace })
}

func (p Policy) planNode(plan *Plan, have topology.Topology, from topology.AutoScalingGroup, volumes []topology.Volume) {
	to, refusal := p.findSuccessor(*plan, from, volumes)
	if refusal.Code == "" {
		refusal = p.checkReplacement(*plan, have, from, to)
	}
	member := &MemberReplacement{From: from, To: to}
	for i := range plan.Changes {
		c := &plan.Changes[i]
		switch ofNode := slices.ContainsFunc(volumes, func(v topology.Volume) bool { return v.Ref() == c.Ref }); {
		case ofNode && p.needsNewVolume(*c) && refusal.Code == "":
			c.allow(Replace)
			c.Member, c.Reason = member, describeReplacement(*c, *member)
		case refusal.Code != "" && (ofNode && p.needsNewVolume(*c) || c.Ref == from.Ref() && c.Effect == Forbid):
			c.Reason = refusal
			for j := range c.Fields {
				c.Fields[j].Reason = condition.Condition{}
			}
		}
	}
}

// allow gives the forbidden fields of a change another effect.
func (c *Change) allow(effect Effect) {
	for i, f := range c.Fields {
		if f.Effect == Forbid {
			c.Fields[i].Effect, c.Fields[i].Reason = effect, condition.Condition{}
		}
	}
	c.Effect = None
	c.Reason = condition.Condition{}
	c.settle()
}

func describeReplacement(c Change, m MemberReplacement) condition.Condition {
	old, _ := c.Have.(topology.Volume)
	return condition.Of(condition.MemberReplaced, "member", old.Member, "etcd", old.EtcdCluster, "from", old.Zone, "to", m.To.Zones[0])
}

// findSuccessor returns the group that is to run the members of a node. The manifests do not decide that: any control-plane
// instance of a zone attaches any volume in it.
func (p Policy) findSuccessor(plan Plan, from topology.AutoScalingGroup, volumes []topology.Volume) (topology.AutoScalingGroup, condition.Condition) {
	var zones, members []string
	for _, v := range volumes {
		if want, wanted := topology.Find[topology.Volume](p.want, v.Ref()); wanted {
			zones = append(zones, want.Zone)
			members = append(members, fmt.Sprintf("%s of etcd %s", v.Member, v.EtcdCluster))
		}
	}
	split := condition.Of(condition.MembersMoveTogether, "group", from.Tags[topology.TagGroup], "members", text(members))
	if len(slices.Compact(zones)) != 1 {
		return topology.AutoScalingGroup{}, split
	}
	if same, stays := topology.Find[topology.AutoScalingGroup](p.want, from.Ref()); stays {
		if !slices.Contains(same.Zones, zones[0]) {
			return same, split
		}
		return same, condition.Condition{}
	}
	for _, g := range topology.ControlPlaneGroups(p.want) {
		taken := slices.ContainsFunc(plan.Changes, func(c Change) bool { return c.Member != nil && c.Member.To.Name == g.Name })
		if plan.Change(g.Ref()).Effect == Create && slices.Contains(g.Zones, zones[0]) && !taken {
			return g, condition.Condition{}
		}
	}
	return topology.AutoScalingGroup{}, split
}

// checkReplacement says why etcd-manager would not take the empty volume in; zero if it would.
func (p Policy) checkReplacement(plan Plan, have topology.Topology, from, to topology.AutoScalingGroup) condition.Condition {
	groups := topology.ControlPlaneGroups(have)
	newest := 0
	running := 0
	for _, g := range groups {
		minor, _ := topology.Minor(g.KubernetesVersion)
		newest = max(newest, minor)
		running = running + min(g.Max, 1)
	}
	minor, _ := topology.Minor(to.KubernetesVersion)
	switch {
	case p.Stopped || running == 0:
		return condition.Of(condition.MemberReplacementMixed, "what", "stops or starts the cluster")
	case from.Name != to.Name && minor > newest:
		return condition.Of(condition.MemberReplacementMixed, "what", "upgrades Kubernetes")
	case slices.ContainsFunc(plan.Changes, func(c Change) bool {
		return slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return c.Ref.Kind == topology.KindStoreFile && f.Setting == "etcdVersion" })
	}):
		return condition.Of(condition.MemberReplacementMixed, "what", "changes the version of etcd")
	}
	// Any node may lead the managers. A group that stays launches the new instance from the template that it has.
	if from.Name != to.Name {
		groups = append(slices.DeleteFunc(groups, func(g topology.AutoScalingGroup) bool { return g.Name == from.Name }), to)
	}
	for _, g := range groups {
		if refusal := CheckEtcdManager(g.Tags[topology.TagGroup], g.BootFiles); refusal.Code != "" {
			return refusal
		}
	}
	return condition.Condition{}
}

// CheckEtcdManager returns a condition unless instances that boot from the files replace a member whose volume is empty.
func CheckEtcdManager(instanceGroup string, files []topology.BootFile) condition.Condition {
	switch version := topology.EtcdManagerVersion(files); {
	case version == "":
		return condition.Of(condition.EtcdManagerTooOld, "group", instanceGroup, "version", "of an unknown version", "least", topology.EtcdManagerReplacesMembers)
	case version < topology.EtcdManagerReplacesMembers:
		return condition.Of(condition.EtcdManagerTooOld, "group", instanceGroup, "version", version, "least", topology.EtcdManagerReplacesMembers)
	}
	return condition.Condition{}
}

// allowVacatedGroup lets a control-plane group change its zone, or be deleted, if its members leave it or have left it.
func (p Policy) allowVacatedGroup(plan *Plan, c *Change, have topology.Topology, instances []topology.Instance) {
	group, _ := c.Have.(topology.AutoScalingGroup)
	if c.Effect != Forbid || group.Role != topology.ControlPlane || p.Stopped {
		return
	}
	volumes := topology.EtcdVolumes(have)
	hasVolume := slices.ContainsFunc(volumes, func(v topology.Volume) bool { return slices.Contains(group.Zones, v.Zone) })
	vacated := p.Restoring || !hasVolume || group.Min == 0 && group.Max > 0
	if !plan.ReplacesMembersOf(c.Ref) && !vacated {
		return
	}
	switch c.Reason.Code {
	case condition.ControlPlaneMoves:
		if !slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return f.Effect == Forbid && f.Path != "subnets" }) && !hasInstanceIn(c.Want, instances) {
			c.allow(InPlace)
		}
	case condition.EtcdMembersLeave:
		renames := slices.ContainsFunc(plan.Changes, func(other Change) bool { return other.Effect == Forbid && other.Has("members") })
		if renames || len(volumes) > 0 && len(topology.ControlPlaneGroups(p.want)) < len(volumes[0].Members) {
			return
		}
		c.Effect = Delete
		c.Reason = condition.Of(condition.NoLongerWanted)
	}
}

// hasInstanceIn reports that the instance of a group already runs in the wanted zone: then only the group was edited in AWS.
func hasInstanceIn(want topology.Resource, instances []topology.Instance) bool {
	group, _ := want.(topology.AutoScalingGroup)
	return slices.ContainsFunc(topology.Members(group.Ref(), instances), func(m topology.Instance) bool { return slices.Contains(group.Zones, m.Zone) })
}
