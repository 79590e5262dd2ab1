package nodes

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// PlanStop adds a stop change for each group that has instances, or bounds that would launch some. If such a group is in
// overridden, a lifecycle override keeps Quorate from changing it, and the stop is refused.
func PlanStop(in diff.Input, plan *diff.Plan, overridden []topology.Ref) {
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have) {
		ref := group.Ref()
		wanted, stays := topology.Find[topology.AutoScalingGroup](in.Want, ref)
		ids := instanceIDsToStop(ref, in.Instances)
		change := plan.Change(ref)

		isKeptUnwanted := !stays && change.Effect != diff.Delete
		isStopped := len(ids) == 0 && group.Min == 0 && group.Max <= wanted.Max
		if diff.StaysUpWhenStopped(wanted) || isKeptUnwanted {
			continue
		}
		if change.Effect == diff.Forbid || isStopped {
			continue
		}
		if slices.Contains(overridden, ref) {
			plan.Refuse(ref, condition.Of(condition.StopOverridden))
			continue
		}

		if change.Effect == diff.None {
			change = diff.Change{Ref: ref, Effect: diff.InPlace, Want: wanted, Have: group}
		}
		change.Old = nil
		change.Reason = condition.Of(condition.ClusterStops)
		change.Fields = append(change.Fields, diff.FieldChange{
			Path:   diff.StopField,
			Effect: diff.InPlace,
			Have:   strings.Join(ids, ", "),
			Want:   "no instances",
		})
		plan.SetChange(change)
	}
}

// instanceIDsToStop returns the IDs of a group's instances, including detached ones but not those in its warm pool.
func instanceIDsToStop(group topology.Ref, instances []topology.Instance) []string {
	var ids []string
	for _, instance := range instances {
		belongsToGroup := instance.Group == group || instance.Detached == group
		if belongsToGroup && !instance.IsInWarmPool() {
			ids = append(ids, instance.ID)
		}
	}
	return ids
}
