package diff

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A Plan lists every difference between the desired state and AWS, sorted by [topology.CompareRefs]. Package apply/order
// decides the order in which the changes are applied.
type Plan struct {
	Cluster string
	Region  string
	Changes []Change

	// Kept lists the resources that are no longer in the manifests but are not deleted.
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

// A Change is the difference between the desired and the actual state of one resource.
type Change struct {
	Ref    topology.Ref
	Effect Effect
	// Fields lists the fields that differ. It is empty if the whole resource is created or deleted.
	Fields []FieldChange
	// Reason explains the effect, where the fields alone do not.
	Reason condition.Condition

	// Old lists the instances of a group that are to be replaced, oldest first, including those in a warm pool. No other
	// package decides which instances are old.
	Old []OldInstance
	// Disrupted is how many instances Karpenter replaces or removes by itself, once this change has written its addon.
	Disrupted int

	// Revokes is set on the deletion of a security group rule that only revokes outside access: no node needs the rule, and no
	// client needs it while moving to another endpoint. Quorate applies such a deletion without waiting for instances to be
	// replaced.
	Revokes bool
	// Member is set if an etcd volume is replaced by an empty one. It names the groups that run the etcd member before and after.
	Member *MemberReplacement

	// Want is nil for Delete, and Have is nil for Create.
	Want, Have topology.Resource
	// OmittedSettings are the paths that [Change.Settings] leaves out. Only [Change.Split] sets them.
	OmittedSettings []string
}

// A FieldChange is a field that differs, with its actual and desired values formatted for display.
type FieldChange struct {
	Path   string `json:"path"`
	Have   string `json:"have"`
	Want   string `json:"want"`
	Effect Effect `json:"-"`
	// Setting is the path of the setting within a YAML file, and Topic is the component that it configures. Code must match on
	// these two, because the Path of a setting is only a display label.
	Setting, Topic string `json:"-"`
	// Reason explains the effect, if needed. For Forbid, it says why the change is refused and what to do instead.
	Reason condition.Condition `json:"-"`
}

// forbid marks the field change as refused for the given reason.
func (f *FieldChange) forbid(reason condition.Condition) {
	f.Effect = Forbid
	f.Reason = reason
}

// IsOpaque reports whether the old and the new value of a setting look the same: both are hidden, counted or empty.
func (f FieldChange) IsOpaque() bool {
	return f.Setting != "" && strings.TrimSuffix(f.Want, changedSuffix) == f.Have
}

func (f FieldChange) isTag() bool { return strings.HasPrefix(f.Path, "tags[") }

// intValues returns both values as numbers. ok is false unless both are integers.
func (f FieldChange) intValues() (want, have int, ok bool) {
	want, err := strconv.Atoi(f.Want)
	if err != nil {
		return 0, 0, false
	}
	have, err = strconv.Atoi(f.Have)
	if err != nil {
		return 0, 0, false
	}
	return want, have, true
}

// Kept is a resource that is no longer in the manifests but is not deleted.
type Kept struct {
	Ref    topology.Ref `json:"ref"`
	Reason string       `json:"reason"`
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

// Forbidden returns the changes that are refused. If there are any, no part of the plan is applied.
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

// Partial returns the in-place change from c.Have to want, which is an intermediate state between c.Have and c.Want.
func (c Change) Partial(want topology.Resource) Change {
	fields := kindRules[c.Ref.Kind].compare(want, c.Have)

	// Keep only the fields that c has. The plan may have dropped a difference, such as a tag that a user added.
	fields = slices.DeleteFunc(fields, func(f FieldChange) bool { return f.Effect != InPlace || !c.Has(f.Path) })
	return Change{Ref: c.Ref, Effect: InPlace, Want: want, Have: c.Have, Fields: fields}
}

// RestoresEtcd reports whether the change replaces the data of etcd with a backup.
func (c Change) RestoresEtcd() bool {
	return c.Ref.Kind == topology.KindEtcdData && c.Effect == Replace
}

// ChangesTemplateVersion reports whether the change switches a group to another launch template version.
func (c Change) ChangesTemplateVersion() bool {
	return c.Has("template") || c.Has("launchTemplate")
}

// Has reports whether the change includes the field with this path.
func (c Change) Has(path string) bool {
	return slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return f.Path == path })
}

// HasPrefix reports whether the change includes a field whose path starts with prefix.
func (c Change) HasPrefix(prefix string) bool {
	return slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return strings.HasPrefix(f.Path, prefix) })
}

// field returns the element of c.Fields with this path, so that the caller can modify it, or nil if there is none.
func (c Change) field(path string) *FieldChange {
	i := slices.IndexFunc(c.Fields, func(f FieldChange) bool { return f.Path == path })
	if i < 0 {
		return nil
	}
	return &c.Fields[i]
}

// forbid marks the change as refused for the given reason.
func (c *Change) forbid(reason condition.Condition) {
	c.Effect = Forbid
	c.Reason = reason
}

func (p *Plan) addNote(ref topology.Ref, text string) {
	p.Notes = append(p.Notes, Note{Ref: ref, Text: text})
}

func (p *Plan) warnf(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}
