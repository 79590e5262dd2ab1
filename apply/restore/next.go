package restore

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// deadZoneWait is how long a restore waits for a node that may be in a zone that is down. It is
	// twice the time that a node normally takes to boot or to shut down.
	deadZoneWait = 4 * time.Minute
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

// filesPerBackup counts the files of a complete backup: the data and its metadata.
const filesPerBackup = 2

// checkBackups returns a condition if etcd-manager or an S3 lifecycle rule has removed a backup since it was verified.
func checkBackups(in Input, record Restore) condition.Condition {
	for _, backup := range record.Backups {
		if in.BackupFiles[backup.Etcd] < filesPerBackup {
			return condition.Of(condition.RestoreBackupGone, "backup", backup.Name, "etcd", backup.Etcd)
		}
	}
	return condition.Condition{}
}

// escalate returns the condition of a wait. After the progress deadline, that asks an operator to act.
func (in Input) escalate(why condition.Condition, since time.Time) condition.Condition {
	if limit := in.ProgressDeadline(); in.At.Sub(since) > limit {
		why = condition.Of(condition.RestoreOverdue, "for", limit, "why", why)
	}
	return why.WithSince(since)
}

// leaveQueue starts a queued restore, or cancels it.
func leaveQueue(in Input, record Restore) Transition {
	if why := findReasonToCancel(in, record); why != "" {
		return cancel(in, record, condition.Of(condition.RestoreExpired, "why", why))
	}

	groups, resolved := resolveSubnets(in.Cluster, record.Groups)
	if !resolved {
		return Transition{Decision: action.Wait(condition.Of(condition.RestorePreparing, "what", "the subnets in the new zones"))}
	}
	if wait := condition.First(in.PauseCheck, checkBackups(in, record)); wait.IsSet() {
		return Transition{Decision: action.Wait(wait)}
	}

	// What fails after the control plane has stopped prolongs the outage, so it is tried for real before.
	if record.Reserved.IsZero() {
		record.Reserved = in.At
		return Transition{Decision: requestSpares(in, record, testBackupStores(record)), Record: record}
	}
	spares, unfinished := reserveVolumes(in, record)
	if unfinished.Wait.IsSet() {
		return unfinished
	}

	record.Phase = Stopping
	record.Started = in.At.Truncate(time.Second)
	record.Groups = withOldTemplates(in.Cluster, groups)
	record.Spares = spares
	return Transition{Record: record}
}

// cancel takes a restore out of the queue, and deletes the volumes that it has created.
func cancel(in Input, record Restore, why condition.Condition) Transition {
	deletions := deleteSpares(in, func(spare topology.SpareVolume) bool { return spare.Restore == record.Confirmation })
	record.Phase = Canceled
	return Transition{Decision: action.Do(deletions).ThenWait(why), Record: record}
}

// testBackupStores writes a file where each restore command will be. IAM's simulator knows neither a bucket's policy nor its key.
func testBackupStores(record Restore) (decision action.Decision) {
	for _, backup := range record.Backups {
		decision.Actions = append(decision.Actions, action.PutObject{
			Store:   backup.Store,
			Path:    writeTestPath,
			Content: "Quorate has checked that it can write a restore command here.\n",
		})
	}
	return decision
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
