package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/kube"
)

// RecordRemoval records the workloads on an instance that is about to be drained. limit is how long their evicted pods may
// take to run again.
func (t *Tracker) RecordRemoval(id string, limit time.Duration) {
	before := map[string]int{}
	for workload := range t.ledger.WorkloadsOn(func(node kube.Node) bool { return node.Instance == id }) {
		before[workload] = t.ledger.CountToRecover(workload, 0)
	}
	t.addDrain(id, before, limit)
}

// addDrain starts to track the drain of an instance. before has the number of ready pods of each workload before the drain.
func (t *Tracker) addDrain(id string, before map[string]int, limit time.Duration) {
	removal := &t.Record.Removal
	if !t.Record.Active || len(before) == 0 || t.acceptsPendingPods() {
		return
	}

	initMap(&removal.Drains)
	removal.Drains[id] = &Drain{Node: t.node(id).Name, Workloads: slices.Sorted(maps.Keys(before)), Limit: limit}
	for workload, count := range before {
		t.ledger.RecordRemoval(workload, count)
	}
}

// RecordEviction records that pods are still leaving an instance. Their replacements may not exist yet, so it resets the
// drain's count of successes.
func (t *Tracker) RecordEviction(id string) {
	if drain := t.Record.Removal.Drains[id]; drain != nil {
		drain.Successes = 0
	}
}

// adoptDrains records the drains that a rollout began, on nodes that a later commit has made surplus: they are now removed
// without a replacement.
func (t *Tracker) adoptDrains() {
	before := map[string]int{}
	for workload, entry := range t.Record.Workloads {
		if entry.Moving {
			before[workload] = entry.Ready
		}
	}

	for id, instance := range t.instances {
		if t.plan.surplus[id] && t.isDraining(id) && t.Record.Removal.Drains[id] == nil {
			t.addDrain(id, before, t.groupOf(instance).Limit)
		}
	}
}

// updateDrain counts a success for a drain whose evicted pods run again, and halts the removal if a pod is stranded for too
// long. It forgets a drain that is complete or was undone.
func (t *Tracker) updateDrain(id string, drain *Drain) {
	removal := &t.Record.Removal
	_, exists := t.instances[id]
	problem, stranded := t.findStranded(id, drain)

	switch {
	case exists && !t.isDraining(id): // the node was returned to service
		delete(removal.Drains, id)
	case stranded:
		t.stranded[id] = problem
		drain.Successes = 0
		drain.FailingSince = cmp.Or(drain.FailingSince, t.in.At)
		if t.in.At.Sub(drain.FailingSince) > drain.Limit {
			removal.Halt = RemovalHalt{At: t.in.At, Reason: problem.Text, Workload: problem.IgnoreAs}
			removal.HaltedWith = max(removal.HaltedWith, len(t.remainingNodes()))
		}
	case !exists && drain.Successes+1 >= requiredSuccesses:
		delete(removal.Drains, id)
	default:
		drain.Successes = min(drain.Successes+1, requiredSuccesses)
		drain.FailingSince = time.Time{}
	}
}

// findStranded finds a workload of the drain that does not run on the remaining nodes as it did before.
func (t *Tracker) findStranded(id string, drain *Drain) (Problem, bool) {
	for _, workload := range drain.Workloads {
		if failure, isShort := t.ledger.FindShortfall(workload, t.Record.Workloads[workload].ReadyAtRemoval); isShort {
			return newShortfall(workload, failure), true
		}
		if t.isIgnored(workload) {
			continue
		}

		for _, pod := range t.ledger.Workloads[workload].Ready {
			if why := t.explainStuckPod(pod, id, drain); why != "" {
				return Problem{Text: why, IgnoreAs: workload}, true
			}
		}
	}
	return Problem{}, false
}

// explainStuckPod returns why a pod that is still on the drained node of an instance will not run elsewhere, or "".
func (t *Tracker) explainStuckPod(pod kube.Pod, id string, drain *Drain) string {
	if pod.Node != drain.Node {
		return ""
	}
	if _, exists := t.instances[id]; !exists {
		return "evicted pod " + pod.Name + " has not left the terminated node " + drain.Node
	}

	getsNoNewNode := t.plan.surplus[id] && !t.canGrowForPods()
	if getsNoNewNode && !pod.Placement.FitsAny(t.remainingNodes()) {
		return "evicted pod " + pod.Name + " fits on none of the remaining nodes"
	}
	return ""
}

// canGrowForPods reports whether Karpenter may launch a node for a pod that fits on none.
func (t *Tracker) canGrowForPods() bool {
	return slices.ContainsFunc(t.plan.groups, func(g trackedGroup) bool { return g.GrowsForPods })
}
