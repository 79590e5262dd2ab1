package restore

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// snapshotWait is how long the failure to snapshot an old volume blocks a restore.
	snapshotWait = 2 * deadZoneWait
	// maxNamedPending is how many groups, instances or volumes a wait names.
	maxNamedPending = 3
)

// stopControlPlane writes the restore commands once no etcd-manager is left that could execute them, and no old volume.
func stopControlPlane(in Input, record Restore) Transition {
	decision := action.Wait(checkBackups(in, record)).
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

	// An earlier restore may have left some, and a zone that was down may have delivered late.
	unused := deleteSpares(in, func(spare topology.SpareVolume) bool { return record.Spares[spare.Name] != spare.ID })
	decision = decision.Then(action.Do(unused)).ThenWait(condition.Of(condition.RestoreStarting, "what", "the new etcd volumes"))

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
		why := condition.Of(condition.RestoreStopping, "what", printable.JoinFirst(pending, maxNamedPending, ", "))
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
		why := condition.Of(condition.RestoreStopping, "what", "the retirement of "+printable.JoinFirst(pending, maxNamedPending, ", "))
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
	if waited > snapshotWait {
		return action.BestEffort{snapshot}
	}
	return snapshot
}
