package rollout

import (
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// rollControlPlane gives a control-plane group its new launch template, and replaces its node.
func rollControlPlane(in Input, change diff.Change, group topology.AutoScalingGroup) action.Decision {
	next := in.ClassifyRoll(group, in.Live.Marks.RolledFrom)
	if node := in.Current.Node(change.Ref); node.KubeNode.DrainPostponed && node.Leaving.IsZero() {
		next = admission.TakeOut // it was given back when its drain got stuck in a pause
	}

	return action.Do(action.AwaitVolumeGrowth{Change: change}, action.ReplaceControlPlaneNode{
		Group:   group,
		Update:  prepareGroup(in, group),
		Blocker: in.admit(next, change),
	})
}

// rollWorkers gives a group its new launch template, and replaces its instances. While it may not get that, only the drains in
// progress continue.
func rollWorkers(in Input, state *State, change diff.Change, group topology.AutoScalingGroup) action.Decision {
	next := in.ClassifyRoll(group, in.Live.Marks.RolledFrom)
	if wait := condition.First(in.Current.CheckReady(), in.admit(next, change)); wait.IsSet() {
		return action.Wait(wait)
	}

	blocker := in.admit(admission.TakeOut, change)
	roll := action.Do(removeOld(change, group, nil, blocker))
	if wait := condition.First(in.PauseCheck, checkFirstReplacement(in, state, change)); wait.IsSet() {
		return roll.ThenWait(wait)
	}

	// The nodes that the rollout has brought get a later commit's labels at once, because the evicted pods may need them.
	isInProgress := !change.ChangesTemplateVersion() && hasOutdated(change)
	if change.ChangesNodeLabels() && isInProgress && !in.admit(admission.Relabel, change).IsSet() {
		roll = action.Do(relabelInstances(in, state, change).Actions...).Then(roll)
	}
	return prepareGroup(in, group).Then(roll).ThenWait(blocker)
}

// fixWorkers is like rollWorkers for the instances of [ScopeFix].
func fixWorkers(in Input, state *State, change diff.Change, group topology.AutoScalingGroup) action.Decision {
	fix := removeOld(change, group, in.Turn.Instances, condition.Condition{})

	// A fix does not wait for a halted scale-down, once the nodes of that are back in service. Its workers get successors.
	isYetToReturn := func(old diff.OldInstance) bool {
		return !slices.Contains(in.Turn.Instances, old.ID) && !in.Kubernetes.Nodes.ByInstance[old.ID].Draining.IsZero()
	}
	if state.Removals.Halt().IsSet() && !slices.ContainsFunc(change.Surplus(), isYetToReturn) {
		fix.Reason, fix.Instances = action.ForRollout, in.Turn.Instances
	}

	return action.Wait(condition.First(in.admit(admission.Fix, change), in.PauseCheck)).
		Then(prepareGroup(in, group)).
		Then(action.Do(fix)).
		ThenWait(condition.Of(condition.LeftToNext, "why", "the failed workers have been removed"))
}

// switchTemplate gives a group its new launch template ahead of its turn. A control-plane group with an instance gets its other
// settings later, behind the quorum gate.
func switchTemplate(in Input, group topology.AutoScalingGroup) action.Decision {
	change := in.Plan.Change(group.Ref())

	// Nothing here is a disruption, so only an actual pause stops it, and an unreadable state store does not.
	if in.PauseCheck.Is(condition.Paused) {
		return action.Wait(in.PauseCheck)
	}
	if change.Effect != diff.Roll {
		return updateGroup(in, group)
	}

	decision := beginRoll(in, group)
	hasMembers := group.Role == topology.ControlPlane && !IsEmpty(in.Cluster, change.Ref)
	if hasMembers || in.Plan.ReplacesMembersOf(change.Ref) {
		return decision.Then(writeTemplate(in, group)).ThenWait(describeReadBack(group.Ref()))
	}
	return decision.Then(updateGroup(in, group)).ThenWait(describeReadBack(group.Ref()))
}

// prepareGroup returns what must be done before a node of the group is replaced. It waits until a new launch template has read
// back as written, and Auto Scaling has accepted it.
func prepareGroup(in Input, group topology.AutoScalingGroup) action.Decision {
	change := in.Plan.Change(group.Ref())
	decision := beginRoll(in, group).Then(updateGroup(in, group))
	from := in.Live.Marks.RolledFrom
	checkPending := condition.Of(condition.LeftToNext, "why", "Auto Scaling checks the launch template before a node is replaced")

	switch {
	case in.Plan.TemplateChange(change.Ref).Effect != diff.None:
		return decision.ThenWait(describeReadBack(group.Ref()))
	case change.ChangesTemplateVersion(), !hasOutdated(change):
		return decision
	case from.Held && !in.Rolling[change.Ref].Held:
		// The last check may be weeks old.
		from.Held = false
		from.Accepted = ""
		return decision.Then(writeRollbackPoint(group, from)).ThenWait(checkPending)
	case in.NeedsAcceptance(change.Ref, in.Live):
		return decision.ThenWait(checkPending)
	}
	return decision
}

func hasOutdated(change diff.Change) bool {
	return slices.ContainsFunc(change.Old, func(old diff.OldInstance) bool { return old.Outdated })
}

// checkFirstReplacement returns a condition until at least one instance of the group may be replaced. The group keeps its old
// template until then, so that an earlier failure is not blamed on the new template and does not roll it back.
func checkFirstReplacement(in Input, state *State, change diff.Change) condition.Condition {
	isNewTemplate := change.ChangesTemplateVersion() || hasOutdated(change)
	if !isNewTemplate || in.MarksOf(change.Ref).RolledFrom.IsSet() || len(change.Surplus()) > 0 {
		return condition.Condition{}
	}

	var wait condition.Condition
	for _, instance := range change.Old {
		wait = state.MayReplace(change.Ref, instance.ID, withoutDrain)
		if !wait.IsSet() {
			break
		}
	}
	return wait
}

// updateGroup writes the launch template and the settings of a group. A lower maxSize or a shorter maxInstanceLifetime would
// make AWS terminate instances without a drain, so these two settings are postponed until the affected instances are gone.
func updateGroup(in Input, group topology.AutoScalingGroup) action.Decision {
	if in.Admit(admission.Update, group.Ref()).IsSet() {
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
	if slices.ContainsFunc(change.Fields, diff.FieldChange.IsUpdatable) {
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
