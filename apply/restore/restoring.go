package restore

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// startControlPlane hands out the new volumes, starts the groups, and waits for etcd-manager to execute the commands. Calls that
// fail because one zone is down do not block the other zones.
func startControlPlane(in Input, record Restore) Transition {
	creations, missingVolumes := createVolumes(in, record)
	starts, missingTemplate := startGroups(in, record)
	actions := slices.Concat(creations, starts, replaceFailedStarts(in))

	if len(in.PendingCommands) == 0 {
		next := planFence(in, record)
		next.Actions = []action.Action{action.BestEffort(actions)}
		return next
	}
	if gone := checkBackups(in, record); gone.IsSet() {
		return Transition{Decision: action.Do(action.BestEffort(actions)).ThenWait(gone)}
	}

	wait := condition.Of(condition.RestoreRunning, "etcd", strings.Join(in.PendingCommands, " and "))
	if missing := cmp.Or(missingTemplate, missingVolumes); missing != "" {
		wait = condition.Of(condition.RestoreStarting, "what", missing)
	}
	return Transition{Decision: action.Do(action.Each(actions)).ThenWait(in.escalate(wait, record.Stopped))}
}

// createVolumes returns the actions that give the members their new volumes, and describes what is still missing. The first member of
// each etcd cluster gets its volume before the others, so that its etcd-manager leads from the start and performs the restore.
func createVolumes(in Input, record Restore) (actions []action.Action, missing string) {
	exists := func(volume topology.Volume) bool {
		_, found := in.Have().Get(volume.Ref())
		return found
	}
	isOverdue := slices.ContainsFunc(in.Instances, func(m topology.Instance) bool {
		return m.Role == topology.ControlPlane && !m.IsGone() && in.At.Sub(m.Launched) > deadZoneWait
	})

	for _, backup := range record.Backups {
		members := record.Members(backup.Etcd)
		awaitsFirst := in.Facts.AttachedTo[members[0].Ref()] == "" && !slices.ContainsFunc(members[1:], exists)
		if awaitsFirst && !isOverdue {
			missing = "the control-plane node in " + members[0].Zone
			members = members[:1]
		}

		for _, volume := range slices.DeleteFunc(members, exists) {
			actions = append(actions, action.CreateVolume{Volume: volume, Token: record.Confirmation, Spare: record.Spares[volume.Name]})
			missing = cmp.Or(missing, "the new etcd volumes")
		}
	}
	return actions, missing
}

// startGroups restores the zones and minimum sizes of the groups. The plan does that too, but it may be blocked, or there may
// be no plan. A group that gets another template is left to the plan, and awaited says so.
func startGroups(in Input, record Restore) (actions []action.Action, awaited string) {
	for _, name := range slices.Sorted(maps.Keys(record.Groups)) {
		want := record.Groups[name]
		group, exists := findGroup(in.Have(), name)
		if !exists {
			continue
		}

		moves := len(want.SubnetIDs) > 0 && !slices.Equal(group.Zones, want.Zones)
		isStarted := group.Min >= want.Min && !moves
		if isStarted {
			continue
		}

		if needsTemplate(in.Cluster, group, want) {
			awaited = "the new launch template of " + name
			if !in.Mode.AppliesPlan() {
				awaited += ", which needs the manifests to be applied: resume the cluster, or run quorate apply"
			}
			continue
		}

		if !moves {
			want.SubnetIDs = nil
		}
		actions = append(actions, action.StartGroup{Group: group, Min: want.Min, SubnetIDs: want.SubnetIDs})
	}
	return actions, awaited
}

// needsTemplate reports whether a group must not start yet, because it is to get another launch template first.
func needsTemplate(in input.Cluster, have topology.AutoScalingGroup, recorded Group) bool {
	if in.Mode.AppliesPlan() {
		return in.MaySwitchEarly(have.Ref(), input.Idle)
	}
	return recorded.OldTemplate != "" && have.Template == recorded.OldTemplate
}

// replaceFailedStarts terminates the control-plane instances that have attached no etcd volume in time, if a commit has given their
// group another launch template since. They run no member, and no repair would replace them without quorum.
func replaceFailedStarts(in Input) (actions []action.Action) {
	for _, group := range topology.ControlPlaneGroups(in.Have()) {
		latest := in.Bindings.VersionNumber(group.LaunchTemplate, group.Follows)

		for _, instance := range topology.ActiveInstances(group.Ref(), in.Instances) {
			isOutdated := instance.Template != group.Template && topology.IsNewerTemplateVersion(latest, instance.TemplateVersion)
			if isOutdated && !in.HasEtcdVolume(instance) && in.At.Sub(instance.Launched) > deadZoneWait {
				actions = append(actions, action.Terminate{Instance: instance.ID, InGroup: true})
			}
		}
	}
	return actions
}
