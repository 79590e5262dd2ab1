package order

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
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
		case IsGroupOrAttached(change.Have) && change.Ref.Kind != topology.KindAutoScalingGroup:
			attached = append(attached, change)
		case change.Ref.Kind != topology.KindAutoScalingGroup:
			others = append(others, change)
		case roleOf(change) == topology.ControlPlane:
			controlPlane = append(controlPlane, change)
		default:
			workers = append(workers, change)
		}
	}

	steps := orderByReverseDependency(attached, nil, "nothing is drained any more: the cluster is being deleted")
	steps = append(steps, afterAll(workers, steps, "the cluster is being deleted, the workers first")...)
	steps = append(steps, afterAll(controlPlane, steps, "the cluster is being deleted, and etcd needs no quorum any more")...)
	steps = append(steps, orderByReverseDependency(others, steps, "the instances must be gone first")...)
	return append(steps, afterAll(volumes, steps, "etcd's data goes last, and a snapshot of it stays")...)
}

// IsGroupOrAttached reports whether a resource is an Auto Scaling group or depends on one. During cluster deletion, only these
// resources are deleted while instances still exist.
func IsGroupOrAttached(r topology.Resource) bool {
	return r.Ref().Kind == topology.KindAutoScalingGroup ||
		slices.ContainsFunc(topology.Dependencies(r), func(ref topology.Ref) bool { return ref.Kind == topology.KindAutoScalingGroup })
}
