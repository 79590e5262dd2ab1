package input

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// ListShutOut returns the resources for which [Cluster.IsShutOut] is true.
func (in Cluster) ListShutOut() []topology.Ref {
	var refs []topology.Ref
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		refs = append(refs, group.Ref())
	}
	for _, file := range topology.Of[topology.StoreFile](in.Have()) {
		refs = append(refs, file.Ref())
	}
	return slices.DeleteFunc(refs, func(ref topology.Ref) bool { return !in.IsShutOut(ref) })
}

// IsShutOut reports whether a group, or Karpenter's addon, launches nodes that no control-plane node lets join.
//
// It asks only what AWS has. Say that the last control-plane node gets a new CA, and a later commit changes the control plane again. By
// the plan, its rollout would seem not to have begun.
func (in Cluster) IsShutOut(ref topology.Ref) bool {
	resource, _ := in.Have().Get(ref)
	return in.isRejected(in.Have(), resource)
}

// LetsJoinAgain reports whether a change gives a group that is shut out, or Karpenter, what its nodes need to join.
func (in Cluster) LetsJoinAgain(change diff.Change) bool {
	changesLaunches := change.ChangesTemplateVersion() || change.ReplacesKarpenterNodes()
	return changesLaunches && in.IsShutOut(change.Ref) && !in.isRejected(in.Proposed.Want, change.Want)
}

// isRejected reports whether every control-plane node turns away the nodes of a resource in cluster. One that still runs an earlier
// template may let them in, and a node asks until it gets an answer.
func (in Cluster) isRejected(cluster topology.Topology, resource topology.Resource) bool {
	var node topology.Bootstrap
	group, _ := resource.(topology.AutoScalingGroup)
	file, _ := resource.(topology.StoreFile)
	switch {
	case group.Role.JoinsThroughController():
		node = topology.BootstrapOf(cluster, group, in.Facts.TemplateVersions[group.LaunchTemplate])
	case file.Karpenter:
		node = file.Bootstrap()
	default:
		return false
	}

	mayAdmit := func(server topology.AutoScalingGroup) bool {
		isOutdated := func(instance topology.Instance) bool {
			return !instance.IsGone() && instance.Template != server.Template
		}
		launched := topology.BootstrapOf(in.Have(), server, in.Facts.TemplateVersions[server.LaunchTemplate])
		return !node.CannotJoin(launched) || slices.ContainsFunc(in.InstancesOf(server.Ref()), isOutdated)
	}
	servers := topology.ControlPlaneGroups(in.Have())
	return len(servers) > 0 && !slices.ContainsFunc(servers, mayAdmit)
}

// IsControlPlaneStarting reports whether a rollout has yet to see its new control-plane node ready, and so may still roll that back.
func (in Cluster) IsControlPlaneStarting() bool {
	return slices.ContainsFunc(topology.ControlPlaneGroups(in.Have()), in.isStarting)
}

func (in Cluster) isStarting(server topology.AutoScalingGroup) bool {
	ref := server.Ref()
	isUnready := server.Role == topology.ControlPlane && in.Health != nil && !in.Health.Node(ref).Ready()
	return isUnready && in.MarksOf(ref).RolledFrom.IsSet()
}

// MustRejoin reports whether a change is due, because it [Cluster.LetsJoinAgain] and the control plane is there to stay.
func (in Cluster) MustRejoin(change diff.Change) bool {
	return in.LetsJoinAgain(change) && !in.IsControlPlaneStarting()
}
