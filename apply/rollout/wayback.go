package rollout

import (
	"cmp"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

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
