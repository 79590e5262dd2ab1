package backstop

import (
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// observeCapacities remembers the capacity of each worker group that is being rolled.
//
// Say a rollout has terminated 1 of 4 workers, with maxUnavailable 1, and the replacement fails to launch. The cluster autoscaler
// lowers the desired capacity to 3. By that number the group is complete, and may lose another node, and so on. By the remembered 4,
// it may not.
func (r *Record) observeCapacities(in input.Cluster) {
	previous := r.Capacities
	r.Capacities = nil

	for _, have := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		ref := have.Ref()
		if have.Role == topology.ControlPlane {
			continue
		}

		// A surge outlasts the plan in a pause or a halt.
		running := slices.DeleteFunc(in.InstancesOf(ref), topology.Instance.IsGone)
		members := len(topology.ActiveInstances(ref, running))
		desired := in.SizeOf(ref)
		if in.CountSurge(ref) > 0 {
			members = min(members, desired)
		}
		if in.Plan.Change(ref).Effect != diff.Roll && len(running) == members {
			continue
		}

		capacity, isKnown := previous[ref]
		if !isKnown {
			capacity = estimateCapacity(in, ref, members, len(running)-members)
		}

		// A higher desired capacity counts once the instances exist. Until then, the autoscaler may give up its own scale-up.
		capacity = max(capacity, min(desired, members))

		// The cluster autoscaler answers any failed launch by lowering the desired capacity, and so it does when it removes a canary
		// that never joined. Neither is a sign of less demand.
		details := in.Groups[ref]
		hasLateCanary := in.Statuses[ref].BootCanary.ExceedsJoinTime(in.At) && !in.HaltOf(ref).IsSet()
		isUnobserved := in.Groups == nil || details.Err != nil
		mayBeCanceled := isKnown && (isUnobserved || hasLateCanary) // an estimate would count the surge too
		if details.LastLaunch().Failure == "" && !mayBeCanceled {
			capacity = min(capacity, desired)
		}

		// A scale-down or a deletion may take the group below it.
		want, _ := topology.Find[topology.AutoScalingGroup](in.Want, ref)
		capacity = min(capacity, have.Max, want.Max)
		if capacity > 0 {
			setEntry(&r.Capacities, ref, capacity)
		}
	}
}

// estimateCapacity returns the capacity of a group that has no record, from the numbers of its running instances.
func estimateCapacity(in input.Cluster, group topology.Ref, members, detached int) int {
	running := members + detached
	isCanceled := in.Groups[group].LastLaunch().Failure != "" && in.Facts.Desired[group] < running
	if detached == 0 || !isCanceled {
		return running
	}

	// The record was lost after a canceled launch. The rollout may have used up maxUnavailable, and must not use it again.
	_, maxUnavailable := in.Rolling[group].SurgeAndUnavailable(running)
	return running + maxUnavailable
}
