package diff

import (
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

// An Effect is what applying a change does to a resource. Effects are ordered: if the fields of a resource have different
// effects, the highest one applies.
type Effect int

const (
	// None means that nothing differs.
	None Effect = iota
	// Create creates the resource.
	Create
	// InPlace updates the resource without touching any instance.
	InPlace
	// Roll replaces the instances of a group in a rolling update. Before it terminates a control-plane instance, Quorate checks
	// that etcd would keep quorum. Only [Change.Old] says which instances go: an empty or a held group rolls out a template with none.
	Roll
	// Replace deletes the resource and creates a new one in its place.
	Replace
	// Delete deletes the resource.
	Delete
	// Retire deletes an etcd volume once a snapshot of it has completed. It appears only in a plan that deletes the whole
	// cluster.
	Retire
	// Forbid marks a change that is refused. Its reason says why, and what to do instead.
	Forbid
)

var effectNames = map[Effect]string{
	None:    "none",
	Create:  "create",
	InPlace: "in-place",
	Roll:    "roll",
	Replace: "replace",
	Delete:  "delete",
	Retire:  "retire",
	Forbid:  "forbid",
}

func (e Effect) String() string { return effectNames[e] }

// MarshalText writes the effect's name.
func (e Effect) MarshalText() ([]byte, error) { return []byte(e.String()), nil }

// A Change is the difference between the desired and the actual state of one resource.
type Change struct {
	Ref    topology.Ref
	Effect Effect
	// Fields lists the fields that differ. It is empty if the whole resource is created or deleted.
	Fields []FieldChange
	// Reason explains the effect, where the fields alone do not.
	Reason condition.Condition

	// Old lists the instances of a group that are to be replaced, oldest first, including those in a warm pool. Only
	// package diff/nodes decides which instances are old.
	Old []OldInstance
	// Relabeled lists the instances of a group that stay, and get new tags or node labels, oldest first.
	Relabeled []RelabeledInstance `json:"-"`
	// OutdatedLabels are the sorted keys of the tags whose node labels some of those instances have, and lose or get another value for.
	OutdatedLabels []string `json:"-"`
	// Disrupted is how many instances Karpenter replaces or removes by itself, once this change has written its addon.
	Disrupted int
	// Terminations are the ways in which Auto Scaling ends instances by itself after the change of a group or a scaling policy.
	Terminations []Termination `json:"-"`

	// Revokes is set on the deletion of a security group rule that only revokes outside access: no node needs the rule, and no
	// client needs it while moving to another endpoint. Quorate applies such a deletion without waiting for instances to be
	// replaced.
	Revokes bool
	// Permanent is set on the creation of a resource whose deletion by a revert would be refused.
	Permanent bool `json:"-"`
	// DropsControllerAddress is set if a group's old nodes expect an IP address in the certificate of kops-controller, and its new ones
	// do not; see [topology.Bootstrap.ExpectsAddress].
	DropsControllerAddress bool `json:"-"`
	// Member is set if an etcd volume is replaced by an empty one. It names the groups that run the etcd member before and after.
	Member *MemberReplacement

	// Keysets is set if the change is a step of a key rotation. It then has neither Want nor Have.
	Keysets kopskeyset.Write `json:"-"`

	// Want is nil for Delete, and Have is nil for Create.
	Want, Have topology.Resource
}

// Partial returns the in-place change from c.Have to want, which is an intermediate state between c.Have and c.Want.
func (c Change) Partial(want topology.Resource) Change {
	fields := Compare(want, c.Have)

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
func (c Change) Has(path string) bool { return c.Field(path) != nil }

// HasPrefix reports whether the change includes a field whose path starts with prefix.
func (c Change) HasPrefix(prefix string) bool {
	return slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return strings.HasPrefix(f.Path, prefix) })
}

// Field returns the element of c.Fields with this path, so that the caller can modify it, or nil if there is none.
func (c Change) Field(path string) *FieldChange {
	i := slices.IndexFunc(c.Fields, func(f FieldChange) bool { return f.Path == path })
	if i < 0 {
		return nil
	}
	return &c.Fields[i]
}

// Refuse marks the change as refused for the given reason.
func (c *Change) Refuse(reason condition.Condition) {
	c.Effect = Forbid
	c.Reason = reason
}

// UpdateEffect raises c.Effect to the strongest effect among c.Fields (in place < roll < replace < forbid), and takes the reason
// from that field.
func (c *Change) UpdateEffect() {
	for _, f := range c.Fields {
		if f.Effect <= c.Effect {
			continue
		}

		c.Effect = f.Effect
		c.Reason = f.Reason
		if f.CutsAccess() {
			c.Reason = condition.Condition{} // this reason is shown next to the field instead
		}
	}
}

// RecomputeEffect derives c.Effect and c.Reason from c.Fields again. Unlike UpdateEffect, it can lower the effect.
func (c *Change) RecomputeEffect() {
	c.Effect = None
	c.Reason = condition.Condition{}
	c.UpdateEffect()
}

// AllowAs gives every forbidden field of the change the given effect instead, and recomputes the effect of the change.
func (c *Change) AllowAs(effect Effect) {
	for i, f := range c.Fields {
		if f.Effect == Forbid {
			c.Fields[i].Effect = effect
			c.Fields[i].Reason = condition.Condition{}
		}
	}
	c.RecomputeEffect()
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

// Refuse marks the field change as refused for the given reason.
func (f *FieldChange) Refuse(reason condition.Condition) {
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
	want, wantErr := strconv.Atoi(f.Want)
	have, haveErr := strconv.Atoi(f.Have)
	if wantErr != nil || haveErr != nil {
		return 0, 0, false
	}
	return want, have, true
}

// DropField removes the field with this path. It leaves the effect as it is.
func (c *Change) DropField(path string) {
	c.Fields = slices.DeleteFunc(c.Fields, func(f FieldChange) bool { return f.Path == path })
}
