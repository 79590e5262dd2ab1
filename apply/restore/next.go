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

// A Decision is the next part of a restore. Unless it waits, the caller continues with the new record.
type Decision struct {
	action.Decision
	// Record is to be saved once the actions have succeeded. It is zero if nothing changes.
	Record Restore
	// Verify says that all is done except comparing the restored data with the backup, and calling [Finish].
	Verify bool
}

// Steps returns the steps of the plan that run before [Next].
func Steps(in input.Cluster, record Restore) []order.Step {
	switch _, resolved := resolveSubnets(in, record.Groups); {
	case !in.Mode.AppliesPlan():
	case record.Phase == Restoring: // new instances get the templates of the commit, and a lost VPC is created again
		return in.Steps
	case record.Phase == Queued && !resolved:
		return slices.DeleteFunc(slices.Clone(in.Steps), func(s order.Step) bool { return !s.Prepares })
	}
	return nil
}

// Next returns the actions that are due for a restore in progress, or what it waits for.
func Next(in Input, record Restore) Decision {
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
func leaveQueue(in Input, record Restore) Decision {
	if why := findReasonToCancel(in, record); why != "" {
		record.Phase = Canceled
		return Decision{Decision: action.Wait(condition.Of(condition.RestoreExpired, "why", why)), Record: record}
	}

	groups, resolved := resolveSubnets(in.Cluster, record.Groups)
	if !resolved {
		return Decision{Decision: action.Wait(condition.Of(condition.RestoreStopping, "what", "the subnets in the new zones"))}
	}
	if wait := condition.First(in.PauseCheck, awaitBackups(in, record)); wait.IsSet() {
		return Decision{Decision: action.Wait(wait)}
	}

	record.Phase = Stopping
	record.Started = in.At.Truncate(time.Second)
	record.Groups = withOldTemplates(in.Cluster, groups)
	return Decision{Record: record}
}

// IsForOutage reports whether the restore was confirmed on the condition that etcd has lost quorum.
func (r Restore) IsForOutage() bool {
	confirmed, _, _ := ParseID(r.Confirmation)
	return confirmed == confirm.Restore
}

// findReasonToCancel checks that the operator's confirmation still applies, right before the first instance is terminated.
func findReasonToCancel(in Input, record Restore) string {
	switch _, issuedAt, _ := ParseID(record.Confirmation); {
	case in.At.Sub(record.Started) > maxQueueTime, in.At.Sub(issuedAt) > ConfirmationTTL:
		return "it has waited for too long"
	case record.IsForOutage() && in.Current.ClusterID("main") != "":
		return "etcd has quorum again"
	case in.PauseCheck.Code == condition.Paused, in.Paused.Code == condition.Paused:
		return "the cluster is paused"
	}
	return ""
}

// resolveSubnets adds the subnet IDs to the groups that move to other zones, so that moving them later needs no manifests.
// It reports whether all those subnets exist.
func resolveSubnets(in input.Cluster, groups map[string]Group) (map[string]Group, bool) {
	groups = maps.Clone(groups)
	for name, group := range groups {
		have, exists := topology.Find[topology.AutoScalingGroup](in.Have(), topology.AutoScalingGroup{Name: name}.Ref())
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
func stopControlPlane(in Input, record Restore) Decision {
	decision := action.Wait(awaitBackups(in, record)).Then(terminateAPIServers(in, record)).Then(retireVolumes(in, record))
	if decision.Wait.IsSet() {
		return Decision{Decision: decision}
	}

	for _, backup := range record.Backups {
		decision.Actions = append(decision.Actions, action.PutObject{Store: backup.Store, Path: CommandPath, Content: record.Command(backup)})
	}

	record.Phase = Restoring
	record.Stopped = in.At
	return Decision{Decision: decision.ThenWait(condition.Of(condition.RestoreStarting, "what", "the new etcd volumes")), Record: record}
}

func terminateAPIServers(in Input, record Restore) (decision action.Decision) {
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		if group.Role.ServesAPI() {
			want, _ := topology.Find[topology.AutoScalingGroup](in.Want, group.Ref())
			decision.Actions = append(decision.Actions, action.ScaleToZero{Group: group, Max: want.Max})
		}
	}

	terminations, running := terminateAll(in.APIServers, in.At.Sub(record.Started))
	decision.Actions = append(decision.Actions, terminations)
	if pending := slices.Concat(in.ActiveGroups, running); len(pending) > 0 {
		decision.Wait = in.escalate(condition.Of(condition.RestoreStopping, "what", printable.JoinFirst(pending, 3, ", ")), record.Started)
	}
	return decision
}

// terminateAll also returns the IDs of the instances to wait for. One that is still shutting down after deadZoneWait is left
// out: its zone is down, and it will never run again.
func terminateAll(instances []topology.Instance, waited time.Duration) (terminations action.Each, pending []string) {
	for _, instance := range instances {
		if instance.State != "shutting-down" {
			terminations = append(terminations, action.Terminate{Instance: instance.ID})
		} else if waited > deadZoneWait {
			continue
		}
		pending = append(pending, instance.ID)
	}
	return terminations, pending
}

// retireVolumes snapshots and retires every etcd volume. None is reused: etcd-manager restores as soon as a majority is up, and
// never adds a member that arrives later with the old data.
func retireVolumes(in Input, record Restore) (decision action.Decision) {
	pending := slices.Clone(in.UsableVolumes)
	for _, volume := range topology.EtcdVolumes(in.Have()) {
		id := in.Bindings[volume.Ref()]
		snapshot := action.Snapshot{Etcd: volume.EtcdCluster, Member: volume.Member, Volume: actual.Volume{ID: id, Tags: volume.Tags}}
		switch {
		case slices.ContainsFunc(in.Snapshots, func(s actual.Snapshot) bool { return s.Volume == id && !s.Time.Before(record.Started) }):
		case in.At.Sub(record.Started) > 2*deadZoneWait: // the volume itself is kept too
			decision.Actions = append(decision.Actions, action.BestEffort{snapshot})
		default:
			decision.Actions = append(decision.Actions, snapshot)
		}

		decision.Actions = append(decision.Actions, action.RetireVolume{
			Volume: volume,
			ID:     id,
			Reason: "replaced by the restore of " + record.Backups[0].Name,
		})
		pending = append(pending, id)
	}

	if len(pending) > 0 {
		decision.Wait = in.escalate(
			condition.Of(condition.RestoreStopping, "what", "the retirement of "+printable.JoinFirst(pending, 3, ", ")),
			record.Started,
		)
	}
	return decision
}

// startControlPlane creates the new volumes, starts the groups, and waits for etcd-manager to execute the commands. Calls that
// fail because one zone is down do not block the other zones.
func startControlPlane(in Input, record Restore) Decision {
	start, missing := createVolumes(in, record)
	starts, awaited := startGroups(in, record)
	start = slices.Concat(start, starts, replaceFailedStarts(in))
	missing = cmp.Or(awaited, missing)

	if len(in.PendingCommands) == 0 {
		decision := planFence(in, record)
		decision.Actions = []action.Action{action.BestEffort(start)}
		return decision
	}
	if gone := awaitBackups(in, record); gone.IsSet() {
		return Decision{Decision: action.Do(action.BestEffort(start)).ThenWait(gone)}
	}

	wait := condition.Of(condition.RestoreRunning, "etcd", strings.Join(in.PendingCommands, " and "))
	if missing != "" {
		wait = condition.Of(condition.RestoreStarting, "what", missing)
	}
	return Decision{Decision: action.Do(action.Each(start)).ThenWait(in.escalate(wait, record.Stopped))}
}

// createVolumes also describes what is still missing. The first member of each etcd cluster gets its volume before the others,
// so that its etcd-manager leads from the start and performs the restore.
func createVolumes(in Input, record Restore) (actions []action.Action, missing string) {
	exists := func(volume topology.Volume) bool { _, found := in.Have().Get(volume.Ref()); return found }
	isOverdue := slices.ContainsFunc(in.Instances, func(m topology.Instance) bool {
		return m.Role == topology.ControlPlane && !m.IsGone() && in.At.Sub(m.Launched) > deadZoneWait
	})

	for _, backup := range record.Backups {
		members := record.Members(backup.Etcd)
		if in.Facts.AttachedTo[members[0].Ref()] == "" && !isOverdue && !slices.ContainsFunc(members[1:], exists) {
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
		group, exists := topology.Find[topology.AutoScalingGroup](in.Have(), topology.AutoScalingGroup{Name: name}.Ref())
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

		for _, m := range topology.ActiveInstances(group.Ref(), in.Instances) {
			isOutdated := m.Template != group.Template && topology.IsNewerTemplateVersion(latest, m.TemplateVersion)
			if isOutdated && !in.HasEtcdVolume(m) && in.At.Sub(m.Launched) > deadZoneWait {
				actions = append(actions, action.Terminate{Instance: m.ID, InGroup: true})
			}
		}
	}
	return actions
}
