package rollout

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// listShortWorkloads returns [Baseline.Ready].
func (t *Tracker) listShortWorkloads() map[string]int {
	short := map[string]int{}
	for id, pods := range t.workloads {
		hasPods := len(pods.Ready)+len(pods.Failing)+pods.Terminating > 0

		// A large cluster always has pods that are starting.
		working := len(pods.Ready) + countStarting(pods.Failing)
		if hasPods && working < pods.Wanted {
			short[id] = working
		}
	}
	return short
}

// forgetRecoveredWorkloads takes a workload out of [Baseline.Ready] once it is complete without the rollout's extra nodes.
func (t *Tracker) forgetRecoveredWorkloads() {
	for _, group := range t.plan.groups {
		members := slices.DeleteFunc(t.in.InstancesOf(group.Ref), topology.Instance.IsGone)
		if group.Ref.Kind == topology.KindAutoScalingGroup && len(members) > group.Desired {
			return
		}
	}
	for _, isSurplus := range t.plan.surplus {
		if isSurplus {
			return
		}
	}

	maps.DeleteFunc(t.Record.Baseline.Ready, func(id string, _ int) bool {
		pods := t.workloads[id]
		return pods.Wanted > 0 && len(pods.Ready) >= pods.Wanted && !slices.ContainsFunc(pods.Ready, kube.Pod.IsCrashing)
	})
}

// countToRecover returns how many ready pods a workload must get back if it is evicted now: those that it has, and those that
// earlier drains owe it. Pods that only found room on the extra nodes of the rollout do not count.
func (t *Tracker) countToRecover(id string, owed int) int {
	ready := len(t.workloads[id].Ready) + owed
	if before, wasShort := t.Record.Baseline.Ready[id]; wasShort {
		return min(before, ready)
	}
	return ready
}

// findShortfall returns a problem if an evicted workload lacks pods that the drains answer for, unless it is ignored.
func (t *Tracker) findShortfall(id string, before int) (_ Problem, isShort bool) {
	if t.isIgnored(id) || t.countOwed(id, before) == 0 {
		return Problem{}, false
	}

	// The failure is described as if the workload had no other failing pods.
	pods := t.workloads[id]
	failing := t.listFailingSuccessors(id)
	if len(failing) == 0 {
		pods.Wanted -= len(pods.Failing)
	}
	pods.Failing = failing

	failure, isShort := pods.FindShortfall(id, before)
	if !isShort {
		return Problem{}, false
	}

	return Problem{
		Text:       failure.Summary.Whole,
		Short:      failure.Summary.Short,
		IgnoreAs:   id,
		Starting:   !failure.Pod.IsCrashing(),
		OnSchedule: failure.Pod.Starting,
	}, true
}

// findEvictedProblems records a problem for each workload that has not recovered from the rollout's drains, or has failed again.
func (t *Tracker) findEvictedProblems() {
	for id, before := range t.Record.Evicted {
		if t.isAwaited(id) && !t.Record.Moving[id] {
			continue // a removal has evicted it since, and answers for it
		}

		problem, isShort := t.findShortfall(id, before)
		hasOnlyFlapped := problem.OnSchedule && !t.Record.Moving[id]
		if isShort && !hasOnlyFlapped {
			t.addProblem(evictedPrefix+id, problem)
			t.Record.Moving[id] = true
		}
	}
}

// creditMovedPods restarts the time limit of an evicted workload whenever one more of its pods has moved. In waves, or under
// a disruption budget, a workload is short of pods for as long as the drain lasts.
func (t *Tracker) creditMovedPods() {
	for id := range t.Record.Moving {
		moved := t.countMoved(id)
		if watch := t.Record.Watches[evictedPrefix+id]; watch != nil && moved > watch.Moved {
			watch.Moved = moved
			watch.Since = t.in.At
		}
	}

	for _, drain := range t.Record.Removal.Drains {
		moved := 0
		for _, id := range drain.Workloads {
			moved += min(t.countMoved(id), t.Record.Removal.Ready[id])
		}
		if moved > drain.Moved {
			drain.Moved = moved
			drain.FailingSince = time.Time{}
		}
	}
}

// countMoved counts the ready pods of a workload outside the nodes that are draining.
func (t *Tracker) countMoved(id string) (count int) {
	for _, pod := range t.workloads[id].Ready {
		if t.nodesByName[pod.Node].Draining.IsZero() {
			count++
		}
	}
	return count
}

// workloadsOn returns the workloads that have a movable pod on a matching node.
func (t *Tracker) workloadsOn(matches func(kube.Node) bool) map[string]bool {
	workloads := map[string]bool{}
	for _, node := range t.nodes() {
		if !matches(node) {
			continue
		}
		for _, pod := range t.podsByNode[node.Name] {
			workloads[pod.Workload] = true
		}
	}
	return workloads
}

// RecordDrain records the workloads on an instance that is about to be drained and replaced. The first instance of a role to be
// drained becomes its canary: no other is drained until its replacement has proven healthy.
func (t *Tracker) RecordDrain(id string) {
	record := &t.Record
	if !record.Active {
		return
	}

	for workload := range t.workloadsOn(func(node kube.Node) bool { return node.Instance == id }) {
		t.recordMove(workload)
	}

	group := t.groupOf(t.instances[id])
	if record.Canaries[group.Role] == nil && group.ReplacesInstances {
		record.Canaries[group.Role] = &Canary{Group: group.Ref, Instance: id}
	}
	if record.FirstDrains[group.Ref] == nil && group.Role == topology.Worker && t.node(id).Ready {
		record.FirstDrains[group.Ref] = &FirstDrain{Instance: id}
	}
}

// recordMove records that a drain is about to evict pods of a workload.
func (t *Tracker) recordMove(workload string) {
	record := &t.Record
	record.Evicted[workload] = t.countToRecover(workload, t.countOwed(workload, record.Evicted[workload]))
	t.expectSuccessors(workload)
	record.Moving[workload] = true

	subject := evictedPrefix + workload
	watch := record.Watches[subject]
	if watch == nil {
		record.Watches[subject] = &Watch{Since: t.in.At}
		return
	}

	// While drains overlap, a large workload is never complete. Each drain gives it a new time limit, unless a pod is late.
	if t.isOnSchedule(subject) {
		*watch = Watch{Since: t.in.At, Inherited: watch.Inherited}
		delete(record.Unrecovered, workload)
	}
}
