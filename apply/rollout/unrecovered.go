package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
)

// updateUnrecovered replaces [Record.Unrecovered]. Unlike that of a watch, its time limit does not begin again with a commit or a
// retry: those give a rollout another chance, and give the workload no pod.
func (t *Tracker) updateUnrecovered() {
	unrecovered := health.Evictions{}
	for id, before := range t.listEvicted() {
		_, isShort := t.findShortfall(id, before)
		isAccepted := t.acceptsPendingPods() && t.hasUnscheduledPod(id)
		if !isShort || isAccepted {
			continue
		}

		eviction := t.Record.Unrecovered[id]
		eviction.Ready = before
		eviction.Since = cmp.Or(eviction.Since, t.findEvictionTime(id))
		eviction.Limit = max(eviction.Limit, t.findRecoveryLimit(id))

		// In waves, or under a disruption budget, a workload is short of pods for as long as the drain lasts.
		if moved := t.countMoved(id); moved > eviction.Moved && !eviction.IsOverdue(t.in.At) {
			eviction.Moved = moved
			eviction.Since = t.in.At
		}
		unrecovered[id] = eviction
	}
	t.Record.Unrecovered = unrecovered
}

// listEvicted returns how many ready pods each workload must get back, whichever drain has evicted them.
func (t *Tracker) listEvicted() map[string]int {
	before := map[string]int{}
	for id, eviction := range t.Record.Unrecovered {
		before[id] = eviction.Ready
	}
	for id := range t.Record.Moving {
		before[id] = max(before[id], t.Record.Evicted[id])
	}
	for id, count := range t.Record.Removal.Ready {
		before[id] = max(before[id], count)
	}
	return before
}

// findEvictionTime returns since when a workload lacks the pods that it is first seen to lack.
func (t *Tracker) findEvictionTime(id string) time.Time {
	since, _ := t.timeLimit(evictedPrefix + id)
	return cmp.Or(since, t.in.At)
}

// findRecoveryLimit returns the longest time that a rollout or a removal gives the pods of a workload to run again.
func (t *Tracker) findRecoveryLimit(id string) time.Duration {
	since, until := t.timeLimit(evictedPrefix + id)
	limit := until.Sub(since)

	for _, drain := range t.Record.Removal.Drains {
		if slices.Contains(drain.Workloads, id) {
			limit = max(limit, drain.Limit)
		}
	}
	return limit
}
