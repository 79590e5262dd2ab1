package rollout

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// beginRoll records the launch template version to roll back to, and whether that is possible, before a group is changed.
func beginRoll(in Input, group topology.AutoScalingGroup) action.Decision {
	change := in.Plan.Change(group.Ref())
	marks := in.ReadMarks(change.Ref, in.Live.Marks)
	keepsTemplate := !change.ChangesTemplateVersion()

	switch {
	case keepsTemplate && !hasOutdated(change) && group.Role != topology.ControlPlane:
		return action.Decision{}
	case group.BootFilesPending != "":
		return action.Wait(condition.Of(condition.ContentUnknown, "why", group.BootFilesPending))
	case !in.Live.UsesLaunchTemplate:
		return action.Decision{}
	case keepsTemplate && marks.RolledFrom.IsSet():
		from := marks.RolledFrom
		from.Manifests = hashAttemptedManifests(in.Cluster, change.Ref, from)
		return saveRollbackPoint(change, marks.RolledFrom, from)
	}

	// Once another zone has the upgrade, no commit can undo it. A failed node then does not wait for Git.
	continuesUpgrade := disruption.IsIrreversible(change) && in.MaySwitchEarly(change.Ref, input.Failing)
	cannotWait := continuesUpgrade && len(in.Current.Node(change.Ref).Faults) > 0

	var decision action.Decision
	if isIrreversible(in, group) && !cannotWait {
		decision = action.Do(action.ConfirmCommit{})
	}

	// The boot files are archived only when the version to roll back to changes. Archiving them again after a stale read could store
	// the new etcd manifests under the old version.
	from := nextRollbackPoint(in, group, marks.RolledFrom)
	if from.Version != marks.RolledFrom.Version {
		archive := action.ArchiveBootFiles{Group: change.Have, Version: in.LaunchedVersion(change.Ref, in.Live)}
		decision = decision.Then(action.Do(archive))
	}
	return decision.Then(saveRollbackPoint(change, marks.RolledFrom, from))
}

// saveRollbackPoint adds the launch settings that a change overwrites to the mark from, and writes that unless the group has it already.
func saveRollbackPoint(change diff.Change, existing, from groupstatus.RollbackPoint) action.Decision {
	have, _ := change.Have.(topology.AutoScalingGroup)

	fields := slices.Concat(from.RestoredFields(), listRestorableFields(change))
	slices.Sort(fields)
	from.Restores = strings.Join(slices.Compact(fields), ",")

	// The settings are archived once. Later the group has those of the rollout.
	var decision action.Decision
	if from.Restores != "" && from.Launch == "" {
		from.Launch = have.LaunchSettings().Digest()
		decision = action.Do(action.ArchiveLaunchSettings{Group: have.Name, Settings: have.LaunchSettings()})
	}

	if from != existing {
		decision = decision.Then(writeRollbackPoint(have, from))
	}
	return decision
}

// listRestorableFields returns the launch settings that a change writes, and that its rollback must restore.
func listRestorableFields(change diff.Change) []string {
	want, _ := change.Want.(topology.AutoScalingGroup)
	have, _ := change.Have.(topology.AutoScalingGroup)

	// A control-plane group changes its zone together with its etcd volumes, which no rollback moves.
	followsVolumes := want.Role == topology.ControlPlane && !slices.Equal(want.Zones, have.Zones)

	return slices.DeleteFunc(slices.Clone(topology.LaunchFields), func(field string) bool {
		return !change.Has(field) || (field == "subnets" && followsVolumes)
	})
}

// VerifyNewTemplate returns the check of the template that a rollout has written. If the group still lacks the mixed instances policy
// that goes with it, the check includes that. A refused policy then halts the rollout, as a refused template does.
func VerifyNewTemplate(in input.Cluster, group topology.Ref) action.VerifyTemplate {
	verify := action.VerifyTemplate{Group: group.Name}
	change := in.Plan.Change(group)
	marks := in.MarksOf(group)

	isUnwritten := change.Has("mixed") && slices.Contains(marks.RolledFrom.RestoredFields(), "mixed")
	needsOtherWrite := change.ChangesTemplateVersion() || change.Has("warmPool")
	if !isUnwritten || needsOtherWrite || !in.Mode.AppliesPlan() || marks.IsHalted {
		return verify
	}

	want, _ := change.Want.(topology.AutoScalingGroup)
	verify.Settings = want.LaunchSettings()
	verify.Fields = []string{"mixed"}
	return verify
}

// writeRollbackPoint stores [groupstatus.Marks.RolledFrom] in the group's tags.
func writeRollbackPoint(group topology.AutoScalingGroup, from groupstatus.RollbackPoint) action.Decision {
	return action.Do(action.Mark{Group: group.Name, Key: topology.TagRolledFrom, Value: from})
}

// nextRollbackPoint returns [groupstatus.Marks.RolledFrom] for a group that is about to change. from is the mark that it has.
func nextRollbackPoint(in Input, group topology.AutoScalingGroup, from groupstatus.RollbackPoint) groupstatus.RollbackPoint {
	ref := group.Ref()
	current := in.OriginalVersion(ref, in.LaunchedVersion(ref, in.Live), from.Version)
	good := cmp.Or(findLastGoodVersion(in, group, from), from.Version, current)
	good = in.OriginalVersion(ref, good, from.Version, current)

	// If the group is back on the marked version, an earlier attempt was rolled back. Whether that attempt was irreversible says
	// nothing about this one, so the mark starts afresh.
	irreversible := isIrreversible(in, group)
	startsAfresh := current == from.Version && (irreversible || from.Irreversible)
	fresh := groupstatus.RollbackPoint{At: in.At, Version: good, Limit: in.Rolling[ref].ReadyWithin}
	switch {
	case !from.IsSet(), good != from.Version:
		from = fresh
	case startsAfresh:
		fresh.Launch = from.Launch
		fresh.Restores = from.Restores
		from = fresh
	}

	from.Digest = group.Template
	from.Manifests = hashAttemptedManifests(in.Cluster, ref, from)
	from.Irreversible = from.Irreversible || irreversible
	from.Held = in.Rolling[ref].Held
	return from
}

// findLastGoodVersion returns the group's last good revision: the newest launch template version of which it has a healthy node, or
// "".
//
// Say a rollout from version 1 to 2 is half done when a commit brings version 3, which fails. If nodes of 2 work, a rollback to 1
// would replace them for nothing. If none ever has, a rollback to 2 might launch nothing at all. The desired content counts as newest:
// if the commit is a revert to 1, and a node fails, a rollback to 2 would bring back what was reverted.
func findLastGoodVersion(in Input, group topology.AutoScalingGroup, from groupstatus.RollbackPoint) (version string) {
	ref := group.Ref()

	// New tags do not make the revision of this very attempt the last good one.
	if in.IsRevert(ref) || (from.IsSet() && !in.HasNewerTemplate(ref)) {
		return from.Version
	}

	for _, instance := range in.InstancesOf(ref) {
		isKnown := instance.Template != "" && instance.Template == in.ContentOf(ref, instance.TemplateVersion)
		works := in.Machines[instance.ID].Readiness >= groupstatus.Ready && !in.Machines[instance.ID].IsWatched

		// A node of a template that has failed can be healthy itself.
		isBlamed := in.IsFromAttempt(instance) && (in.IsRolledBack(ref) || in.Machines[instance.ID].RunsFailingPod)
		if !isKnown || !works || isBlamed {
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

// isIrreversible reports whether the rollout of a group cannot be undone once it has launched an instance.
func isIrreversible(in Input, group topology.AutoScalingGroup) bool {
	change := in.Plan.Change(group.Ref())
	switch {
	case disruption.IsIrreversible(change), change.OldTemplateCannotJoin(), change.Has("launchTemplate"):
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
