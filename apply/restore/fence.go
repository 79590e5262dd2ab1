package restore

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A Membership is the member list of one etcd cluster after etcd-manager has restored it.
type Membership struct {
	// Members are sorted by name, as [Restore.Members] returns them.
	Members []topology.Volume
	// Listed are the names on etcd's member list, and Healthy those that work.
	Listed, Healthy []string
}

// Fence returns the members whose nodes must be replaced after a restore, and the volumes that must be retired: retagged, so that
// etcd-manager ignores them.
//
// The etcd-manager whose name sorts first is the leader. It caches the restore command when it becomes leader, and only the one
// that executes the command drops it. Any other that has led a majority would restore again the next time it leads, so its node
// is replaced. The first listed member is kept if it is healthy: it has executed the command, or leads now and would have done
// so by now. The members that sort last can never lead a majority, and are kept too.
//
// A member that is not listed may have the data of an abandoned attempt, and etcd-manager never adds such a member. Its volume
// is retired, and its node is replaced.
func (m Membership) Fence() (replace []string, retire []topology.Volume) {
	mayLead := len(m.Members) - len(m.Members)/2
	first := slices.IndexFunc(m.Members, func(v topology.Volume) bool { return slices.Contains(m.Listed, v.Member) })

	for i, volume := range m.Members {
		isHealthyLeader := i == first && slices.Contains(m.Healthy, volume.Member)
		switch {
		case !slices.Contains(m.Listed, volume.Member):
			replace = append(replace, volume.Member)
			retire = append(retire, volume)
		case i < mayLead && !isHealthyLeader:
			replace = append(replace, volume.Member)
		}
	}
	return replace, retire
}

// planFence records which instances and volumes must be replaced after the restore; see [Membership.Fence]. It runs once
// etcd-manager has deleted all commands, which it does after copying the last key. It records IDs, so that a replacement is never
// mistaken for its predecessor.
func planFence(in Input, record Restore) Transition {
	if wait := condition.First(checkQuorum(in, record), checkJoined(in, record)); wait.IsSet() {
		return Transition{Decision: action.Wait(wait)}
	}

	record.Fence = Fence{At: in.At, Volumes: map[topology.Ref]string{}}
	var replaced []topology.Ref
	for _, backup := range record.Backups {
		membership := Membership{Members: record.Members(backup.Etcd)}
		membership.Listed, membership.Healthy = in.Current.MemberNames(backup.Etcd)

		members, volumes := membership.Fence()
		for _, member := range members {
			replaced = append(replaced, in.Current.GroupOf(backup.Etcd, member))
		}
		for _, volume := range volumes {
			if id, exists := in.Bindings.ID(volume.Ref()); exists {
				record.Fence.Volumes[volume.Ref()] = id
			}
		}
	}

	for _, instance := range in.APIServers {
		stays := slices.ContainsFunc(in.Current.Nodes, func(n health.Node) bool {
			return n.Instance == instance.ID && !slices.Contains(replaced, n.Group)
		})
		if !stays && instance.Role == topology.ControlPlane {
			record.Fence.Instances = append(record.Fence.Instances, instance.ID)
		}
	}
	return Transition{Record: record}
}

// checkQuorum returns a condition unless every restored etcd cluster has a healthy majority.
func checkQuorum(in Input, record Restore) condition.Condition {
	for _, backup := range record.Backups {
		listed, healthy := in.Current.MemberNames(backup.Etcd)
		if len(listed) == 0 || 2*len(healthy) <= len(listed) {
			return in.escalate(condition.Of(condition.RestoreNoQuorum, "etcd", backup.Etcd), record.Stopped)
		}
	}
	return condition.Condition{}
}

// checkJoined returns a condition while a new node still has time for its members to become healthy.
func checkJoined(in Input, record Restore) condition.Condition {
	for _, node := range in.Current.Nodes {
		isHealthy := !slices.ContainsFunc(node.Members, func(m health.Member) bool { return m.Health != topology.MemberHealthy })
		if node.Instance != "" && !isHealthy && in.At.Sub(node.Launched) < deadZoneWait {
			return in.escalate(condition.Of(condition.RestoreFencing, "what", "the node in "+node.Zone+" to join"), record.Stopped)
		}
	}
	return condition.Condition{}
}

// enforceFence retires the volumes in the fence, and terminates its instances. Their replacements find no restore command.
func enforceFence(in Input, record Restore) Transition {
	var next Transition

	// The volumes come first, or a replacement instance would attach them.
	for _, volume := range topology.EtcdVolumes(in.Have()) {
		if id := record.Fence.Volumes[volume.Ref()]; id != "" && id == in.Bindings[volume.Ref()] {
			next.Actions = append(next.Actions, action.RetireVolume{
				Volume: volume,
				ID:     id,
				Reason: "its member did not join during a restore",
			})
		}
	}

	fenced := slices.DeleteFunc(slices.Clone(in.APIServers), func(instance topology.Instance) bool {
		return !slices.Contains(record.Fence.Instances, instance.ID)
	})
	terminations, pending := terminateAll(fenced, in.At.Sub(record.Fence.At))
	next.Actions = append(next.Actions, terminations)

	if len(pending) > 0 {
		why := condition.Of(condition.RestoreFencing, "what", "the termination of "+printable.JoinFirst(pending, 3, ", "))
		next.Wait = in.escalate(why, record.Fence.At)
		return next
	}

	next.Wait = checkQuorum(in, record)
	next.Verify = !next.Wait.IsSet()
	return next
}

// Finish records the result of comparing the restored etcd main with its backup. It waits if the comparison failed with err.
func Finish(in Input, record Restore, restored etcdstatus.Restored, err error) Transition {
	if err != nil {
		why := condition.Of(condition.RestoreNoQuorum, "etcd", "main").Suffix(": " + err.Error())
		return Transition{Decision: action.Wait(in.escalate(why, record.Stopped))}
	}

	record.Phase = Finished
	record.Finished = in.At
	record.ClusterID = in.Current.ClusterID("main")
	record.Revision = restored.Revision
	record.Mismatches = restored.Mismatches
	record.Sample = nil
	return Transition{Record: record}
}
