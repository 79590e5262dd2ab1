package nodes

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// NoteLostSettings fills [diff.Plan.LostSettings], and adds a note for each. The plan must already say which instances it replaces.
func NoteLostSettings(in diff.Input, plan *diff.Plan) {
	if in.Stopped {
		return
	}

	whole := plan.WithLaterRolls()
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have) {
		ref := group.Ref()
		_, isWanted := in.Want.Get(ref)
		isCompared := isWanted && in.Lifecycles.Manages(ref) && !in.IsFrozen(group)
		isRefused := whole.Change(ref).Effect == diff.Forbid
		if isCompared && !isRefused && !whole.ReplacesMembersOf(ref) {
			plan.LostSettings = append(plan.LostSettings, findLostSettings(in, whole, group)...)
		}
	}

	for _, lost := range plan.LostSettings {
		plan.AddNote(lost.Group, lost.Detail()+"; "+lost.Remedy())
	}
}

// findLostSettings compares the instances that a plan neither replaces nor holds with what their group launches afterwards.
func findLostSettings(in diff.Input, plan diff.Plan, group topology.AutoScalingGroup) []diff.LostSetting {
	change := plan.Change(group.Ref())
	if changed, ok := change.Want.(topology.AutoScalingGroup); ok {
		group = changed
	}

	template := desiredTemplate(in, group)
	launchesSpot := group.Mixed.HasSpot() || template.Spot != topology.SpotOptions{}

	ids := map[string][]string{} // by setting
	for _, instance := range topology.ActiveInstances(group.Ref(), in.Instances) {
		hasLostSpot := instance.Spot && !launchesSpot
		isLeftToAWS := hasLostSpot && change.CountSpotReplacements() > 0

		var setting string
		switch {
		case diff.ContainsInstance(change.Old, instance), plan.IsHeld(instance), isLeftToAWS:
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

	var lost []diff.LostSetting
	for _, setting := range slices.Sorted(maps.Keys(ids)) {
		lost = append(lost, diff.LostSetting{
			Group:         group.Ref(),
			InstanceGroup: cmp.Or(group.Tags[topology.TagGroup], group.Name),
			Setting:       setting,
			Instances:     ids[setting],
		})
	}
	return lost
}
