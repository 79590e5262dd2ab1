package input

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff/nodes"
	"github.com/quorate/quorate/internal/topology"
)

// WorkerGroup holds the facts about one group without etcd members.
type WorkerGroup struct {
	Group
	Instances []health.Worker
	// Needed is how many instances have to be in service.
	Needed int
	// ControlPlaneHealthy is set if the whole control plane works. Otherwise no worker can join, so a failure says nothing about
	// the group.
	ControlPlaneHealthy bool
	// KeepsOldInstances reports that Quorate does not terminate the group's old instances: drainAndTerminate is false.
	KeepsOldInstances bool
	// FollowsHalt is set while it launches its old template again for the halt of another group.
	FollowsHalt bool
	// KeptInRollback has the IDs of the instances that a rollback leaves alone; see [Cluster.isKeptInRollback].
	KeptInRollback []string
	// LeftFromSurge has the IDs of the instances that the group has too many of, if none of the others goes.
	LeftFromSurge []string
}

// HasReadyNewInstance reports whether an instance of the group's current launch template version is ready.
func (g WorkerGroup) HasReadyNewInstance() bool {
	return slices.ContainsFunc(g.ActiveInstances(), func(worker health.Worker) bool { return worker.New && worker.Ready })
}

// ActiveInstances returns the instances that are neither detached nor terminating.
func (g WorkerGroup) ActiveInstances() []health.Worker {
	return slices.DeleteFunc(slices.Clone(g.Instances), func(worker health.Worker) bool { return worker.Detached || worker.Leaving })
}

// IsFull reports whether the group has enough instances, all of which have joined.
func (g WorkerGroup) IsFull() bool {
	attached := g.ActiveInstances()
	return len(attached) >= g.Needed && !slices.ContainsFunc(attached, func(worker health.Worker) bool { return !worker.Joined })
}

// CannotLaunch reports whether the group is below its desired capacity, and its last launch has failed.
func (g WorkerGroup) CannotLaunch() bool {
	return g.Launch.Failure != "" && len(g.ActiveInstances()) < max(g.Desired, 1)
}

// WorkerGroups returns the groups without etcd members that have marks, or lack an instance. in.Health must be set.
func (in Cluster) WorkerGroups() (groups []WorkerGroup) {
	for _, want := range topology.Of[topology.AutoScalingGroup](in.Want) {
		ref := want.Ref()
		details, wasRead := in.Groups[ref]
		if want.Role == topology.ControlPlane || !wasRead {
			continue
		}

		workers := health.AssessWorkers(in.Observation, want, in.Rolling[ref].RecoveryLimit())
		allJoined := !slices.ContainsFunc(workers, func(worker health.Worker) bool { return !worker.Joined })
		isFullSize := in.CountInService(ref) >= in.MinSize(want)
		hasMarks := in.Facts.Marks[ref].IsSet()
		if allJoined && isFullSize && !hasMarks {
			continue
		}

		groups = append(groups, WorkerGroup{
			Group:               in.describeGroup(want),
			Instances:           workers,
			Needed:              max(in.MinSize(want), details.Desired),
			ControlPlaneHealthy: in.Health.Ready() && in.Kubernetes.Nodes.Err == nil,
			KeepsOldInstances:   in.Rolling[ref].Held,
			FollowsHalt:         in.followsHalt(ref),
			KeptInRollback:      in.listKeptInRollback(ref),
			LeftFromSurge:       in.listLeftFromSurge(ref),
		})
	}
	return groups
}

func (in Cluster) listLeftFromSurge(group topology.Ref) (ids []string) {
	members := topology.ActiveInstances(group, in.Instances)
	for _, instance := range nodes.SelectLeftFromSurge(members, in.CountExtra(group)) {
		ids = append(ids, instance.ID)
	}
	return ids
}
