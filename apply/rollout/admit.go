package rollout

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// withoutDrain is the drains argument of [Tracker.MayReplace] for an action that evicts nothing.
const withoutDrain = false

// MayReplace returns the zero condition if the replacement of an instance may begin, and otherwise what it waits for.
// drains is false for an action that evicts nothing, such as detaching the instance or writing its group's template.
func (t *Tracker) MayReplace(group topology.Ref, id string, drains bool) condition.Condition {
	if !t.IsTracking() {
		return t.StoreFailure
	}
	if t.healthErr != nil {
		return t.healthUnknown()
	}

	instance := t.instances[id]
	tracked := t.findGroup(group)

	// Replacing a damaged or failed worker may be what ends the current problems, so it does not wait for them. maxUnavailable, the
	// disruption budgets and the protection of last replicas still apply.
	isDamaged := slices.Contains(t.listDamagedWorkers(group), id)
	switch {
	case isDamaged && t.node(id).Ready:
		return t.awaitFailingFix(tracked)
	case isDamaged, slices.Contains(t.listFailedWorkers(group), id):
		return condition.Condition{}
	}

	if waits := t.replacementBlockers(instance, drains); len(waits) > 0 {
		return waits[0]
	}
	if t.isFromEarlierCommit(instance) && len(t.problems) > 0 {
		return condition.Condition{} // replacing it may be the fix, and no new node can prove healthy until the fix is complete
	}
	if wait := t.awaitOtherGroups(tracked); wait.IsSet() {
		return wait
	}
	return t.awaitCanary(tracked, id, drains)
}

// awaitFailingFix returns a wait while the fix itself may be doing harm: a pod fails on one of its new nodes, or an evicted pod has
// no node since the commit.
func (t *Tracker) awaitFailingFix(group trackedGroup) condition.Condition {
	isFixed := map[string]bool{}
	for _, instance := range topology.ActiveInstances(group.Ref, t.in.Instances) {
		if node := t.node(instance.ID); node.Name != "" && !t.plan.old[instance.ID] {
			isFixed[node.Name] = true
		}
	}

	waits := t.describeWatches(func(id string, watch *Watch) bool {
		workload, wasEvicted := strings.CutPrefix(id, evictedPrefix)
		return wasEvicted && slices.ContainsFunc(t.ledger.Workloads[workload].Failing, func(pod kube.Pod) bool {
			return isFixed[pod.Node] || (pod.Node == "" && !watch.Inherited)
		})
	})
	return condition.First(waits...)
}

// awaitOtherGroups returns a wait if another group has no instance left to replace, but its last replacement is not healthy
// yet. Such a worker group still counts as rolling, and blocks other worker groups only if quorate.dev/parallel-groups is used
// up.
func (t *Tracker) awaitOtherGroups(group trackedGroup) condition.Condition {
	var first condition.Condition
	rolling := 1 // the group itself
	for _, other := range t.plan.groups {
		if other.Ref == group.Ref || order.ComesLater(other.Role, group.Role) {
			continue
		}
		if other.ReplacesInstances {
			if other.RolloutStarted {
				rolling++
			}
			continue
		}

		wait := t.awaitGroupSize(other, 0)
		if !wait.IsSet() {
			continue
		}
		if other.Role != topology.Worker || group.Role != topology.Worker {
			return wait
		}

		rolling++
		first = condition.First(first, wait)
	}

	if rolling <= group.Parallel {
		return condition.Condition{}
	}
	return first
}

// replacementBlockers returns the conditions that block the replacement of the instance, most urgent first. For the zero
// instance, it returns those that block any replacement.
func (t *Tracker) replacementBlockers(instance topology.Instance, drains bool) []condition.Condition {
	fromEarlierCommit := t.isFromEarlierCommit(instance)
	isolated := t.workerFailuresAreIsolated()

	first := t.Record.FirstDrains[instance.Owner()]
	awaitsFirstDrain := drains && first != nil && !first.Passed
	mayOverlap := instance.Role == topology.Worker && !awaitsFirstDrain

	return t.describeWatches(func(id string, watch *Watch) bool {
		other := t.instances[id]
		switch {
		case fromEarlierCommit && (watch.Inherited || t.isFromEarlierCommit(other)):
			return false // damage from an earlier commit does not block its own fix
		case id == instance.ID && (watch.Problem.Node || t.isUnvalidated(id)):
			return false // an unready instance does not block its own replacement
		case mayOverlap && t.isOnSchedule(id):
			return false // waves and disruption budgets set the pace of a workload that is only moving
		case other.Role == topology.Worker && watch.Problem.Node && isolated:
			return false // it counts against its group's maxUnavailable
		case t.isUnchangedWorker(id) && isolated:
			return false // the rollout cannot have broken it, and is going to replace it
		case t.needsNewControlPlane(other):
			return false // each would wait for the other
		}
		return !t.isBootingWorker(id)
	})
}

// isOnSchedule reports whether a subject is an evicted workload whose pods run, or are only starting. After a crash, it must be
// validated again first.
func (t *Tracker) isOnSchedule(id string) bool {
	if !strings.HasPrefix(id, evictedPrefix) {
		return false
	}
	if problem, isShort := t.problems[id]; isShort {
		return problem.OnSchedule && !t.isOverdue(id)
	}

	watch := t.Record.Watches[id]
	return watch == nil || watch.Problem == Problem{} || watch.Problem.Starting
}

// isUnchangedWorker reports whether a subject is an old worker on which the rollout has changed nothing, not even an addon.
func (t *Tracker) isUnchangedWorker(id string) bool {
	isOld := t.plan.old[id] && t.Record.Baseline.Instances[id]
	return isOld && t.instances[id].Role == topology.Worker && len(t.Record.Addons) == 0
}

// needsNewControlPlane reports whether an instance is among the cluster's first API server nodes, and the control plane has yet to
// be replaced. Only a new control-plane node gives etcd the name and the certificate by which such a node reaches it.
func (t *Tracker) needsNewControlPlane(instance topology.Instance) bool {
	if instance.Role != topology.APIServer {
		return false
	}

	for id, other := range t.instances {
		hasWorked := t.IsValidated(id) && t.Record.Baseline.Failing[id] == 0
		if other.Role == topology.APIServer && hasWorked {
			return false
		}
	}

	return slices.ContainsFunc(t.plan.groups, func(group trackedGroup) bool {
		return group.Role == topology.ControlPlane && group.ReplacesInstances
	})
}

// isAnyReplacementBlocked reports whether something blocks the replacement of every instance.
func (t *Tracker) isAnyReplacementBlocked() bool {
	return len(t.replacementBlockers(topology.Instance{}, withoutDrain)) > 0
}

// isBootingWorker reports whether the instance is a new worker that is still within its time limit, and is not validated yet: it
// has not been seen healthy several times in a row. On a cluster with an autoscaler there always is one, so it must not block a
// rollout.
func (t *Tracker) isBootingWorker(id string) bool {
	return t.isUnvalidated(id) && t.instances[id].Role == topology.Worker && !t.isOverdue(id)
}

// workersPerIsolatedFailure is the number of workers among which one may fail without blocking a rollout.
const workersPerIsolatedFailure = 20

// workerFailuresAreIsolated reports whether at most one worker, or one in twenty, has failed. That happens in any cluster.
// More failures suggest that the rollout is the cause.
func (t *Tracker) workerFailuresAreIsolated() bool {
	workers := 0
	failed := 0
	for id, instance := range t.instances {
		if instance.Role == topology.Worker && !t.isBootingWorker(id) {
			workers++
			if problem, isFailing := t.problems[id]; problem.Node || (isFailing && t.isUnchangedWorker(id)) {
				failed++
			}
		}
	}
	return failed <= max(1, workers/workersPerIsolatedFailure) && failed < workers
}

// ClaimBudget takes the cluster's disruption budget for the drain of a worker, or returns what that waits for. Whatever the
// reason for a removal, Ready nodes of only quorate.dev/parallel-groups groups are drained at once.
func (t *Tracker) ClaimBudget(id string) condition.Condition {
	if !t.node(id).Ready {
		return condition.Condition{}
	}

	if t.in.Kubernetes.OnlySystemPods {
		return t.AwaitEvidence()
	}

	limit := 1
	for _, group := range t.plan.groups {
		limit = max(limit, group.Parallel)
	}

	busy := map[string]bool{}
	for other, instance := range t.instances {
		drainsReadyWorker := instance.Role == topology.Worker && t.node(other).Ready && t.isDraining(other)
		if t.claimed[other] || drainsReadyWorker {
			busy[instance.Owner().Name] = true
		}
	}

	if len(busy) >= limit && !busy[t.instances[id].Owner().Name] {
		names := slices.Sorted(maps.Keys(busy))
		return condition.Of(condition.OtherGroupDrains, "groups", printable.JoinFirst(names, 2, ", "))
	}

	t.claimed[id] = true
	return condition.Condition{}
}

// AwaitEvidence returns a wait while the pods or the record are unknown. Any pod might then be a last replica.
func (t *Tracker) AwaitEvidence() condition.Condition {
	if t.healthErr != nil {
		return t.healthUnknown()
	}
	if t.in.Kubernetes.OnlySystemPods {
		return condition.Of(condition.LeftToNext, "why", "no node is drained until the instances that are booting have joined")
	}
	return t.StoreFailure
}
