package rollout

import (
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/topology"
)

// ReleasePins lets the groups that Terraform or a user has pinned follow $Latest once the plan is applied, because changes made
// with kops do not reach a pinned group.
func ReleasePins(in input.Cluster) action.Decision {
	isApplied := in.Mode.AppliesPlan() && in.Plan.Empty() && in.Plan.UpgradeStep.IsLast()
	if !isApplied {
		return action.Decision{}
	}

	var unpins []action.Action
	for _, group := range in.Plan.NeedlessPins {
		unpins = append(unpins, action.Unpin{Group: group.Name})
	}
	return action.Do(unpins...)
}

// MayReleasePermissions reports whether a role retains old permissions, or kops-controller an old role, because a group can still roll
// back. If this reconcile completes the rollout, the next plan removes them.
func MayReleasePermissions(in input.Cluster) bool {
	retains := slices.ContainsFunc(topology.Of[topology.IAMRole](in.Want), func(role topology.IAMRole) bool {
		return diff.RetainsPermissions(role)
	})
	retains = retains || addons.HasOldNodeProfile(in.Want, in.Have(), in.Facts.TemplateVersions)

	mayRollBack := slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](in.Want), func(group topology.AutoScalingGroup) bool {
		return in.HasUnfinishedRollout(group.Ref())
	})
	return retains && mayRollBack
}
