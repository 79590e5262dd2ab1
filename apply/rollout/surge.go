package rollout

import (
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/topology"
)

// Protect returns the action that gives all members of a group scale-in protection, so that only Quorate chooses which one ends. Auto
// Scaling would otherwise choose one, and not drain it, when kops update cluster lowers a raised maximum, or to balance the zones.
func Protect(in input.Cluster, group topology.Ref) action.Decision {
	var ids []string
	for _, instance := range topology.ActiveInstances(group, in.Instances) {
		if instance.Lifecycle == "InService" && !instance.Protected {
			ids = append(ids, instance.ID)
		}
	}

	if len(ids) == 0 {
		return action.Decision{}
	}
	return action.Do(action.Protect{Group: group.Name, Instances: ids})
}

// ReleaseSurge restores a group's sizes, and removes Quorate's scale-in protection, once they are no longer needed.
// It goes only by the observation, so it also finishes what a killed process has left.
func ReleaseSurge(in input.Cluster, group topology.AutoScalingGroup) (decision action.Decision) {
	ref := group.Ref()
	members := topology.ActiveInstances(ref, in.Instances)

	var protected []string
	for _, instance := range members {
		if instance.ProtectedByQuorate && instance.Lifecycle == "InService" {
			protected = append(protected, instance.ID)
		}
	}

	isRaised := in.CountSurge(ref) > 0
	hasExtra := len(members) > in.Facts.Desired[ref] || len(in.Proposed.Plan.Change(ref).Surplus()) > 0

	// If kops ends a surge in a pause, it can leave zones of 2, 0 and 1 instances. The rest of the rollout balances them.
	isUnbalanced := len(protected) > 0 && NeedsSurge(in, ref) && hasUnbalancedZones(group, members)

	switch {
	case isRaised, isUnbalanced, hasExtra && len(protected) > 0:
		decision = Protect(in, ref)
	case len(protected) > 0:
		decision = action.Do(action.Unprotect{Group: group.Name, Instances: protected})
	}

	if !in.Facts.Marks[ref].Surge.IsSet() || NeedsSurge(in, ref) {
		return decision
	}

	// The tag goes last, because it has the sizes to return to. The plan, or the rollback, removes what has launched.
	decision = decision.Then(action.Do(action.TrimSurge{Group: group}))
	if len(members) <= in.SizeOf(ref) && !isRaised {
		decision = decision.Then(action.Do(action.Unmark{Group: group.Name, Keys: []string{topology.TagSurge}}))
	}
	return decision
}

// hasUnbalancedZones reports whether one zone has two more members than another, so that Auto Scaling would terminate one of them.
func hasUnbalancedZones(group topology.AutoScalingGroup, members []topology.Instance) bool {
	perZone := map[string]int{}
	for _, instance := range members {
		perZone[instance.Zone]++
	}

	return slices.ContainsFunc(members, func(instance topology.Instance) bool {
		return slices.ContainsFunc(group.Zones, func(zone string) bool { return perZone[instance.Zone] >= perZone[zone]+2 })
	})
}

// NeedsSurge reports whether a group has instances that a rollout or a rollback is yet to replace. While a commit waits, its rollout
// continues later, and needs the same room.
func NeedsSurge(in input.Cluster, group topology.Ref) bool {
	if !in.HaltOf(group).IsSet() {
		return !in.HasUsablePlan() || len(in.Proposed.Plan.Change(group).Old) > 0
	}

	replacesNodes := in.IsRolledBack(group) && !in.MarksOf(group).Halt.KeepsNodes
	return replacesNodes && slices.ContainsFunc(topology.ActiveInstances(group, in.Instances), in.IsFromAttempt)
}
