package diff

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// An OldInstance is an instance that is to be replaced.
type OldInstance struct {
	topology.Instance
	// Reason is the reason for the replacement, worded to follow "it was", such as "made from an older template".
	Reason string
	// Surplus is set if the instance is terminated without a replacement.
	Surplus bool
	// Outdated is set if the instance was launched from another template than its group's desired one. It is not set for an
	// instance that is merely too old, or that has been detached from its group to make AWS launch a replacement.
	Outdated bool
	// LeftFromSurge is set if the instance is up to date, and only goes so that a raised group returns to its size.
	LeftFromSurge bool
	// NewType is the instance type of the replacement. It is empty if that is the same, or up to a mixed instances policy.
	NewType string
	// NewImage is the image of the replacement. It is empty if that is the same, or if the instance's own is unknown.
	NewImage string `json:"-"`
	// EnlargedVolumes lists the instance's etcd volumes that were or will be enlarged, in their desired state. Only the replacement
	// instance can use the new size.
	EnlargedVolumes []topology.Volume
}

// IsSurge reports whether the instance runs beyond the size of its group, so that no other is launched for it.
func (o OldInstance) IsSurge() bool { return o.LeftFromSurge || !o.Detached.IsZero() }

// ContainsInstance reports whether old contains the instance.
func ContainsInstance(old []OldInstance, instance topology.Instance) bool {
	return slices.ContainsFunc(old, func(o OldInstance) bool { return o.ID == instance.ID })
}

// InstancesField is the path of the pseudo-field that lists the instances of a group that are to be replaced.
const InstancesField = "instances"

// DescribeOldInstances returns the pseudo-field change that lists the IDs of the old instances, grouped by replacement reason.
func DescribeOldInstances(group topology.InstanceGroup, old []OldInstance) []FieldChange {
	if len(old) == 0 {
		return nil
	}

	ids := map[string][]string{}
	for _, instance := range old {
		ids[instance.Reason] = append(ids[instance.Reason], instance.ID)
	}

	var have []string
	for _, why := range slices.Sorted(maps.Keys(ids)) {
		slices.Sort(ids[why])
		have = append(have, strings.Join(ids[why], ", ")+" "+why)
	}

	want := "new ones, as Karpenter needs them"
	if scalingGroup, ok := group.(topology.AutoScalingGroup); ok {
		want = "all made from template " + scalingGroup.Template
	}
	return []FieldChange{{Path: InstancesField, Effect: Roll, Have: strings.Join(have, "; "), Want: want}}
}

// SurplusField is the path of the pseudo-field that lists the instances of a group that exceed its new maxSize.
const SurplusField = "surplus"

// Surplus returns the instances that the change terminates without a replacement.
func (c Change) Surplus() []OldInstance {
	return slices.DeleteFunc(slices.Clone(c.Old), func(old OldInstance) bool { return !old.Surplus })
}

// DrainedGroup returns the group whose instances the change drains and terminates, either in a rolling update or before deleting the
// group. It returns false for any other change.
func (c Change) DrainedGroup() (topology.InstanceGroup, bool) {
	resource := c.Want
	if c.Effect == Delete && len(c.Old) > 0 {
		resource = c.Have
	}
	group, ok := resource.(topology.InstanceGroup)
	return group, ok && (c.Effect == Roll || c.Effect == Delete)
}

// StopField is the path of the pseudo-field that lists the instances of a group that are terminated because the cluster stops,
// that is, because the manifests scale it to zero.
const StopField = "stop"

// Stops reports whether the change scales a group to zero because the cluster stops. Quorate applies any other difference in the
// group in a later reconcile.
func (c Change) Stops() bool { return c.Effect != Forbid && c.Has(StopField) }

// Stops reports whether the plan scales any group to zero because the cluster stops.
func (p Plan) Stops() bool { return slices.ContainsFunc(p.Changes, Change.Stops) }

// AfterRestore reduces the change of a worker group to replacing the instances that were launched before etcd was restored. The
// group keeps its template and all other settings, but may grow. The result has no fields if nothing is left.
func (c Change) AfterRestore(restoredAt time.Time) Change {
	reduced := c.AddedCapacity()
	if c.IsNodePool() {
		reduced = Change{Ref: c.Ref, Want: c.Have, Have: c.Have}
	}

	group, isWorkerGroup := reduced.Want.(topology.InstanceGroup)
	if !isWorkerGroup {
		return Change{}
	}

	for _, old := range c.Old {
		if !old.Launched.IsZero() && old.Launched.Before(restoredAt) {
			reduced.Old = append(reduced.Old, OldInstance{Instance: old.Instance, Reason: RestoredReason(restoredAt)})
		}
	}

	reduced.Fields = append(reduced.Fields, DescribeOldInstances(group, reduced.Old)...)
	reduced.UpdateEffect()
	return reduced
}

// RestoredReason returns the [OldInstance.Reason] of a worker that was launched before etcd was restored at the given time.
func RestoredReason(at time.Time) string {
	return "launched before etcd was restored at " + at.UTC().Format(time.RFC3339)
}

// IsHeld reports whether an instance is in [Plan.Held].
func (p Plan) IsHeld(instance topology.Instance) bool {
	return ContainsInstance(p.Held[instance.Owner()], instance)
}

// CountHeld returns the number of instances in [Plan.Held].
func (p Plan) CountHeld() int {
	count := 0
	for _, instances := range p.Held {
		count += len(instances)
	}
	return count
}

// HeldNotice returns the notice that counts the held instances and names their groups, or zero if there are none.
func (p Plan) HeldNotice() condition.Condition {
	if len(p.Held) == 0 {
		return condition.Condition{}
	}

	var groups []string
	for _, group := range slices.SortedFunc(maps.Keys(p.Held), topology.CompareRefs) {
		name := strings.TrimSuffix(group.Name, "."+p.Cluster)
		groups = append(groups, strings.TrimSuffix(name, ".masters"))
	}

	nodes := printable.Count(p.CountHeld(), "outdated node is", "outdated nodes are")
	return condition.Of(condition.NodesHeld, "nodes", nodes, "groups", printable.JoinFirst(groups, 3, ", "))
}

// A LostSetting is something that nodes have and their group no longer launches, and that no launch template shows. As with kops,
// no node is replaced for it. Otherwise adopting a cluster could start a rollout.
type LostSetting struct {
	Group topology.Ref
	// InstanceGroup is the group's name in the manifests.
	InstanceGroup string
	// Setting is worded to follow "runs", such as "on Spot instances", "on m5.large" or "in subnet us-east-1a".
	Setting string
	// Instances has the IDs of the instances that keep the setting.
	Instances []string
}

// String counts the nodes, and names the setting.
func (s LostSetting) String() string {
	return fmt.Sprintf("%s %s, which group %s no longer uses",
		printable.Count(len(s.Instances), "node still runs", "nodes still run"), s.Setting, s.InstanceGroup)
}

// Detail is like String, and also names the first instances.
func (s LostSetting) Detail() string {
	return s.String() + ": " + printable.JoinFirst(s.Instances, 5, ", ")
}

// Remedy names the commit that replaces the nodes.
func (s LostSetting) Remedy() string {
	return "to replace the group's nodes, set quorate.dev/roll-at to the current time on InstanceGroup " + s.InstanceGroup
}

// IsNodePool reports whether the change removes instances of one of Karpenter's groups.
func (c Change) IsNodePool() bool { return c.Ref.Kind == topology.KindNodePool }

// DeletesNodePool reports whether the change drains one of Karpenter's groups that the manifests no longer have.
func (c Change) DeletesNodePool() bool { return c.IsNodePool() && c.Effect == Delete }

// KarpenterNotice returns the notice that names the instances in [Plan.LeftToKarpenter], or zero if there are none.
func (p Plan) KarpenterNotice() condition.Condition {
	if len(p.LeftToKarpenter) == 0 {
		return condition.Condition{}
	}

	nodes := printable.Count(len(p.LeftToKarpenter), "outdated node is", "outdated nodes are")
	instances := printable.JoinFirst(p.LeftToKarpenter, 3, ", ")
	return condition.Of(condition.NodesLeftToKarpenter, "nodes", nodes, "instances", instances)
}

// HasAddonRolls reports whether the plan's addon updates will replace instances that the plan itself does not.
func (p Plan) HasAddonRolls() bool {
	// The change to the channel is absent if it is drift that is only reported.
	return len(p.AddonRolls) > 0 && p.Change(addons.ChannelRef).Effect == InPlace
}

// HasLaterRolls reports whether [Plan.WithLaterRolls] adds anything.
func (p Plan) HasLaterRolls() bool { return p.HasAddonRolls() || len(p.KeyRolls) > 0 }

// WithLaterRolls returns the plan with the rollouts that its addon updates and its new keys will cause. The result is for display and
// risk assessment only, and is never applied: later plans replace the nodes.
func (p Plan) WithLaterRolls() Plan {
	if !p.HasLaterRolls() {
		return p
	}

	rolls := p.KeyRolls
	if p.HasAddonRolls() {
		rolls = slices.Concat(p.AddonRolls, p.KeyRolls)
	}

	p.Changes = slices.Clone(p.Changes)
	for _, roll := range rolls {
		if p.Change(roll.Ref).Effect != Forbid {
			p.SetChange(roll)
		}
	}
	p.SortChanges()

	p.AddonRolls = nil
	p.KeyRolls = nil
	return p
}

// addonRisk returns the highest risk (degree of disruption) among the rolling updates that c causes by updating addons.
func (p Plan) addonRisk(c Change) Risk {
	if c.Ref != addons.ChannelRef || c.Effect != InPlace {
		return RiskNothing
	}

	risk := RiskNothing
	for _, roll := range p.AddonRolls {
		risk = max(risk, rollRisk(roll.Want))
	}
	return risk
}
