package rollout

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A TrialRecord is what the slow start of one group remembers of its attempt.
type TrialRecord struct {
	// FirstMoved has, by evicted workload, the creation time of its first pod on the new nodes.
	FirstMoved map[string]time.Time `json:"firstMoved,omitempty"`
	// Emptied has, by instance ID, when each drain of the last [pace.TrialTime] ended. The instance may be gone.
	Emptied map[string]time.Time `json:"emptied,omitempty"`
}

// hasTrial reports whether a group may roll faster than kops would by default. One node at a time needs no further limit.
func (v *view) hasTrial(group topology.Ref) bool {
	size := v.workers.Groups[group].Size
	return v.in.Rolling[group].SlowStart && pace.SlowStartSurge(size, size, v.in.SurgeRoom[group]) > 1
}

// updateTrials records the workloads that have reached new nodes, and the drains that have ended.
func (r *Record) updateTrials(a *assessment) {
	maps.DeleteFunc(r.Trials, func(group topology.Ref, _ TrialRecord) bool { return !a.findGroup(group).ReplacesInstances })

	for id, instance := range a.instances {
		group := instance.Owner()
		if !a.hasTrial(group) || !a.findGroup(group).ReplacesInstances {
			continue
		}

		record := r.Trials[group]
		initMap(&record.FirstMoved)
		initMap(&record.Emptied)
		r.Trials[group] = record

		if node := a.node(id); node.IsEmpty() {
			record.Emptied[id] = node.DrainedAt
		}
		for _, pod := range a.ledger.PodsOn(a.node(id).Name) {
			hasMoved := r.Workloads[pod.Workload].Ready > 0 && !a.in.Dispositions[id].IsOld()
			if first, has := record.FirstMoved[pod.Workload]; hasMoved && (!has || pod.Created.Before(first)) {
				record.FirstMoved[pod.Workload] = pod.Created
			}
		}
	}

	for _, record := range r.Trials {
		maps.DeleteFunc(record.Emptied, func(_ string, at time.Time) bool { return a.in.At.Sub(at) > pace.TrialTime })
	}
}

// A trial bounds what a slow start loses to a workload that fails some minutes after it has moved. An evicted workload is on trial
// for [pace.TrialTime] from when it first reaches the group's new nodes.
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
}

// findTrial returns the trial of a group.
func (e *Evictions) findTrial(group topology.Ref) trial {
	record := e.record.Trials[group]
	found := trial{since: e.in.At}
	hasAnyPassed := false
	for workload, first := range record.FirstMoved {
		isEarliest := first.Before(found.since) || (first.Equal(found.since) && workload < found.workload)
		switch {
		case e.in.At.Sub(first) > pace.TrialTime:
			hasAnyPassed = true
		case isEarliest && !e.isIgnored(workload):
			found = trial{workload: workload, since: first}
		}
	}

	found.left = pace.TrialLimit(e.workers.Groups[group].Size, hasAnyPassed)
	for _, at := range record.Emptied {
		if found.workload != "" && !at.Before(found.since) {
			found.left--
		}
	}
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
	if !exists || !e.hasTrial(instance.Owner()) {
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
	found := e.findTrial(group)
	busy := e.countTrialDrains(group, e.isDraining)
	for _, id := range ids {
		switch {
		case !e.needsTrial(id), e.evictsLater(id):
			admitted = append(admitted, id)
		case busy < found.left:
			admitted = append(admitted, id)
			busy++
		default:
			wait = found.describe()
		}
	}
	return admitted, wait
}

// BeginsTrial reports whether a worker has a workload that has yet to reach the new nodes. The sooner that moves, the sooner it has passed.
func (e *Evictions) BeginsTrial(id string) bool {
	return e.needsTrial(id) && slices.ContainsFunc(e.ledger.PodsOn(e.node(id).Name), func(pod *kube.Pod) bool {
		return e.record.Trials[e.instances[id].Owner()].FirstMoved[pod.Workload].IsZero()
	})
}

// hasBegunEvicting reports whether a worker's drain has got as far as its pods.
func (e *Evictions) hasBegunEvicting(id string) bool {
	return e.onTrial[id] || (e.isDraining(id) && e.node(id).PodsToEvict != nil)
}

// checkFailedTrial returns a wait for a worker that has yet to evict a pod, if an evicted workload has failed since its cordon.
func (e *Evictions) checkFailedTrial(id string) condition.Condition {
	if !e.needsTrial(id) || e.hasBegunEvicting(id) {
		return condition.Condition{}
	}
	return condition.First(e.subjects.listWaits(func(s subject) bool { return strings.HasPrefix(s.id, evictedPrefix) && s.hasRegressed() })...)
}

// ClaimTrial returns what the first eviction from a worker of a rollout waits for, or counts the worker against its group's trial.
func (e *Evictions) ClaimTrial(id string) condition.Condition {
	if !e.needsTrial(id) || e.hasBegunEvicting(id) {
		return condition.Condition{}
	}

	if wait := e.checkFailedTrial(id); wait.IsSet() {
		return wait
	}
	if canary := e.record.Canaries[topology.Worker]; canary != nil && !canary.Passed && canary.Instance != id {
		return condition.Of(condition.CanaryFirst)
	}

	group := e.instances[id].Owner()
	if found := e.findTrial(group); e.countTrialDrains(group, e.hasBegunEvicting) >= found.left {
		return found.describe()
	}
	e.onTrial[id] = true
	return condition.Condition{}
}
