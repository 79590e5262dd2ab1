package rollout

import (
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

func rollControlPlane(in Input, c diff.Change, group topology.AutoScalingGroup) action.Decision {
	replace := action.ReplaceControlPlaneNode{
		Group:  group,
		Update: beginRoll(in, group).Then(updateGroup(in, group)),
		Hold:   in.Blocked,
	}
	node := in.Current.Node(c.Ref)
	gotStuckInPause := node.KubeNode.DrainPostponed && node.Leaving.IsZero()
	if gotStuckInPause || in.IsBlockedByPause(group, topology.ParseMarks(in.Live.Marks)) {
		replace.Hold = condition.First(in.Blocked, in.Paused)
	}
	return action.Do(action.AwaitVolumeGrowth{Change: c}, replace)
}

// rollWorkers pins a group to its new launch template, and replaces its instances. While it may not be pinned, only the drains
// in progress continue.
func rollWorkers(in Input, t *Tracker, c diff.Change, group topology.AutoScalingGroup) action.Decision {
	if wait := condition.First(in.Current.AwaitReady(), in.Blocked); wait.Code != "" {
		return action.Wait(wait)
	}
	roll := action.Do(action.RollWorkers{Group: group})
	if wait := condition.First(in.PauseCheck, awaitFirstReplacement(in, t, c)); wait.Code != "" {
		return roll.ThenWait(wait)
	}
	return beginRoll(in, group).Then(updateGroup(in, group)).Then(roll).ThenWait(in.Paused)
}

// awaitFirstReplacement returns a condition until at least one instance of the group may be replaced. The group keeps its old
// template until then, so that an earlier failure is not blamed on the new template and does not roll it back.
func awaitFirstReplacement(in Input, t *Tracker, c diff.Change) (wait condition.Condition) {
	if !c.ChangesTemplateVersion() || in.MarksOf(c.Ref).RolledFrom.IsSet() || len(c.Surplus()) > 0 {
		return wait
	}
	for _, m := range c.Old {
		if wait = t.MayReplace(c.Ref, m.ID, false); wait.Code == "" {
			break
		}
	}
	return wait
}

// beginRoll records the launch template version to roll back to, and whether that is possible, before a group is changed.
func beginRoll(in Input, group topology.AutoScalingGroup) (d action.Decision) {
	c := in.Plan.Change(group.Ref())
	marks := in.ReadMarks(group.Ref(), in.Live.Marks)
	from := marks.RolledFrom
	switch {
	case !c.ChangesTemplateVersion() && group.Role != topology.ControlPlane:
		return d
	case in.IsBlockedByPause(group, marks):
		return action.Wait(in.Paused)
	case !in.Live.UsesLaunchTemplate, !c.ChangesTemplateVersion() && from.IsSet():
		return d
	}
	current := in.Bindings.VersionNumber(group.LaunchTemplate, in.Live.Pinned)
	irreversible := isIrreversible(in, group)
	if irreversible {
		d = action.Do(action.ConfirmCommit{})
	}
	switch {
	case !from.IsSet(), from.Version == current && (irreversible || from.Irreversible): // an earlier rollout left nothing behind
		d = d.Then(action.Do(action.ArchiveBootFiles{Group: c.Have, Version: current}))
		from = topology.Mark{At: in.At, Version: current, Limit: in.Rolling[group.Ref()].ReadyWithin}
	case !irreversible || from.Irreversible:
		return d
	}
	from.Irreversible = irreversible
	return d.Then(action.Do(action.Mark{Group: group.Name, Key: topology.TagRolledFrom, Value: from}))
}

// isIrreversible reports whether the rollout of a group cannot be undone once it has launched an instance.
func isIrreversible(in Input, group topology.AutoScalingGroup) bool {
	switch c := in.Plan.Change(group.Ref()); {
	case disruption.IsIrreversible(c), c.OldTemplateCannotJoin():
		return true
	case group.Role != topology.ControlPlane:
		return false
	case changesEtcdVersion(in.Plan):
		return true
	}
	launchedFor := in.Current.AWS.Instances[in.Current.Node(group.Ref()).Instance].EtcdVersions
	return launchedFor != "" && launchedFor != disruption.EtcdVersions(in.Want)
}

// updateGroup writes the planned settings of a group, and then pins it. A lower maxSize or a shorter maxInstanceLifetime would
// make AWS terminate instances without a drain, so these two settings are postponed until the affected instances are gone.
func updateGroup(in Input, group topology.AutoScalingGroup) (d action.Decision) {
	if in.Paused.Code != "" {
		return d // the remaining changes belong to a commit that may not proceed
	}
	c := in.Plan.Change(group.Ref())
	c.Fields = slices.DeleteFunc(slices.Clone(c.Fields), func(f diff.FieldChange) bool {
		terminatesSurplus := f.Path == "max" && len(c.Surplus()) > 0
		terminatesOld := f.Path == "maxInstanceLifetime" && len(c.Old) > 0
		return terminatesSurplus || terminatesOld
	})
	if in.ChooseTemplate(c.Ref, input.InTurn) == input.PinnedTemplate {
		return updateSettings(c).Then(action.Do(action.CorrectBootFiles{Change: c}))
	}
	others, launching := splitLaunchSettings(c)
	return updateSettings(others).Then(action.Do(action.Pin{Group: group})).Then(updateSettings(launching))
}

func updateSettings(c diff.Change) action.Decision {
	if slices.ContainsFunc(c.Fields, func(f diff.FieldChange) bool { return f.Effect == diff.InPlace }) {
		return action.Do(action.Update{Change: c})
	}
	return action.Decision{}
}

// splitLaunchSettings separates the settings that make a group launch instances at once, which must get the new template.
func splitLaunchSettings(c diff.Change) (others, launching diff.Change) {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	launches := map[string]bool{
		"min":                want.Min > have.Min,
		"suspendedProcesses": slices.Contains(have.SuspendedProcesses, "Launch"),
	}
	others, launching = c, c
	others.Fields = slices.DeleteFunc(slices.Clone(c.Fields), func(f diff.FieldChange) bool { return launches[f.Path] })
	launching.Fields = slices.DeleteFunc(slices.Clone(c.Fields), func(f diff.FieldChange) bool { return !launches[f.Path] })
	return others, launching
}

// ReleasePins lets groups follow $Latest again once the plan is applied, because changes made with kops do not reach a pinned
// group. A group that may still roll back stays pinned, unless this reconcile has finished the rollout.
func ReleasePins(in input.Cluster, finished bool) (d action.Decision) {
	isApplied := in.Mode.AppliesPlan() && in.Plan.Empty() && in.Plan.UpgradeStep.IsLast()
	if !isApplied || in.Halt().Code != "" {
		return d
	}
	for _, group := range in.Plan.NeedlessPins {
		if finished || !in.MarksOf(group).RolledFrom.IsSet() {
			d.Actions = append(d.Actions, action.Unpin{Group: group.Name})
		}
	}
	return d
}

// MayReleasePermissions reports whether the roles retain permissions for a rollback. Once that is no longer possible, the next plan
// removes them.
func MayReleasePermissions(in input.Cluster) bool {
	retains := slices.ContainsFunc(topology.Of[topology.IAMRole](in.Want), func(r topology.IAMRole) bool { return diff.RetainsPermissions(r) })
	mayRollBack := slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](in.Want), func(g topology.AutoScalingGroup) bool { return in.IsRolling(g.Ref()) })
	return retains && mayRollBack
}
