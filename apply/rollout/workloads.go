package rollout

import (
	"time"

	"github.com/quorate/quorate/internal/kube"
)

// listShortWorkloads returns [Baseline.Ready].
func (t *Tracker) listShortWorkloads() map[string]int {
	short := map[string]int{}
	for id, pods := range t.workloads {
		hasPods := len(pods.Ready)+len(pods.Failing)+pods.Terminating > 0
		if hasPods && len(pods.Ready) < pods.Wanted {
			short[id] = len(pods.Ready)
		}
	}
	return short
}

// countToRecover returns how many ready pods a workload must get back if it is evicted now. Pods that only found room on the
// extra nodes of the rollout do not count.
func (t *Tracker) countToRecover(id string) int {
	ready := len(t.workloads[id].Ready)
	if before, wasShort := t.Record.Baseline.Ready[id]; wasShort {
		return min(before, ready)
	}
	return ready
}

// findShortfall returns a problem if an evicted workload lacks pods, unless it is ignored.
func (t *Tracker) findShortfall(id string, before int) (_ Problem, isShort bool) {
	failure, isShort := t.workloads.FindShortfall(id, before)
	if !isShort || t.isIgnored(id) {
		return Problem{}, false
	}

	return Problem{
		Text:     failure.Summary.Whole,
		Short:    failure.Summary.Short,
		IgnoreAs: id,
		Starting: !failure.Pod.IsCrashing(),
	}, true
}

// findEvictedProblems records a problem for each workload that has not recovered from the rollout's drains.
func (t *Tracker) findEvictedProblems() {
	for id := range t.Record.Moving {
		if problem, isShort := t.findShortfall(id, t.Record.Evicted[id]); isShort {
			t.addProblem(evictedPrefix+id, problem)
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
	draining := map[string]bool{}
	for _, node := range t.nodes() {
		if !node.Draining.IsZero() {
			draining[node.Name] = true
		}
	}

	for _, pod := range t.workloads[id].Ready {
		if !draining[pod.Node] {
			count++
		}
	}
	return count
}

// workloadsOn returns the workloads that have a movable pod on a matching node.
func (t *Tracker) workloadsOn(matches func(kube.Node) bool) map[string]bool {
	nodes := map[string]bool{}
	for _, node := range t.nodes() {
		nodes[node.Name] = matches(node)
	}

	workloads := map[string]bool{}
	for _, pod := range t.in.Kubernetes.Pods {
		if nodes[pod.Node] && pod.Movable {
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
		if _, wasEvicted := record.Evicted[workload]; !wasEvicted {
			record.Evicted[workload] = t.countToRecover(workload)
		}
		record.Moving[workload] = true
		if record.Watches[evictedPrefix+workload] == nil {
			record.Watches[evictedPrefix+workload] = &Watch{Since: t.in.At}
		}
	}

	if group := t.groupOf(t.instances[id]); record.Canaries[group.Role] == nil && group.ReplacesInstances {
		record.Canaries[group.Role] = &Canary{Group: group.Ref, Instance: id}
	}
}
