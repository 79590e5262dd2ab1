package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
)

// RecordRemoval records the workloads on an instance that is about to be drained. limit is how long their evicted pods may
// take to run again.
func (r *Removals) RecordRemoval(id string, limit time.Duration) {
	before := map[string]int{}
	for workload := range r.ledger.WorkloadsOn(func(node kube.Node) bool { return node.Instance == id }) {
		before[workload] = r.ledger.CountToRecover(workload, 0)
	}
	r.addDrain(id, before, limit)
}

// addDrain starts to track the drain of an instance. before has the number of ready pods of each workload before the drain.
func (r *Removals) addDrain(id string, before map[string]int, limit time.Duration) {
	removal := &r.record.Removal
	if !r.record.Active || len(before) == 0 || r.acceptsPendingPods() {
		return
	}

	initMap(&removal.Drains)
	removal.Drains[id] = &Drain{Node: r.node(id).Name, Workloads: slices.Sorted(maps.Keys(before)), Limit: limit}
	for workload, count := range before {
		r.ledger.RecordRemoval(workload, count)
	}
}

// RecordEviction records that pods are still leaving an instance. Their replacements may not exist yet, so it resets the
// drain's count of successes.
func (r *Removals) RecordEviction(id string) {
	if drain := r.record.Removal.Drains[id]; drain != nil {
		drain.Successes = 0
	}
}

// adoptDrains records the drains that a rollout began, on nodes that a later commit has made surplus: they are now removed
// without a replacement.
func (r *Removals) adoptDrains() {
	before := map[string]int{}
	for workload, entry := range r.record.Workloads {
		if entry.Moving {
			before[workload] = entry.Ready
		}
	}

	for id := range r.instances {
		if r.in.Dispositions[id] == groupstatus.Remove && r.isDraining(id) && r.record.Removal.Drains[id] == nil {
			r.addDrain(id, before, r.groupOf(id).Limit)
		}
	}
}

// updateDrain counts a success for a drain whose evicted pods run again, and halts the removal if a pod is stranded for too
// long. It forgets a drain that is complete or was undone.
func (r *Removals) updateDrain(id string, drain *Drain) {
	removal := &r.record.Removal
	_, exists := r.instances[id]
	problem, stranded := r.findStranded(id, drain)

	switch {
	case exists && !r.isDraining(id): // the node was returned to service
		delete(removal.Drains, id)
	case stranded:
		r.stranded[id] = problem
		drain.Successes = 0
		drain.FailingSince = cmp.Or(drain.FailingSince, r.in.At)
		if r.in.At.Sub(drain.FailingSince) > drain.Limit {
			removal.Halt = RemovalHalt{At: r.in.At, Reason: problem.Text, Workload: problem.IgnoreAs}
			removal.HaltedWith = max(removal.HaltedWith, len(r.remainingNodes()))
		}
	case !exists && drain.Successes+1 >= requiredSuccesses:
		delete(removal.Drains, id)
	default:
		drain.Successes = min(drain.Successes+1, requiredSuccesses)
		drain.FailingSince = time.Time{}
	}
}

// findStranded finds a workload of the drain that does not run on the remaining nodes as it did before.
func (r *Removals) findStranded(id string, drain *Drain) (Problem, bool) {
	for _, workload := range drain.Workloads {
		if failure, isShort := r.ledger.FindShortfall(workload, r.record.Workloads[workload].ReadyAtRemoval); isShort {
			return newShortfall(workload, failure), true
		}
		if r.isIgnored(workload) {
			continue
		}

		for _, pod := range r.ledger.Workloads[workload].Ready {
			if why := r.explainStuckPod(pod, id, drain); why != "" {
				return Problem{Text: why, IgnoreAs: workload}, true
			}
		}
	}
	return Problem{}, false
}

// explainStuckPod returns why a pod that is still on the drained node of an instance will not run elsewhere, or "".
func (r *Removals) explainStuckPod(pod kube.Pod, id string, drain *Drain) string {
	if pod.Node != drain.Node {
		return ""
	}
	if _, exists := r.instances[id]; !exists {
		return "evicted pod " + pod.Name + " has not left the terminated node " + drain.Node
	}

	karpenterMayLaunch := slices.ContainsFunc(r.plan.groups, func(g trackedGroup) bool { return g.GrowsForPods })
	getsNoNewNode := r.in.Dispositions[id] == groupstatus.Remove && !karpenterMayLaunch
	if getsNoNewNode && !pod.Placement.FitsAny(r.remainingNodes()) {
		return "evicted pod " + pod.Name + " fits on none of the remaining nodes"
	}
	return ""
}
