package order

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// ending orders the end of a cluster. Its instances go before everything else, workers
// first, for as long as the control plane runs its controllers may make things anew; what
// is put on the groups goes before them, or a lifecycle hook would hold their instances.
// The etcd volumes go when nothing else is left: until then nothing is lost that could not
// be made again.
func ending(changes []diff.Change) []Step {
	var attached, workers, control, others, volumes []diff.Change
	for _, c := range changes {
		switch {
		case c.Effect == diff.Retire:
			volumes = append(volumes, c)
		case OnInstances(c.Have) && c.Ref.Kind != topology.KindAutoScalingGroup:
			attached = append(attached, c)
		case c.Ref.Kind != topology.KindAutoScalingGroup:
			others = append(others, c)
		case roleOf(c) == topology.ControlPlane:
			control = append(control, c)
		default:
			workers = append(workers, c)
		}
	}
	steps := removing(attached, nil, "nothing is drained any more: the cluster is being deleted")
	steps = append(steps, behind(workers, steps, "the cluster is being deleted, the workers first")...)
	steps = append(steps, behind(control, steps, "the cluster is being deleted, and etcd needs no quorum any more")...)
	steps = append(steps, removing(others, steps, "the instances must be gone first")...)
	return append(steps, behind(volumes, steps, "etcd's data goes last, and a snapshot of it stays")...)
}

// OnInstances reports whether a resource is an Auto Scaling group or is put on one: what
// goes before the instances when a cluster ends.
func OnInstances(r topology.Resource) bool {
	return r.Ref().Kind == topology.KindAutoScalingGroup ||
		slices.ContainsFunc(topology.Needs(r), func(ref topology.Ref) bool { return ref.Kind == topology.KindAutoScalingGroup })
}
