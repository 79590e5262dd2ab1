package rollout

import (
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Rejoin returns the writes that let a group which is shut out launch nodes that join. It takes no node out, and returns nothing for any
// other step. The plan must be that of the manifests which the rollout was admitted with.
//
// Say that a freeze begins once the last control-plane node has a new CA. kops-controller then turns away every worker of the old
// template, so for as long as the freeze lasts, no group could grow or replace a node that dies.
func Rejoin(in Input, step order.Step) action.Decision {
	change := step.Change
	group, _ := change.Want.(topology.AutoScalingGroup)
	isRefused := !in.Plan.RefusesOnlyGroups() || in.Plan.Change(group.LaunchTemplate).Effect == diff.Forbid
	if !in.MustRejoin(change) || isRefused {
		return action.Decision{}
	}
	if wait := checkRejoin(in, step); wait.IsSet() {
		return action.Wait(wait)
	}

	written := condition.Of(condition.GroupRejoins, "group", DescribeShutOut(in.Cluster, change.Ref))
	if change.ReplacesKarpenterNodes() {
		return action.Do(action.Update{Change: change}).ThenWait(written)
	}

	var decision action.Decision
	if change.Effect == diff.Roll {
		decision = beginRoll(in, group)
	}
	return decision.Then(writeTemplate(in, group)).Then(updateSettings(change.SettingsOfTemplate())).ThenWait(written)
}

// checkRejoin returns what [Rejoin] must wait for, or zero.
func checkRejoin(in Input, step order.Step) condition.Condition {
	change := step.Change
	if in.PauseCheck.Is(condition.Paused) {
		return in.PauseCheck
	}
	if wait := in.admit(admission.Rejoin, change); wait.IsSet() {
		return wait
	}

	// The control plane was replaced after the updates that a new node needs. Any that the plan has now undo a later growth, or drift.
	for _, ref := range step.Prerequisites {
		if in.Plan.Change(ref).Effect == diff.Create || ref.Kind == topology.KindLaunchTemplate {
			return condition.Of(condition.BehindStep, "step", ref)
		}
	}

	// Karpenter replaces its nodes as soon as it gets a new addon, unless their pools are held.
	isUnheld := func(pool topology.Ref) bool { return !in.Rolling[pool].Held }
	disrupts := change.Disrupted > 0 || slices.ContainsFunc(topology.NodePoolsIn(in.Rolling), isUnheld)
	if in.AwaitsPublicParts || (change.ReplacesKarpenterNodes() && disrupts) {
		return condition.Of(condition.BehindStep, "step", change.Ref)
	}
	return restartKopsController(in.Cluster, change).Wait
}

// DescribeShutOut returns the name by which users know one of [input.Cluster.ListShutOut].
func DescribeShutOut(in input.Cluster, ref topology.Ref) string {
	group, isGroup := topology.Find[topology.AutoScalingGroup](in.Have(), ref)
	switch {
	case !isGroup:
		return "Karpenter"
	case group.Tags[topology.TagGroup] != "":
		return group.Tags[topology.TagGroup]
	}
	return group.Name
}
