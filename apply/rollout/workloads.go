package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// A workload is the movable pods of one Deployment, StatefulSet or other controller.
type workload struct {
	ready, failing []kube.Pod
	// terminating counts the pods within their grace period. A StatefulSet replaces a pod only after that.
	terminating int
}

func (t *Tracker) indexWorkloads() map[string]*workload {
	all := map[string]*workload{}
	for _, pod := range t.in.Pods {
		if !pod.Movable {
			continue
		}

		w := cmp.Or(all[pod.Workload], &workload{})
		all[pod.Workload] = w
		switch {
		case pod.Ready:
			w.ready = append(w.ready, pod)
		case pod.Problem != "":
			w.failing = append(w.failing, pod)
		case pod.Terminating:
			w.terminating++
		}
	}
	return all
}

func (t *Tracker) workload(id string) *workload { return cmp.Or(t.workloads[id], &workload{}) }

// countWanted returns how many pods a workload's controller wants. For a kind that Quorate does not read, such as an operator's
// own, that is the number of pods that exist.
func (t *Tracker) countWanted(id string) int {
	if replicas, known := t.in.Replicas[id]; known {
		return replicas
	}
	w := t.workload(id)
	return len(w.ready) + len(w.failing) + w.terminating
}

// listShortWorkloads returns [Baseline.Ready].
func (t *Tracker) listShortWorkloads() map[string]int {
	short := map[string]int{}
	for id, w := range t.workloads {
		if len(w.ready) < t.countWanted(id) {
			short[id] = len(w.ready)
		}
	}
	return short
}

// countToRecover returns how many ready pods a workload must get back if it is evicted now. Pods that only found room on the
// extra nodes of the rollout do not count.
func (t *Tracker) countToRecover(id string) int {
	ready := len(t.workload(id).ready)
	if before, wasShort := t.Record.Baseline.Ready[id]; wasShort {
		return min(before, ready)
	}
	return ready
}

// findShortfall returns a problem if an evicted workload has fewer ready pods than before, and than its controller wants now.
func (t *Tracker) findShortfall(id string, before int) (_ Problem, isShort bool) {
	pods := t.workload(id)
	needed := min(before, t.countWanted(id))
	switch {
	case len(pods.ready) >= needed, t.isIgnored(id):
		return Problem{}, false
	case len(pods.failing) > 0:
		problem := newProblem(health.PodFailure(pods.failing[0], topology.Instance{}))
		problem.Text = "evicted " + problem.Text
		return problem, true
	}

	short := fmt.Sprintf("%s has %d of %d pods", id, len(pods.ready), needed)
	text := short + ", and the evicted ones were not created again; see its events for a quota or an admission webhook"
	return Problem{Text: text, Short: short, IgnoreAs: id, Starting: true}, len(pods.ready)+pods.terminating < needed
}

// findEvictedProblems records a problem for each workload that has not recovered from the rollout's drains.
func (t *Tracker) findEvictedProblems() {
	for id := range t.Record.Moving {
		if p, isShort := t.findShortfall(id, t.Record.Evicted[id]); isShort {
			t.addProblem(evictedPrefix+id, p)
		}
	}
}

// creditMovedPods restarts the time limit of an evicted workload whenever one more of its pods has moved. In waves, or under
// a disruption budget, a workload is short of pods for as long as the drain lasts.
func (t *Tracker) creditMovedPods() {
	draining := map[string]bool{}
	for _, node := range t.in.Nodes {
		draining[node.Name] = !node.Draining.IsZero()
	}
	countMoved := func(id string) int {
		return len(slices.DeleteFunc(slices.Clone(t.workload(id).ready), func(pod kube.Pod) bool { return draining[pod.Node] }))
	}

	for id := range t.Record.Moving {
		moved := countMoved(id)
		if w := t.Record.Watches[evictedPrefix+id]; w != nil && moved > w.Moved {
			w.Moved = moved
			w.Since = t.in.At
		}
	}

	for _, d := range t.Record.Removal.Drains {
		moved := 0
		for _, id := range d.Workloads {
			moved += min(countMoved(id), t.Record.Removal.Ready[id])
		}
		if moved > d.Moved {
			d.Moved = moved
			d.FailingSince = time.Time{}
		}
	}
}

// workloadsOn returns the workloads that have a movable pod on a matching node.
func (t *Tracker) workloadsOn(matches func(kube.Node) bool) map[string]bool {
	nodes := map[string]bool{}
	for _, node := range t.in.Nodes {
		nodes[node.Name] = matches(node)
	}

	workloads := map[string]bool{}
	for _, pod := range t.in.Pods {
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

	for workload := range t.workloadsOn(func(n kube.Node) bool { return n.Instance == id }) {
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

// ClaimBudget takes the cluster's disruption budget for the drain of a worker, or returns what that waits for. Whatever the
// reason for a removal, Ready nodes of only quorate.dev/parallel-groups groups are drained at once.
func (t *Tracker) ClaimBudget(id string) condition.Condition {
	if !t.in.Nodes[id].Ready {
		return condition.Condition{}
	}

	limit := 1
	for _, g := range t.in.Groups {
		limit = max(limit, g.Parallel)
	}

	groupName := func(m topology.Instance) string { return m.Owner().Name }
	busy := map[string]bool{}
	for other, m := range t.instances {
		node := t.in.Nodes[other]
		if t.claimed[other] || (m.Role == topology.Worker && node.Ready && !node.Draining.IsZero()) {
			busy[groupName(m)] = true
		}
	}
	if len(busy) >= limit && !busy[groupName(t.instances[id])] {
		return condition.Of(condition.OtherGroupDrains, "groups", printable.JoinFirst(slices.Sorted(maps.Keys(busy)), 2, ", "))
	}

	t.claimed[id] = true
	return condition.Condition{}
}

// AwaitEvidence returns a wait while the pods or the record are unknown. Any pod might then be a last replica.
func (t *Tracker) AwaitEvidence() condition.Condition {
	if t.in.Err != nil {
		return t.healthUnknown()
	}
	return t.StoreFailure
}
