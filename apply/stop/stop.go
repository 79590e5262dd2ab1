// Package stop decides how a cluster is scaled to zero.
//
// The cluster need not be healthy for that. Starting it needs no code of its own: empty groups are scaled up without a quorum
// check. The operation needs no record: each plan has what is left.
package stop

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// IsActive reports whether the cluster stops, is stopped, or starts.
func IsActive(in input.Cluster) bool { return in.Stopped || in.Plan.Stops() }

// IsStarting reports whether the plan starts a stopped cluster. It is then validated like a new one.
func IsStarting(in input.Cluster) bool {
	return in.Stopped && in.Mode.AppliesPlan() && !hasGroupAtZero(in.Want)
}

// HasReachedControlPlane reports whether a control-plane group has been stopped. Until then, the control plane is repaired.
func HasReachedControlPlane(in input.Cluster) bool { return IsActive(in) && hasGroupAtZero(in.Have()) }

// hasGroupAtZero reports whether a control-plane group allows no instance.
func hasGroupAtZero(cluster topology.Topology) bool {
	return slices.ContainsFunc(topology.ControlPlaneGroups(cluster), func(group topology.AutoScalingGroup) bool {
		return group.Max == 0
	})
}

// HasRunningControlPlane reports whether any control-plane instance is running.
func HasRunningControlPlane(in input.Cluster) bool {
	return slices.ContainsFunc(in.Instances, func(instance topology.Instance) bool {
		return instance.Role == topology.ControlPlane && !instance.IsGone()
	})
}

// Admit decides once for all groups whether the cluster may stop now. It checks again that the manifests scale the whole control
// plane to zero and allow downtime, because no quorum check follows.
func Admit(in input.Cluster) action.Decision {
	groups := topology.ControlPlaneGroups(in.Want)
	mustKeepRunning := func(group topology.AutoScalingGroup) bool {
		return group.Max > 0 || !in.Rolling[group.Ref()].AllowDowntime
	}
	if !in.Mode.AppliesPlan() || len(groups) == 0 || slices.ContainsFunc(groups, mustKeepRunning) {
		why := "a cluster stops only if all its control-plane groups are to be at zero, with quorate.dev/allow-downtime"
		return action.Decision{Failure: condition.Of(condition.RequestFailed, "why", why)}
	}

	if !HasRunningControlPlane(in) {
		return action.Do(action.CheckPause{})
	}

	// Karpenter stops with the control plane, and would leave its instances running.
	if count := countKarpenterNodes(in); count > 0 {
		return action.Do(action.CheckPause{}).ThenWait(condition.Of(condition.StopKarpenterNodes, "count", count))
	}
	return action.Do(action.CheckPause{}, action.ConfirmCommit{})
}

func countKarpenterNodes(in input.Cluster) (count int) {
	for _, instance := range in.Instances {
		if instance.NodePool != "" && !instance.IsGone() {
			count++
		}
	}
	return count
}

// Next advances one group towards zero instances. It always waits, because only a later plan can show that they are gone. A group
// that runs no workloads needs [BeforeControlPlane] first.
func Next(in input.Cluster, change diff.Change) (decision action.Decision) {
	have, _ := change.Have.(topology.AutoScalingGroup)
	want, _ := change.Want.(topology.AutoScalingGroup)

	if have.Role.RunsWorkloads() && HasRunningControlPlane(in) {
		decision.Actions = append(decision.Actions, action.DrainForStop{Group: have})
	}
	decision.Actions = append(decision.Actions, action.ScaleToZero{Group: have, Max: want.Max})

	terminating := condition.Of(condition.InstancesEnding, "instances", "the group's instances")
	return decision.ThenWait(terminating.Prefix("stopping: "))
}

// BeforeControlPlane waits until every etcd cluster has a recent snapshot, and then checks the pause for the last time. After
// that, all control-plane groups stop together.
func BeforeControlPlane(status health.ControlPlane, snapshots actual.Snapshots) (decision action.Decision) {
	snapshots = snapshots.Routine(status.EtcdByVolumeID())
	for _, etcd := range status.Etcd {
		backup := status.BackupOf(snapshots, etcd.Name, status.Nodes[0].Group)
		if backup.Fresh {
			continue
		}

		wait := condition.Of(condition.WaitingForSnapshot,
			"what", "etcd "+backup.Etcd+", before the control plane stops",
			"progress", cmp.Or(backup.Pending, "just started"),
		)
		if backup.Pending == "" {
			if backup.NoSourceReason != "" {
				wait = condition.Of(condition.SnapshotImpossible, "etcd", backup.Etcd, "why", backup.NoSourceReason)
			} else {
				decision.Actions = append(decision.Actions, startSnapshots(status, snapshots, etcd.Name)...)
			}
		}

		// Only the first wait is kept, but the snapshots of all etcd clusters start together.
		decision = decision.ThenWait(wait)
	}
	return decision.Then(action.Do(action.CheckPause{}))
}

// startSnapshots snapshots the volume of one healthy voter, and prunes old snapshots. Without a healthy voter it is unknown
// which member has the newest data, so it snapshots all volumes of the etcd cluster and prunes nothing.
func startSnapshots(status health.ControlPlane, snapshots actual.Snapshots, etcd string) (actions []action.Action) {
	if from, found := status.FindSnapshotSource(etcd, health.Node{}); found {
		return []action.Action{
			action.Snapshot{Etcd: etcd, Member: from.Name, Volume: status.AWS.Volumes[from.Volume]},
			action.PruneSnapshots{Etcd: etcd, Snapshots: snapshots},
		}
	}

	for _, node := range status.Nodes {
		for _, member := range node.Members {
			if volume := status.AWS.Volumes[member.Volume]; member.Etcd == etcd && volume.ID != "" {
				actions = append(actions, action.Snapshot{Etcd: etcd, Member: member.Name, Volume: volume})
			}
		}
	}
	return actions
}
