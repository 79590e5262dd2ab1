package backstop

import (
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Input is what one reconcile has observed and planned.
type Input struct {
	input.Cluster

	// IsValidated reports whether the instance with this ID has passed the rollout's validation, or needs none.
	IsValidated func(id string) bool
	// RestorePhase is the phase of the etcd restore in progress, or empty.
	RestorePhase string
}

// isWorking reports whether an instance is a Ready node that the rollout has validated.
func (in Input) isWorking(instance topology.Instance) bool {
	return in.IsValidated(instance.ID) && in.hasReadyNode(instance)
}

// isReady is like isWorking, but one good observation is enough. An autoscaler may remove a good node before it is validated.
func (in Input) isReady(instance topology.Instance) bool {
	if !in.hasReadyNode(instance) {
		return false
	}

	if in.IsValidated(instance.ID) {
		return true // a pod that fails on it may have failed before the rollout
	}

	node := in.Kubernetes.Nodes.ByInstance[instance.ID].Name
	for _, pod := range in.Kubernetes.Pods {
		isNodeCritical := pod.Node == node && pod.PerNode && pod.Critical
		if isNodeCritical && pod.Problem != "" {
			return false
		}
	}
	return true
}

// hasReadyNode reports whether an instance is a Ready node. Without access to Kubernetes, it is enough that it is in service.
func (in Input) hasReadyNode(instance topology.Instance) bool {
	if instance.IsGone() {
		return false
	}

	nodes := in.Kubernetes.Nodes
	switch {
	case instance.Role == topology.ControlPlane && in.Health != nil:
		node := in.Health.Node(instance.Group)
		return node.Instance == instance.ID && node.Ready()
	case nodes.HasAccess && instance.Role != topology.Bastion:
		return nodes.ByInstance[instance.ID].Ready
	}
	return instance.InService()
}

// listUpToDate returns the active instances of a group that the plan keeps.
func listUpToDate(in input.Cluster, group topology.Ref) []topology.Instance {
	old := in.Proposed.Plan.Change(group).Old
	return slices.DeleteFunc(topology.ActiveInstances(group, in.Instances), func(instance topology.Instance) bool {
		return diff.ContainsInstance(old, instance)
	})
}

// expectsProgress reports whether the reconcile may do the work that its status shows.
func (in Input) expectsProgress() bool {
	// Restores and repairs continue in a pause. With an empty plan, they are all that the status can show.
	onlyRepairs := in.Mode == input.ModeFinishInFlight && in.HasUsablePlan() && in.Proposed.Plan.Empty()
	return in.Mode.AppliesPlan() || in.RestorePhase != "" || onlyRepairs
}

// countWorking counts the validated, Ready nodes of the launch template that the group launches.
func (in Input) countWorking(group topology.AutoScalingGroup) (count int) {
	for _, instance := range listCandidates(in, group) {
		if in.isWorking(instance) {
			count++
		}
	}
	return count
}
