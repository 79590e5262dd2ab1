package diff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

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

// noteLostSettings fills [Plan.LostSettings], and adds a note for each. The plan must already say which instances it replaces.
func (p Policy) noteLostSettings(plan *Plan, instances []topology.Instance) {
	if p.Stopped {
		return
	}

	whole := plan.WithAddonRolls()
	for _, group := range topology.Of[topology.AutoScalingGroup](p.have) {
		ref := group.Ref()
		_, isWanted := p.want.Get(ref)
		isCompared := isWanted && p.Lifecycles.Manages(ref) && !p.isFrozen(group)
		isRefused := whole.Change(ref).Effect == Forbid
		if isCompared && !isRefused && !whole.ReplacesMembersOf(ref) {
			plan.LostSettings = append(plan.LostSettings, p.findLostSettings(whole, group, instances)...)
		}
	}

	for _, lost := range plan.LostSettings {
		plan.addNote(lost.Group, lost.Detail()+"; "+lost.Remedy())
	}
}

// findLostSettings compares the instances that a plan neither replaces nor holds with what their group launches afterwards.
func (p Policy) findLostSettings(plan Plan, group topology.AutoScalingGroup, instances []topology.Instance) []LostSetting {
	change := plan.Change(group.Ref())
	if changed, ok := change.Want.(topology.AutoScalingGroup); ok {
		group = changed
	}

	template := p.desiredTemplate(group)
	launchesSpot := group.Mixed.HasSpot() || template.Spot != topology.SpotOptions{}

	ids := map[string][]string{} // by setting
	for _, instance := range topology.ActiveInstances(group.Ref(), instances) {
		hasLostSpot := instance.Spot && !launchesSpot
		isLeftToAWS := hasLostSpot && change.ReplacedByAWS > 0

		var setting string
		switch {
		case ContainsInstance(change.Old, instance), plan.IsHeld(instance), isLeftToAWS:
			continue
		case hasLostSpot:
			setting = "on Spot instances"
		case !group.Mixed.MayLaunchType(template, instance.InstanceType):
			setting = "on " + instance.InstanceType
		case !instance.Subnet.IsZero() && !slices.Contains(group.Subnets, instance.Subnet):
			setting = "in subnet " + instance.Subnet.Name
		default:
			continue
		}
		ids[setting] = append(ids[setting], instance.ID)
	}

	var lost []LostSetting
	for _, setting := range slices.Sorted(maps.Keys(ids)) {
		lost = append(lost, LostSetting{
			Group:         group.Ref(),
			InstanceGroup: cmp.Or(group.Tags[topology.TagGroup], group.Name),
			Setting:       setting,
			Instances:     ids[setting],
		})
	}
	return lost
}
