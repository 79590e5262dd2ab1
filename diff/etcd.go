package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// MinMembersToReplace is the smallest etcd cluster size at which etcd-manager replaces a member, and at which the remaining
// members still have quorum.
const MinMembersToReplace = 3

// A MemberReplacement gives the etcd members of one control-plane node new, empty volumes under the same names. The changes to
// those volumes have the effect [Replace], and point to the same MemberReplacement. See docs/development/design.md#members-of-etcd.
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

// GrowsEtcdFromOneMember reports whether the change adds members to an etcd cluster that has only one, in the tag of its volume
// or in the count that etcd-manager reads.
func (c Change) GrowsEtcdFromOneMember() bool {
	if have, exists := c.Have.(topology.Volume); exists {
		want, _ := c.Want.(topology.Volume)
		return len(have.Members) == 1 && len(want.Members) > 1
	}

	return slices.ContainsFunc(c.Fields, func(f FieldChange) bool {
		want, have, areNumbers := f.intValues()
		growsFromOne := areNumbers && have == 1 && want > 1
		return f.Setting == "memberCount" && growsFromOne
	})
}

// EtcdVersions returns the version of etcd before and after the change. Both are empty unless the change tells etcd-manager to
// run another version. Writing the version into a damaged file that names none is no such change.
func (c Change) EtcdVersions() (from, to string) {
	i := slices.IndexFunc(c.Fields, func(f FieldChange) bool { return f.Setting == "etcdVersion" && f.Have != "" })
	if c.Ref.Kind != topology.KindStoreFile || i < 0 {
		return "", ""
	}
	return c.Fields[i].Have, c.Fields[i].Want
}
