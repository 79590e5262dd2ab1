package diff

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Plan lists every difference between the desired state and AWS, sorted by [topology.CompareRefs]. Package apply/order
// decides the order in which the changes are applied.
type Plan struct {
	Cluster string
	Region  string
	Changes []Change

	// Kept lists what is no longer in the manifests but is not deleted.
	Kept []Kept
	// Unmanaged lists the items that were added outside Quorate and that the plan leaves alone.
	Unmanaged []Unmanaged
	// Security lists the security-sensitive changes in the manifests. If there are any, [Plan.Risks] includes [RiskSecurity].
	Security []SecurityFinding
	// Warnings are about resources that differ and have a lifecycle override, and about access that Quorate may lose.
	Warnings []string

	// Instances lists the instances that are terminated with the cluster. It is empty unless the plan deletes the whole cluster.
	Instances []topology.Instance
	// isTeardown is set only by [Teardown], which plans the deletion of the whole cluster. It has no setter, so that no other
	// plan can delete an etcd volume.
	isTeardown bool

	// relaxedGroups lists the groups whose rolling update settings are more permissive than those of the last commit that Quorate
	// accepted.
	relaxedGroups []topology.InstanceGroup
	// NeedlessPins lists the groups that Terraform or a user has pinned to a version, although $Latest has the same, desired content.
	NeedlessPins []topology.Ref
	// ParallelGroups is how many worker groups may roll at once. Zero means one.
	ParallelGroups int

	// Held lists, by group, the instances that would be replaced if the group did not have drainAndTerminate: false.
	// They are not in [Change.Old]. A group without such instances has no entry.
	Held map[topology.Ref][]OldInstance
	// LostSettings lists the settings that nodes keep although their group has lost them, sorted by group.
	LostSettings []LostSetting
	// LeftToKarpenter has the IDs of Karpenter's outdated instances that the plan neither replaces nor holds: Karpenter has found
	// them drifted, or they belong to no group of the manifests.
	LeftToKarpenter []string
	// Blocked has a condition for each group whose instances should be replaced, but cannot be: its image is deregistered, or
	// they are held and an upgrade needs newer ones.
	Blocked []condition.Condition
	// addonRolls are the rolling updates that later plans will have, once this plan's addon updates have marked nodes as needing
	// an update.
	addonRolls []Change

	// Notes are informational messages that require no change now.
	Notes []Note
	// UpgradeStep is nil unless an upgrade spans several Kubernetes minor versions. The plan then goes only to the next minor
	// version, which UpgradeStep describes.
	UpgradeStep *UpgradeStep
}

// IsTeardown reports whether the plan deletes the whole cluster, that is, whether [Teardown] created it.
func (p Plan) IsTeardown() bool { return p.isTeardown }

// A Note is an informational message about one resource.
type Note struct {
	Ref  topology.Ref `json:"ref"`
	Text string       `json:"text"`
}

// Refuse adds a forbidden change for ref, which blocks the plan until an operator has fixed the cause. It replaces any existing
// change for ref. There need not be one, for example for a missing hosted zone.
func (p *Plan) Refuse(ref topology.Ref, reason condition.Condition) {
	p.setChange(Change{Ref: ref, Effect: Forbid, Reason: reason})
	slices.SortFunc(p.Changes, compareChanges)
}

// setChange appends a change, and removes any other for the same resource. The caller sorts the changes afterwards.
func (p *Plan) setChange(change Change) {
	p.Changes = slices.DeleteFunc(p.Changes, func(other Change) bool { return other.Ref == change.Ref })
	p.Changes = append(p.Changes, change)
}

func compareChanges(a, b Change) int { return topology.CompareRefs(a.Ref, b.Ref) }

// Empty reports whether there is nothing to change.
func (p Plan) Empty() bool { return len(p.Changes) == 0 }

// Forbidden returns the changes that are refused. If there are any, nothing but [Plan.Growth] is applied.
func (p Plan) Forbidden() []Change {
	return slices.DeleteFunc(slices.Clone(p.Changes), func(c Change) bool { return c.Effect != Forbid })
}

// Change returns the change for a resource, or the zero Change if there is none.
func (p Plan) Change(ref topology.Ref) Change {
	i := slices.IndexFunc(p.Changes, func(c Change) bool { return c.Ref == ref })
	if i < 0 {
		return Change{}
	}
	return p.Changes[i]
}

func (p *Plan) addNote(ref topology.Ref, text string) {
	p.Notes = append(p.Notes, Note{Ref: ref, Text: text})
}

func (p *Plan) warnf(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}
