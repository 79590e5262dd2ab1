package rollout

import (
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// deleteResource returns the actions that delete a resource. They check the pause even if the deletion removes no capacity.
func deleteResource(in Input, change diff.Change) action.Decision {
	group, isGroup := change.Have.(topology.AutoScalingGroup)
	switch {
	case deletesWorkers(change) && len(change.Old) > 0:
		return action.Wait(in.checkWorkerRemoval(change)).Then(action.Do(removeOld(change, group, nil, condition.Condition{})))
	case deletesWorkers(change):
		return action.Do(action.CheckPause{}, action.DeleteWorkers{Group: group})
	case isGroup:
		return action.Do(action.CheckPause{}, action.DeleteGroup{Group: group.Name})
	}
	return action.Do(action.CheckPause{}, action.Delete{Resource: change.Have})
}

func deletesWorkers(change diff.Change) bool {
	group, isGroup := change.Have.(topology.AutoScalingGroup)
	deletes := change.Effect == diff.Delete || change.Effect == diff.Replace
	return isGroup && deletes && group.Role != topology.ControlPlane
}

// launchKinds are the resources that a launch template or the launch settings of a group name.
var launchKinds = []topology.Kind{topology.KindKeyPair, topology.KindInstanceProfile, topology.KindSecurityGroup, topology.KindSubnet}

// keepForRollback delays the deletion of what an old template may name, until no group can roll back.
func keepForRollback(in input.Cluster, change diff.Change) action.Decision {
	if change.Effect != diff.Delete || !slices.Contains(launchKinds, change.Ref.Kind) {
		return action.Decision{}
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if in.HasUnfinishedRollout(group.Ref()) && in.Facts.Desired[group.Ref()] > 0 {
			why := "it is kept until the rollout of " + group.Name + " is validated"
			return action.Wait(condition.Of(condition.HealthPending, "why", why))
		}
	}
	return action.Decision{}
}

// requireRemainingCapacity blocks the deletion of a worker group, and of resources attached to it, until the remaining groups
// are up. A renamed group is one deletion and one creation, and its pods need the new group.
func requireRemainingCapacity(in input.Cluster, change diff.Change) action.Decision {
	group, deleted := deletedWorkerGroup(in, change)
	if !deleted {
		return action.Decision{}
	}

	// Without access to Kubernetes, only AWS can tell.
	if !in.Kubernetes.Nodes.HasAccess {
		if short := ListShortGroups(in); len(short) > 0 {
			return action.Wait(condition.Of(condition.WorkersStayFirst, "why", short[0]))
		}
		return action.Decision{}
	}

	// For the group itself, [State.SelectWorkers] checks the capacity before each batch.
	if group == change.Ref {
		return action.Decision{}
	}
	return action.Do(action.AwaitCapacity{Group: group})
}

// deletedWorkerGroup returns the worker group that the change deletes. If the change deletes a resource that is attached to a
// deleted worker group, it returns that group.
func deletedWorkerGroup(in input.Cluster, change diff.Change) (topology.Ref, bool) {
	if change.Effect != diff.Delete {
		return topology.Ref{}, false
	}

	for _, ref := range append(topology.Dependencies(change.Have), change.Ref) {
		planned := in.Plan.Change(ref)
		group, isGroup := planned.Have.(topology.InstanceGroup)
		if isGroup && planned.Effect == diff.Delete && group.InstanceRole() != topology.ControlPlane {
			return ref, true
		}
	}
	return topology.Ref{}, false
}
