package rollout

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// An EmptiedNode is a node of a slow start whose pods have left within [pace.TrialTime]. Its instance may be gone.
type EmptiedNode struct {
	Group topology.Ref `json:"group"`
	At    time.Time    `json:"at"`
}

// updateEmptied records the drains that have ended, and forgets those that no trial can count any more.
func (r *Record) updateEmptied(v *view) {
	for id, instance := range v.instances {
		if node := v.node(id); node.IsEmpty() && v.in.Rolling[instance.Owner()].SlowStart {
			r.Emptied[id] = EmptiedNode{Group: instance.Owner(), At: node.DrainedAt}
		}
	}
	maps.DeleteFunc(r.Emptied, func(_ string, node EmptiedNode) bool { return v.in.At.Sub(node.At) > pace.TrialTime })
}

// A trial bounds what a slow start loses to a workload that fails some minutes after it has moved. An evicted workload is on trial
// until one of its pods has lasted for [pace.TrialTime] on the group's new nodes.
//
// Say a service has a memory leak with the new kernel, and dies after four minutes. Its pods are ready at first, so every other check
// passes, and batches that triple would have reached half of the group by then. A service that first moves with the fortieth node gets
// the same trial as one on the first.
type trial struct {
	// workload is the one that has been on trial longest, from since. It is empty if there is none.
	workload string
	since    time.Time
	// left is how many more nodes may lose their pods, apart from those that are losing them now.
	left int
	// firstMoved has, by evicted workload, the creation time of its oldest pod on the new nodes.
	firstMoved map[string]time.Time
}

// findTrial returns the trial of a group. It is computed once in a reconcile.
func (e *Evictions) findTrial(group topology.Ref) trial {
	if found, isKnown := e.trials[group]; isKnown {
		return found
	}

	firstMoved := map[string]time.Time{} // by workload
	for id, instance := range e.instances {
		if instance.Owner() != group || e.in.Dispositions[id].IsOld() {
			continue
		}
		for _, pod := range e.ledger.PodsOn(e.node(id).Name) {
			wasEvicted := e.record.Workloads[pod.Workload].Ready > 0 && !e.isIgnored(pod.Workload)
			if first, has := firstMoved[pod.Workload]; wasEvicted && (!has || pod.Created.Before(first)) {
				firstMoved[pod.Workload] = pod.Created
			}
		}
	}

	found := trial{since: e.in.At, firstMoved: firstMoved}
	hasAnyPassed := false
	for _, workload := range slices.Sorted(maps.Keys(firstMoved)) {
		switch first := firstMoved[workload]; {
		case e.in.At.Sub(first) > pace.TrialTime:
			hasAnyPassed = true
		case first.Before(found.since):
			found.workload, found.since = workload, first
		}
	}

	found.left = pace.TrialLimit(e.workers.Groups[group].Size, hasAnyPassed)
	for _, node := range e.record.Emptied {
		if found.workload != "" && node.Group == group && !node.At.Before(found.since) {
			found.left--
		}
	}

	e.trials[group] = found
	return found
}

// describe returns what a node waits for if the trial has none left.
func (t trial) describe() condition.Condition {
	if t.workload == "" {
		return condition.Of(condition.LeftToNext, "why", "the slow start waits for the drains that have begun")
	}
	return condition.Of(condition.WorkloadOnTrial, "workload", t.workload).WithPeriod(t.since, t.since.Add(pace.TrialTime))
}

// needsTrial reports whether the pods of a worker move to nodes that may harm them, at a pace that the user has not chosen.
func (e *Evictions) needsTrial(id string) bool {
	instance, exists := e.instances[id]
	if !exists || !e.in.Rolling[instance.Owner()].SlowStart {
		return false
	}
	return e.node(id).Ready && e.record.Baseline.Instances[id] && !e.isReverted(e.groupOf(id))
}

// countUntried sets [pace.Instance.Untried]. Each workload counts only for the first node that has it, and the nodes with most choose
// first, so that those of one batch do not all bring the same.
func (e *Evictions) countUntried(instances []pace.Instance) {
	untried := map[int][]string{} // by index
	for i, instance := range instances {
		for _, pod := range e.ledger.PodsOn(e.node(instance.ID).Name) {
			if e.needsTrial(instance.ID) && e.record.Workloads[pod.Workload].Ready == 0 {
				untried[i] = append(untried[i], pod.Workload)
			}
		}
	}

	taken := map[string]bool{}
	for len(untried) > 0 {
		best := slices.MaxFunc(slices.Sorted(maps.Keys(untried)), func(a, b int) int { return len(untried[a]) - len(untried[b]) })
		instances[best].Untried = len(untried[best])
		for _, workload := range untried[best] {
			taken[workload] = true
		}

		for i, workloads := range untried {
			untried[i] = slices.DeleteFunc(workloads, func(workload string) bool { return taken[workload] })
		}
		maps.DeleteFunc(untried, func(_ int, workloads []string) bool { return len(workloads) == 0 })
	}
}

// countTrialDrains counts the matching nodes of a group that need a trial, are cordoned, and still have pods.
func (e *Evictions) countTrialDrains(group topology.Ref, matches func(id string) bool) (count int) {
	for id, instance := range e.instances {
		isEmptying := instance.Owner() == group && e.runsPods(id) && e.needsTrial(id)
		if isEmptying && matches(id) {
			count++
		}
	}
	return count
}

// evictsLater reports whether a worker of a slow start must first leave a load balancer. That takes five minutes by default, so it may
// begin while the pods of the last batch are on trial. [Evictions.ClaimTrial] holds back its evictions instead.
func (e *Evictions) evictsLater(id string) bool {
	return e.needsTrial(id) && slices.ContainsFunc(e.in.Balancers, func(b actual.Balancer) bool { return !b.IsOfService() && b.CountHealthy(id) > 0 })
}

// limitCordons returns those of a group's workers that may be cordoned during its trial, and what the others wait for.
func (e *Evictions) limitCordons(group topology.Ref, ids []string) (admitted []string, wait condition.Condition) {
	busy := e.countTrialDrains(group, e.isDraining)
	for _, id := range ids {
		switch {
		case !e.needsTrial(id), e.evictsLater(id):
			admitted = append(admitted, id)
		case busy < e.findTrial(group).left:
			admitted = append(admitted, id)
			busy++
		default:
			wait = e.findTrial(group).describe()
		}
	}
	return admitted, wait
}

// BeginsTrial reports whether a worker has a workload that has yet to reach the new nodes. The sooner that moves, the sooner it has passed.
func (e *Evictions) BeginsTrial(id string) bool {
	return e.needsTrial(id) && slices.ContainsFunc(e.ledger.PodsOn(e.node(id).Name), func(pod *kube.Pod) bool {
		return e.findTrial(e.instances[id].Owner()).firstMoved[pod.Workload].IsZero()
	})
}

// ClaimTrial returns what the first eviction from a worker of a rollout waits for, or counts the worker against its group's trial.
func (e *Evictions) ClaimTrial(id string) condition.Condition {
	isEvicting := func(id string) bool { return e.onTrial[id] || (e.isDraining(id) && e.node(id).PodsToEvict != nil) }
	if !e.needsTrial(id) || isEvicting(id) {
		return condition.Condition{}
	}

	group := e.instances[id].Owner()
	if canary := e.record.Canaries[topology.Worker]; canary != nil && !canary.Passed && canary.Instance != id {
		return condition.Of(condition.CanaryFirst)
	}
	if found := e.findTrial(group); e.countTrialDrains(group, isEvicting) >= found.left {
		return found.describe()
	}
	e.onTrial[id] = true
	return condition.Condition{}
}
