package order

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// orderTeardown orders the deletion of a cluster:
//
//  1. Resources attached to groups, because a lifecycle hook would delay the termination of instances.
//  2. Worker groups, and then control-plane groups. Instances are deleted before the infrastructure, because controllers can
//     recreate resources while the control plane runs.
//  3. All other resources except the etcd volumes.
//  4. The etcd volumes. Up to this point, everything that was deleted can be recreated.
func orderTeardown(changes []diff.Change) []Step {
	var attached, workers, controlPlane, others, volumes []diff.Change
	for _, change := range changes {
		switch {
		case change.Effect == diff.Retire:
			volumes = append(volumes, change)
		case isGroup(change.Ref) && roleOf(change) == topology.ControlPlane:
			controlPlane = append(controlPlane, change)
		case isGroup(change.Ref):
			workers = append(workers, change)
		case IsGroupOrAttached(change.Have):
			attached = append(attached, change)
		default:
			others = append(others, change)
		}
	}

	steps := orderByReverseDependency(attached, nil, "the cluster is being deleted, so no node is drained")
	steps = appendAfterAll(steps, workers, "the cluster is being deleted, the workers first")
	steps = appendAfterAll(steps, controlPlane, "the cluster is being deleted, so etcd no longer needs quorum")
	steps = append(steps, orderByReverseDependency(others, steps, "the instances must be gone first")...)
	return appendAfterAll(steps, volumes, "the etcd volumes are deleted last, and a snapshot of each is kept")
}

// IsGroupOrAttached reports whether a resource is an Auto Scaling group or depends on one. During cluster deletion, only these
// resources are deleted while instances still exist.
func IsGroupOrAttached(resource topology.Resource) bool {
	return isGroup(resource.Ref()) || slices.ContainsFunc(topology.Dependencies(resource), isGroup)
}

func isGroup(ref topology.Ref) bool { return ref.Kind == topology.KindAutoScalingGroup }
