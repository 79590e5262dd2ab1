package rollout

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// rollControlPlane gives a control-plane group its new launch template, and replaces its node.
func rollControlPlane(in Input, tracker *Tracker, change diff.Change, group topology.AutoScalingGroup) action.Decision {
	replace := action.ReplaceControlPlaneNode{
		Group:  group,
		Update: prepareGroup(in, tracker, group),
		Hold:   in.Blocked,
	}

	node := in.Current.Node(change.Ref)
	gotStuckInPause := node.KubeNode.DrainPostponed && node.Leaving.IsZero()
	if gotStuckInPause || in.IsBlockedByPause(group, topology.ParseMarks(in.Live.Marks)) {
		replace.Hold = condition.First(in.Blocked, in.Paused)
	}

	return action.Do(action.AwaitVolumeGrowth{Change: change}, replace)
}

// rollWorkers gives a group its new launch template, and replaces its instances. While it may not get that, only the drains in
// progress continue.
func rollWorkers(in Input, tracker *Tracker, change diff.Change, group topology.AutoScalingGroup) action.Decision {
	if wait := condition.First(in.Current.AwaitReady(), in.Blocked); wait.IsSet() {
		return action.Wait(wait)
	}

	roll := action.Do(action.RollWorkers{Group: group})
	if wait := condition.First(in.PauseCheck, awaitFirstReplacement(in, tracker, change)); wait.IsSet() {
		return roll.ThenWait(wait)
	}
	return prepareGroup(in, tracker, group).Then(roll).ThenWait(in.Paused)
}

// fixWorkers is like rollWorkers for the instances of [ScopeFix]. Only the group's own halt stops it.
func fixWorkers(in Input, tracker *Tracker, group topology.AutoScalingGroup) action.Decision {
	if in.ReadMarks(group.Ref(), in.Live.Marks).Halt.IsSet() {
		return action.Wait(in.Blocked) // it has halted in this reconcile
	}

	decision := action.Wait(in.PauseCheck).Then(prepareGroup(in, tracker, group))
	decision = decision.Then(action.Do(action.RollWorkers{Group: group, Only: in.Turn.Instances}))
	return decision.ThenWait(condition.Of(condition.LeftToNext, "why", "the failed workers have been removed"))
}

// switchTemplate gives a group its new launch template ahead of its turn. A control-plane group with an instance gets its other
// settings later, behind the quorum gate.
func switchTemplate(in Input, tracker *Tracker, group topology.AutoScalingGroup) action.Decision {
	change := in.Plan.Change(group.Ref())

	// Nothing here is a disruption, so only an actual pause stops it, and an unreadable state store does not.
	if in.PauseCheck.Is(condition.Paused) {
		return action.Wait(in.PauseCheck)
	}
	if change.Effect != diff.Roll {
		return updateGroup(in, group)
	}

	decision := beginRoll(in, tracker, group)
	hasMembers := group.Role == topology.ControlPlane && !IsEmpty(in.Cluster, change.Ref)
	if hasMembers || in.Plan.ReplacesMembersOf(change.Ref) {
		return decision.Then(writeTemplate(in, group)).ThenWait(awaitReadBack())
	}
	return decision.Then(updateGroup(in, group)).ThenWait(awaitReadBack())
}

// prepareGroup returns what must be done before a node of the group is replaced. It waits until a new launch template has read
// back as written, and Auto Scaling has accepted it.
func prepareGroup(in Input, tracker *Tracker, group topology.AutoScalingGroup) action.Decision {
	change := in.Plan.Change(group.Ref())
	decision := beginRoll(in, tracker, group).Then(updateGroup(in, group))
	from := topology.ParseMarks(in.Live.Marks).RolledFrom
	awaitCheck := condition.Of(condition.LeftToNext, "why", "Auto Scaling checks the launch template before a node is replaced")

	switch {
	case in.Plan.TemplateChange(change.Ref).Effect != diff.None:
		return decision.ThenWait(awaitReadBack())
	case change.ChangesTemplateVersion(), !hasOutdated(change):
		return decision
	case from.Held && !in.Rolling[change.Ref].Held:
		// The last check may be weeks old.
		from.Held = false
		from.Accepted = ""
		return decision.Then(writeWayBack(group, from)).ThenWait(awaitCheck)
	case in.NeedsAcceptance(change.Ref, in.Live):
		return decision.ThenWait(awaitCheck)
	}
	return decision
}

func hasOutdated(change diff.Change) bool {
	return slices.ContainsFunc(change.Old, func(old diff.OldInstance) bool { return old.Outdated })
}

// awaitFirstReplacement returns a condition until at least one instance of the group may be replaced. The group keeps its old
// template until then, so that an earlier failure is not blamed on the new template and does not roll it back.
func awaitFirstReplacement(in Input, tracker *Tracker, change diff.Change) condition.Condition {
	isNewTemplate := change.ChangesTemplateVersion() || hasOutdated(change)
	if !isNewTemplate || in.MarksOf(change.Ref).RolledFrom.IsSet() || len(change.Surplus()) > 0 {
		return condition.Condition{}
	}

	var wait condition.Condition
	for _, instance := range change.Old {
		wait = tracker.MayReplace(change.Ref, instance.ID, withoutDrain)
		if !wait.IsSet() {
			break
		}
	}
	return wait
}

// beginRoll records the launch template version to roll back to, and whether that is possible, before a group is changed.
func beginRoll(in Input, tracker *Tracker, group topology.AutoScalingGroup) action.Decision {
	change := in.Plan.Change(group.Ref())
	marks := in.ReadMarks(change.Ref, in.Live.Marks)
	keepsTemplate := !change.ChangesTemplateVersion()

	switch {
	case keepsTemplate && !hasOutdated(change) && group.Role != topology.ControlPlane:
		return action.Decision{}
	case in.IsBlockedByPause(group, marks):
		return action.Wait(in.Paused)
	case group.BootFilesPending != "":
		return action.Wait(condition.Of(condition.ContentUnknown, "why", group.BootFilesPending))
	case !in.Live.UsesLaunchTemplate, keepsTemplate && marks.RolledFrom.IsSet():
		return action.Decision{}
	}

	var decision action.Decision
	if isIrreversible(in, group) {
		decision = action.Do(action.ConfirmCommit{})
	}

	// The boot files are archived only when the version to roll back to changes. Archiving them again after a stale read could store
	// the new etcd manifests under the old version.
	from := markWayBack(in, tracker, group, marks.RolledFrom)
	if from.Version != marks.RolledFrom.Version {
		archive := action.ArchiveBootFiles{Group: change.Have, Version: in.LaunchedVersion(change.Ref, in.Live)}
		decision = decision.Then(action.Do(archive))
	}
	if from != marks.RolledFrom {
		decision = decision.Then(writeWayBack(group, from))
	}
	return decision
}

// writeWayBack stores [topology.Marks.RolledFrom] in the group's tags.
func writeWayBack(group topology.AutoScalingGroup, from topology.Mark) action.Decision {
	return action.Do(action.Mark{Group: group.Name, Key: topology.TagRolledFrom, Value: from})
}

// markWayBack returns [topology.Marks.RolledFrom] for a group that is about to change. from is the mark that it has.
func markWayBack(in Input, tracker *Tracker, group topology.AutoScalingGroup, from topology.Mark) topology.Mark {
	ref := group.Ref()
	current := in.OriginalVersion(ref, in.LaunchedVersion(ref, in.Live), from.Version)
	good := cmp.Or(findValidatedVersion(in, tracker, group, from), from.Version, current)
	good = in.OriginalVersion(ref, good, from.Version, current)

	// If the group is back on the marked version, an earlier attempt was rolled back. Whether that attempt was irreversible says
	// nothing about this one, so the mark starts afresh.
	irreversible := isIrreversible(in, group)
	startsAfresh := current == from.Version && (irreversible || from.Irreversible)
	if !from.IsSet() || good != from.Version || startsAfresh {
		from = topology.Mark{At: in.At, Version: good, Limit: in.Rolling[ref].ReadyWithin}
	}

	from.Irreversible = from.Irreversible || irreversible
	from.Held = in.Rolling[ref].Held
	return from
}

// findValidatedVersion returns the newest launch template version of which the group has a healthy node, or "". The desired
// content counts as newest, because a revert must not roll back to what it reverts.
func findValidatedVersion(in Input, tracker *Tracker, group topology.AutoScalingGroup, from topology.Mark) (version string) {
	ref := group.Ref()
	if isRevert(in.Cluster, ref) {
		return from.Version
	}

	for _, instance := range in.InstancesOf(ref) {
		isKnown := instance.Template != "" && instance.Template == in.ContentOf(ref, instance.TemplateVersion)
		if !isKnown || !isWorking(in, tracker, instance) {
			continue
		}

		if instance.Template == group.Template {
			return instance.TemplateVersion
		}
		if topology.IsNewerTemplateVersion(instance.TemplateVersion, cmp.Or(version, from.Version, "0")) {
			version = instance.TemplateVersion
		}
	}
	return version
}

// isWorking reports whether an instance is a validated, ready node. Without access to Kubernetes, it must only be in service.
func isWorking(in Input, tracker *Tracker, instance topology.Instance) bool {
	nodes := in.Kubernetes.Nodes

	switch {
	case instance.IsGone(), !tracker.isHealthy(instance.ID):
		return false
	case instance.Role == topology.ControlPlane:
		return in.Health != nil && len(in.Health.Node(instance.Group).Problems) == 0
	case nodes.HasAccess && instance.Role != topology.Bastion:
		return nodes.ByInstance[instance.ID].Ready
	}
	return instance.InService()
}

// isIrreversible reports whether the rollout of a group cannot be undone once it has launched an instance.
func isIrreversible(in Input, group topology.AutoScalingGroup) bool {
	change := in.Plan.Change(group.Ref())
	switch {
	case disruption.IsIrreversible(change), change.OldTemplateCannotJoin():
		return true
	case group.Role != topology.ControlPlane:
		return false
	case changesEtcdVersion(in.Plan):
		return true
	}

	// Once the state store has the new version of etcd, only the instance's tag shows the upgrade.
	node := in.Current.Node(group.Ref())
	launchedFor := in.Current.AWS.Instances[node.Instance].EtcdVersions
	return launchedFor != "" && launchedFor != topology.EtcdVersions(in.Want)
}

// updateGroup writes the launch template and the settings of a group. A lower maxSize or a shorter maxInstanceLifetime would
// make AWS terminate instances without a drain, so these two settings are postponed until the affected instances are gone.
func updateGroup(in Input, group topology.AutoScalingGroup) action.Decision {
	if in.Paused.IsSet() {
		return action.Decision{} // the remaining changes belong to a commit that may not proceed
	}

	change := in.Plan.Change(group.Ref())
	change.Fields = slices.DeleteFunc(slices.Clone(change.Fields), func(field diff.FieldChange) bool {
		terminatesSurplus := field.Path == "max" && change.Has(diff.SurplusField)
		terminatesOld := field.Path == "maxInstanceLifetime" && len(change.Old) > 0
		return terminatesSurplus || terminatesOld
	})

	switch {
	case !change.ChangesTemplateVersion():
		return action.Do(action.CorrectBootFiles{Change: change}).Then(updateSettings(change))
	case in.Plan.TemplateChange(change.Ref).Effect != diff.None:
		// As in kops. Auto Scaling checks some settings against the template, and the old one may be what is broken.
		return writeTemplate(in, group).Then(updateSettings(change))
	}

	others, launching := splitLaunchSettings(change)
	return updateSettings(others).Then(writeTemplate(in, group)).Then(updateSettings(launching))
}

// writeTemplate makes a group launch its desired template, with its boot files.
func writeTemplate(in Input, group topology.AutoScalingGroup) action.Decision {
	if template := in.Plan.TemplateChange(group.Ref()); template.Effect != diff.None {
		return action.Do(action.WriteTemplate{Group: group, Template: template})
	}
	return action.Do(action.FollowLatest{Group: group})
}

// updateSettings writes the settings of a group, if any of them changes.
func updateSettings(change diff.Change) action.Decision {
	if slices.ContainsFunc(change.Fields, func(field diff.FieldChange) bool { return field.Effect == diff.InPlace }) {
		return action.Do(action.Update{Change: change})
	}
	return action.Decision{}
}

// splitLaunchSettings separates the settings that make a group launch instances at once, which must get the new template.
func splitLaunchSettings(change diff.Change) (others, launching diff.Change) {
	want, _ := change.Want.(topology.AutoScalingGroup)
	have, _ := change.Have.(topology.AutoScalingGroup)
	launches := map[string]bool{
		"min":                want.Min > have.Min,
		"suspendedProcesses": slices.Contains(have.SuspendedProcesses, "Launch"),
	}

	others, launching = change, change
	others.Fields = slices.DeleteFunc(slices.Clone(change.Fields), func(field diff.FieldChange) bool { return launches[field.Path] })
	launching.Fields = slices.DeleteFunc(slices.Clone(change.Fields), func(field diff.FieldChange) bool { return !launches[field.Path] })
	return others, launching
}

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

// MayReleasePermissions reports whether a role retains old permissions because a group can still roll back. If this reconcile
// completes the rollout, the next plan removes them.
func MayReleasePermissions(in input.Cluster) bool {
	retains := slices.ContainsFunc(topology.Of[topology.IAMRole](in.Want), func(role topology.IAMRole) bool {
		return diff.RetainsPermissions(role)
	})
	mayRollBack := slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](in.Want), func(group topology.AutoScalingGroup) bool {
		return in.IsRolling(group.Ref())
	})
	return retains && mayRollBack
}
