package restore

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

const (
	// deadZoneWait is how long a restore waits for a node that may be in a zone that is down. It is
	// twice the time that a node normally takes to boot or to shut down.
	deadZoneWait = 4 * time.Minute
	// restoreOverdue is how long a phase may take before an operator is asked to step in. The documented manual restore took
	// 13 minutes.
	restoreOverdue = 30 * time.Minute
	// maxQueueTime is how long a restore may stay queued. That is long enough for another process's lock on the cluster to
	// expire, and for the next periodic reconcile to begin. After that, the operator probably no longer expects the restore.
	maxQueueTime = 15 * time.Minute
)

// Input is what a restore is decided from. Beside the reconcile's input, it has what was read for the current phase.
type Input struct {
	input.Cluster
	// BackupFiles counts the files of each backup, by etcd cluster.
	BackupFiles map[string]int
	// PauseCheck is the result of reading the pause from the state store. It is read while the restore is queued.
	PauseCheck condition.Condition
	// Current is the control plane. It is read while the restore is queued, and once all commands are executed.
	Current health.ControlPlane
	// APIServers are the control-plane and API server instances that are not terminated.
	APIServers []topology.Instance
	// ActiveGroups are the groups that serve the API, and have or want an instance. EC2 may not list a new instance yet.
	ActiveGroups []string
	// UsableVolumes are the old volumes that are not retired. They are read by ID, because AWS can wrongly return an empty list.
	UsableVolumes []string
	Snapshots     actual.Snapshots
	// PendingCommands are the etcd clusters whose restore command etcd-manager has not deleted yet.
	PendingCommands []string
}

// A Transition is the decision of a restore, with the record that it leads to. Unless it waits, the caller continues with that record.
type Transition struct {
	action.Decision
	// Record is to be saved once the actions have succeeded. It is zero if nothing changes.
	Record Restore
	// Verify says that all is done except comparing the restored data with the backup, and calling [Finish].
	Verify bool
}

// Steps returns the steps of the plan that run before [Next].
func Steps(in input.Cluster, record Restore) []order.Step {
	if !in.Mode.AppliesPlan() {
		return nil
	}

	// New instances get the templates of the commit, and a lost VPC is created again.
	if record.Phase == Restoring {
		return in.Steps
	}

	// A restore into other zones needs their subnets before it stops the control plane.
	if _, resolved := resolveSubnets(in, record.Groups); record.Phase == Queued && !resolved {
		return slices.DeleteFunc(slices.Clone(in.Steps), func(step order.Step) bool { return !step.Prepares })
	}
	return nil
}

// Next returns the actions that are due for a restore in progress, or what it waits for.
func Next(in Input, record Restore) Transition {
	switch {
	case record.Phase == Queued:
		return leaveQueue(in, record)
	case record.Phase == Stopping:
		return stopControlPlane(in, record)
	case !record.Fence.At.IsZero():
		return enforceFence(in, record) // the next plan creates the volumes that are missing now
	}
	return startControlPlane(in, record)
}

// leaveQueue starts a queued restore, or cancels it.
func leaveQueue(in Input, record Restore) Transition {
	if why := findReasonToCancel(in, record); why != "" {
		record.Phase = Canceled
		return Transition{Decision: action.Wait(condition.Of(condition.RestoreExpired, "why", why)), Record: record}
	}

	groups, resolved := resolveSubnets(in.Cluster, record.Groups)
	if !resolved {
		return Transition{Decision: action.Wait(condition.Of(condition.RestoreStopping, "what", "the subnets in the new zones"))}
	}
	if wait := condition.First(in.PauseCheck, awaitBackups(in, record)); wait.IsSet() {
		return Transition{Decision: action.Wait(wait)}
	}

	record.Phase = Stopping
	record.Started = in.At.Truncate(time.Second)
	record.Groups = withOldTemplates(in.Cluster, groups)
	return Transition{Record: record}
}

// IsForOutage reports whether the restore was confirmed on the condition that etcd has lost quorum.
func (r Restore) IsForOutage() bool {
	confirmed, _, _ := ParseID(r.Confirmation)
	return confirmed == confirm.Restore
}

// findReasonToCancel checks that the operator's confirmation still applies, right before the first instance is terminated.
func findReasonToCancel(in Input, record Restore) string {
	_, issuedAt, _ := ParseID(record.Confirmation)
	switch {
	case in.At.Sub(record.Started) > maxQueueTime, in.At.Sub(issuedAt) > ConfirmationTTL:
		return "it has waited for too long"
	case record.IsForOutage() && in.Current.ClusterID("main") != "":
		return "etcd has quorum again"
	case in.PauseCheck.Is(condition.Paused), in.Paused.Is(condition.Paused):
		return "the cluster is paused"
	}
	return ""
}

// resolveSubnets adds the subnet IDs to the groups that move to other zones, so that moving them later needs no manifests.
// It reports whether all those subnets exist.
func resolveSubnets(in input.Cluster, groups map[string]Group) (map[string]Group, bool) {
	groups = maps.Clone(groups)
	for name, group := range groups {
		have, exists := findGroup(in.Have(), name)
		if !exists || slices.Equal(have.Zones, group.Zones) {
			continue
		}

		group.SubnetIDs = nil
		for _, subnet := range group.Subnets {
			id, exists := in.Bindings.ID(subnet)
			if !exists {
				return nil, false
			}
			group.SubnetIDs = append(group.SubnetIDs, id)
		}
		groups[name] = group
	}
	return groups, true
}

// awaitBackups returns a condition if etcd-manager or an S3 lifecycle rule has removed a backup since it was verified.
func awaitBackups(in Input, record Restore) condition.Condition {
	for _, backup := range record.Backups {
		if in.BackupFiles[backup.Etcd] < 2 { // the data and its metadata
			return condition.Of(condition.RestoreBackupGone, "backup", backup.Name, "etcd", backup.Etcd)
		}
	}
	return condition.Condition{}
}

// stopControlPlane writes the restore commands once no etcd-manager is left that could execute them, and no old volume.
func stopControlPlane(in Input, record Restore) Transition {
	decision := action.Wait(awaitBackups(in, record)).
		Then(terminateAPIServers(in, record)).
		Then(retireVolumes(in, record))
	if decision.Wait.IsSet() {
		return Transition{Decision: decision}
	}

	for _, backup := range record.Backups {
		decision.Actions = append(decision.Actions, action.PutObject{
			Store:   backup.Store,
			Path:    CommandPath,
			Content: record.Command(backup),
		})
	}
	decision = decision.ThenWait(condition.Of(condition.RestoreStarting, "what", "the new etcd volumes"))

	record.Phase = Restoring
	record.Stopped = in.At
	return Transition{Decision: decision, Record: record}
}

// terminateAPIServers scales the groups that serve the API to zero, and waits until their instances are gone.
func terminateAPIServers(in Input, record Restore) action.Decision {
	var decision action.Decision
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		if group.Role.ServesAPI() {
			want, _ := topology.Find[topology.AutoScalingGroup](in.Want, group.Ref())
			decision.Actions = append(decision.Actions, action.ScaleToZero{Group: group, Max: want.Max})
		}
	}

	terminations, running := terminateAll(in.APIServers, in.At.Sub(record.Started))
	decision.Actions = append(decision.Actions, terminations)
	if pending := slices.Concat(in.ActiveGroups, running); len(pending) > 0 {
		why := condition.Of(condition.RestoreStopping, "what", printable.JoinFirst(pending, 3, ", "))
		decision.Wait = in.escalate(why, record.Started)
	}
	return decision
}

// terminateAll returns the actions that terminate the instances, and the IDs of those to wait for. One that is still shutting down
// after deadZoneWait is not waited for: its zone is down, and it will never run again.
func terminateAll(instances []topology.Instance, waited time.Duration) (terminations action.Each, pending []string) {
	for _, instance := range instances {
		isShuttingDown := instance.State == "shutting-down"
		if !isShuttingDown {
			terminations = append(terminations, action.Terminate{Instance: instance.ID})
		}
		if !isShuttingDown || waited <= deadZoneWait {
			pending = append(pending, instance.ID)
		}
	}
	return terminations, pending
}

// retireVolumes snapshots and retires every etcd volume. None is reused: etcd-manager restores as soon as a majority is up, and
// never adds a member that arrives later with the old data.
func retireVolumes(in Input, record Restore) action.Decision {
	var decision action.Decision
	pending := slices.Clone(in.UsableVolumes)
	for _, volume := range topology.EtcdVolumes(in.Have()) {
		id := in.Bindings[volume.Ref()]
		hasSnapshot := slices.ContainsFunc(in.Snapshots, func(snapshot actual.Snapshot) bool {
			return snapshot.Volume == id && !snapshot.Time.Before(record.Started)
		})
		if !hasSnapshot {
			decision.Actions = append(decision.Actions, snapshotVolume(volume, id, in.At.Sub(record.Started)))
		}

		decision.Actions = append(decision.Actions, action.RetireVolume{
			Volume: volume,
			ID:     id,
			Reason: "replaced by the restore of " + record.Backups[0].Name,
		})
		pending = append(pending, id)
	}

	if len(pending) > 0 {
		why := condition.Of(condition.RestoreStopping, "what", "the retirement of "+printable.JoinFirst(pending, 3, ", "))
		decision.Wait = in.escalate(why, record.Started)
	}
	return decision
}

// snapshotVolume returns the action that snapshots a volume. After a while its failure no longer blocks the restore: the zone may be
// down, and the volume itself is kept too.
func snapshotVolume(volume topology.Volume, id string, waited time.Duration) action.Action {
	snapshot := action.Snapshot{
		Etcd:   volume.EtcdCluster,
		Member: volume.Member,
		Volume: actual.Volume{ID: id, Tags: volume.Tags},
	}
	if waited > 2*deadZoneWait {
		return action.BestEffort{snapshot}
	}
	return snapshot
}

// startControlPlane creates the new volumes, starts the groups, and waits for etcd-manager to execute the commands. Calls that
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
	if gone := awaitBackups(in, record); gone.IsSet() {
		return Transition{Decision: action.Do(action.BestEffort(actions)).ThenWait(gone)}
	}

	wait := condition.Of(condition.RestoreRunning, "etcd", strings.Join(in.PendingCommands, " and "))
	if missing := cmp.Or(missingTemplate, missingVolumes); missing != "" {
		wait = condition.Of(condition.RestoreStarting, "what", missing)
	}
	return Transition{Decision: action.Do(action.Each(actions)).ThenWait(in.escalate(wait, record.Stopped))}
}

// createVolumes returns the actions that create the new volumes, and describes what is still missing. The first member of each etcd
// cluster gets its volume before the others, so that its etcd-manager leads from the start and performs the restore.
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
			actions = append(actions, action.CreateVolume{Volume: volume, Token: record.Confirmation})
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
		moves := len(want.SubnetIDs) > 0 && !slices.Equal(group.Zones, want.Zones)
		isStarted := group.Min >= want.Min && !moves
		if !exists || isStarted {
			continue
		}

		if awaitsTemplate(in.Cluster, group, want) {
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

// withOldTemplates records the choice of templates, for reconciles that have no plan to apply.
func withOldTemplates(in input.Cluster, groups map[string]Group) map[string]Group {
	groups = maps.Clone(groups)
	for _, have := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		want, _ := topology.Find[topology.AutoScalingGroup](in.Want, have.Ref())
		if group, restarts := groups[have.Name]; restarts && want.Template != have.Template {
			group.OldTemplate = have.Template
			groups[have.Name] = group
		}
	}
	return groups
}

// awaitsTemplate reports whether a group must not start yet, because it is to get another launch template first.
func awaitsTemplate(in input.Cluster, have topology.AutoScalingGroup, recorded Group) bool {
	if in.Mode.AppliesPlan() {
		return in.MaySwitchEarly(have.Ref(), input.Idle)
	}
	return recorded.OldTemplate != "" && have.Template == recorded.OldTemplate
}

// escalate returns the condition of a wait. After restoreOverdue, that asks an operator to act.
func (in Input) escalate(why condition.Condition, since time.Time) condition.Condition {
	if in.At.Sub(since) > restoreOverdue {
		why = condition.Of(condition.RestoreOverdue, "for", restoreOverdue, "why", why)
	}
	return why.WithSince(since)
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
