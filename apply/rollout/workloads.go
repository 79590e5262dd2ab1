package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A workload is the movable pods of one Deployment, StatefulSet or other controller.
type workload struct {
	ready, failing []kube.Pod
	// terminating counts the pods within their grace period. A StatefulSet replaces a pod only after that.
	terminating int
}

// indexWorkloads groups the movable pods by their workload.
func (t *Tracker) indexWorkloads() map[string]*workload {
	all := map[string]*workload{}
	for _, pod := range t.in.Kubernetes.Pods {
		if !pod.Movable {
			continue
		}

		pods := all[pod.Workload]
		if pods == nil {
			pods = &workload{}
			all[pod.Workload] = pods
		}
		switch {
		case pod.Ready:
			pods.ready = append(pods.ready, pod)
		case pod.Problem != "":
			pods.failing = append(pods.failing, pod)
		case pod.Terminating:
			pods.terminating++
		}
	}
	return all
}

// podsOf returns the pods of a workload. It has none if it is unknown.
func (t *Tracker) podsOf(id string) *workload { return cmp.Or(t.workloads[id], &workload{}) }

// countWanted returns how many pods a workload's controller wants. For a kind that Quorate does not read, such as an operator's
// own, that is the number of pods that exist.
func (t *Tracker) countWanted(id string) int {
	if replicas, known := t.in.Kubernetes.Replicas[id]; known {
		return replicas
	}
	pods := t.podsOf(id)
	return len(pods.ready) + len(pods.failing) + pods.terminating
}

// listShortWorkloads returns [Baseline.Ready].
func (t *Tracker) listShortWorkloads() map[string]int {
	short := map[string]int{}
	for id, pods := range t.workloads {
		if len(pods.ready) < t.countWanted(id) {
			short[id] = len(pods.ready)
		}
	}
	return short
}

// countToRecover returns how many ready pods a workload must get back if it is evicted now. Pods that only found room on the
// extra nodes of the rollout do not count.
func (t *Tracker) countToRecover(id string) int {
	ready := len(t.podsOf(id).ready)
	if before, wasShort := t.Record.Baseline.Ready[id]; wasShort {
		return min(before, ready)
	}
	return ready
}

// findShortfall returns a problem if an evicted workload has fewer ready pods than before, and than its controller wants now.
func (t *Tracker) findShortfall(id string, before int) (problem Problem, isShort bool) {
	pods := t.podsOf(id)
	needed := min(before, t.countWanted(id))
	if len(pods.ready) >= needed || t.isIgnored(id) {
		return Problem{}, false
	}

	if len(pods.failing) > 0 {
		problem = newProblem(health.PodFailure(pods.failing[0], topology.Instance{}))
		problem.Text = "evicted " + problem.Text
		return problem, true
	}

	if len(pods.ready)+pods.terminating >= needed {
		return Problem{}, false // the replacements are not due yet
	}

	short := fmt.Sprintf("%s has %d of %d pods", id, len(pods.ready), needed)
	text := short + ", and the evicted ones were not created again; see its events for a quota or an admission webhook"
	return Problem{Text: text, Short: short, IgnoreAs: id, Starting: true}, true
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
	draining := map[string]bool{}
	for _, node := range t.nodes() {
		draining[node.Name] = !node.Draining.IsZero()
	}
	countMoved := func(id string) int {
		return len(slices.DeleteFunc(slices.Clone(t.podsOf(id).ready), func(pod kube.Pod) bool { return draining[pod.Node] }))
	}

	for id := range t.Record.Moving {
		moved := countMoved(id)
		if watch := t.Record.Watches[evictedPrefix+id]; watch != nil && moved > watch.Moved {
			watch.Moved = moved
			watch.Since = t.in.At
		}
	}

	for _, drain := range t.Record.Removal.Drains {
		moved := 0
		for _, id := range drain.Workloads {
			moved += min(countMoved(id), t.Record.Removal.Ready[id])
		}
		if moved > drain.Moved {
			drain.Moved = moved
			drain.FailingSince = time.Time{}
		}
	}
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
