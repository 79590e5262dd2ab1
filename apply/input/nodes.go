package input

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// RequireKubernetes returns a wait if there is no access to Kubernetes, unless the group's instances may be removed without a drain.
func (in Cluster) RequireKubernetes(group topology.InstanceGroup) condition.Condition {
	if in.Kubernetes.Nodes.HasAccess || group.InstanceRole() == topology.Bastion || in.Rolling[group.Ref()].CloudOnly {
		return condition.Condition{}
	}
	return condition.Of(condition.DrainNeedsKubernetes, "group", group.Ref())
}

// CheckNodesKnown returns a wait if there is access to Kubernetes, and yet the group's nodes are unknown. Each of its instances would seem
// never to have joined, and so to need no drain.
func (in Cluster) CheckNodesKnown(group topology.InstanceGroup) condition.Condition {
	nodes := in.Kubernetes.Nodes
	switch {
	case !nodes.HasAccess, group.InstanceRole() == topology.Bastion:
		return condition.Condition{}
	case nodes.Err != nil:
		return condition.Of(condition.KubernetesSilent, "why", nodes.Err.Error())
	case nodes.ByInstance == nil:
		return condition.Of(condition.LeftToNext, "why", "the nodes have not been listed yet")
	}
	return condition.Condition{}
}

// PredatesRestore reports whether the instance is a worker that was launched before the last etcd restore. Its kubelet may report
// Ready, but neither start nor stop pods.
func (in Cluster) PredatesRestore(instance topology.Instance) bool {
	return instance.Role == topology.Worker && !instance.Launched.IsZero() && instance.Launched.Before(in.RestoredAt)
}

// IsHarmful reports whether the instance is a new node of a group that has halted because a workload fails on those.
func (in Cluster) IsHarmful(instance topology.Instance) bool {
	if !instance.InService() || !in.IsFromAttempt(instance) {
		return false
	}

	keepsNodes := func(group topology.Ref) bool { return in.MarksOf(group).Halt.KeepsNodes }
	return keepsNodes(instance.Group) || (in.followsHalt(instance.Group) && slices.ContainsFunc(in.ListHalted(), keepsNodes))
}

// ListNodesToAvoid returns the IDs of the instances on which a pod may never run. They would otherwise attract the pods of every node
// that is drained or lost.
func (in Cluster) ListNodesToAvoid() (ids []string) {
	replacesStale := in.Mode.AppliesPlan() && !in.Halt().IsSet()
	for _, instance := range in.Instances {
		isStale := replacesStale && in.PredatesRestore(instance) && (in.Dispositions[instance.ID].IsOld() || in.Plan.IsHeld(instance))
		if isStale || in.IsHarmful(instance) {
			ids = append(ids, instance.ID)
		}
	}
	return ids
}

// ListDispositions returns [Cluster.Dispositions] for a plan.
func ListDispositions(plan diff.Plan, instances []topology.Instance) map[string]groupstatus.Disposition {
	dispositions := map[string]groupstatus.Disposition{}
	for _, instance := range instances {
		if instance.Role == topology.ControlPlane && plan.ReplacesMembersOf(instance.Group) {
			dispositions[instance.ID] = groupstatus.ReplaceMembers
		}
	}

	for _, change := range plan.Changes {
		for _, old := range change.Old {
			dispositions[old.ID] = groupstatus.Replace
			if old.Surplus {
				dispositions[old.ID] = groupstatus.Remove
			}
		}
	}
	return dispositions
}
