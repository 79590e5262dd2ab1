package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kube"
)

// A Removal tracks a scale-down, the deletion of a group, or a rollback. These may continue while the cluster is unhealthy,
// because they can be the fix. They halt only if they would leave a workload with no node to run on.
type Removal struct {
	// Capacity is a hash of the desired launch templates, addons, group sizes and zones. A new value starts a new attempt.
	Capacity string `json:"capacity,omitempty"`
	// Drains is keyed by instance ID. An entry is kept until the evicted pods of its instance run elsewhere.
	Drains map[string]*Drain `json:"drains,omitempty"`
	// Ready has the number of ready pods that each evicted workload had before its first drain. It is kept when a drain is
	// abandoned, so that the next drain does not treat the reduced number as normal.
	Ready map[string]int `json:"ready,omitempty"`
	// HaltedWith is the highest number of remaining Ready nodes at which the removal has halted for a stranded pod: an evicted
	// pod that does not run again.
	HaltedWith int `json:"haltedWith,omitempty"`
	// ShortSince is when the removal began to wait for the remaining groups.
	ShortSince time.Time   `json:"shortSince,omitzero"`
	Halt       RemovalHalt `json:"halt,omitzero"`
}

// A Drain records the workloads that ran on one drained node.
type Drain struct {
	Node string `json:"node"`
	// Workloads lists, sorted, the workloads that had a pod on the node and recreate it elsewhere.
	Workloads []string `json:"workloads"`
	// Limit is quorate.dev/ready-within of the node's group.
	Limit time.Duration `json:"limit"`
	// Successes counts the observations in a row, since the last pod left the node, in which no workload was missing a pod.
	Successes    int       `json:"successes,omitempty"`
	FailingSince time.Time `json:"failingSince,omitzero"`
	// Moved is the most ready pods that the workloads have had outside the nodes that are draining.
	Moved int `json:"moved,omitempty"`
}

// A RemovalHalt records when and why a removal halted. It is zero unless the removal has halted.
type RemovalHalt struct {
	At     time.Time `json:"at,omitzero"`
	Reason string    `json:"why,omitempty"`
	// Workload is the workload of the stranded pod. It is empty if the removal halted because a remaining group has too few
	// nodes.
	Workload string `json:"workload,omitempty"`
}

// ConfirmationRequest returns what a user must confirm to end the halt. halted is false if the removal has not halted.
func (r Removal) ConfirmationRequest(scope confirm.Scope) (request confirm.Request, halted bool) {
	if r.Halt.At.IsZero() {
		return confirm.Request{}, false
	}

	request = scope.Request(
		confirm.AcceptPending,
		"remove nodes although pods may stay pending",
		r.Capacity,
		confirm.TimeFact(r.Halt.At),
	)
	return request, true
}

// acceptsPendingPods reports whether a user has confirmed that the halted removal may continue although pods stay pending.
func (t *Tracker) acceptsPendingPods() bool {
	request, _ := t.Record.Removal.ConfirmationRequest(t.in.Confirmations)
	return request.Confirmed
}

// updateRemoval updates the removal record with this observation. A change of the desired capacity starts a new attempt, which
// clears the halt.
func (t *Tracker) updateRemoval() {
	removal := &t.Record.Removal
	if t.in.Mode.AppliesPlan() && removal.Capacity != t.plan.capacity {
		*removal = Removal{Capacity: t.plan.capacity, Drains: removal.Drains, Ready: removal.Ready}
	}

	if !t.findShortGroup().IsSet() {
		removal.ShortSince = time.Time{}
	}
	if !removal.Halt.At.IsZero() && t.isHaltCauseGone() {
		removal.Halt = RemovalHalt{}
	}

	t.adoptDrains()
	for _, id := range slices.Sorted(maps.Keys(removal.Drains)) {
		t.updateDrain(id, removal.Drains[id])
	}

	if removal.Halt.Workload != "" {
		clear(removal.Drains) // their nodes return to service
		clear(t.stranded)
	}
	maps.DeleteFunc(removal.Ready, func(workload string, _ int) bool {
		return !t.isBeingMoved(workload) && !t.isFailing(workload)
	})
}

// adoptDrains records the drains that a rollout began, on nodes that a later commit has made surplus: they are now removed
// without a replacement.
func (t *Tracker) adoptDrains() {
	before := map[string]int{}
	for workload := range t.Record.Moving {
		before[workload] = t.Record.Evicted[workload]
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
		if problem, isShort := t.findShortfall(workload, t.Record.Removal.Ready[workload]); isShort {
			return problem, true
		}
		if t.isIgnored(workload) {
			continue
		}

		for _, pod := range t.workload(workload).ready {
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

// RunsFailingPod reports whether a pod that a drain would move crashes on an instance.
func (t *Tracker) RunsFailingPod(id string) bool {
	node := t.node(id).Name
	return slices.ContainsFunc(t.in.Kubernetes.Pods, func(pod kube.Pod) bool { return pod.Node == node && pod.Movable && pod.IsCrashing() })
}

// remainingNodes returns the Ready nodes that are not surplus.
func (t *Tracker) remainingNodes() (nodes []kube.Node) {
	for id, node := range t.nodes() {
		if node.Ready && !t.plan.surplus[id] {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// isBeingMoved reports whether a drain of the removal evicts pods of the workload.
func (t *Tracker) isBeingMoved(workload string) bool {
	for _, drain := range t.Record.Removal.Drains {
		if slices.Contains(drain.Workloads, workload) {
			return true
		}
	}
	return false
}

// isFailing reports whether the workload has fewer ready pods than before the removal.
func (t *Tracker) isFailing(workload string) bool {
	_, isShort := t.findShortfall(workload, t.Record.Removal.Ready[workload])
	return isShort
}

// isHaltCauseGone reports whether the reason for the removal's halt no longer applies. It is false for a workload that only
// runs again because its node was returned to service.
func (t *Tracker) isHaltCauseGone() bool {
	removal := t.Record.Removal
	switch {
	case !t.in.Mode.AppliesPlan():
		return false // without the plan, the surplus nodes are unknown
	case t.acceptsPendingPods():
		return false // the confirmation refers to this halt, and must stay valid until the removal ends
	case removal.Halt.Workload == "":
		return !t.findShortGroup().IsSet()
	case t.isFailing(removal.Halt.Workload):
		return false
	case len(t.remainingNodes()) > removal.HaltedWith:
		return true // capacity was added without a commit
	}

	toEvict := t.workloadsOn(func(node kube.Node) bool { return t.plan.surplus[node.Instance] })
	return !toEvict[removal.Halt.Workload]
}

// RemovalHalt returns the condition of a halted removal. It is zero if the removal has not halted, or if a user has confirmed
// that it may continue.
func (t *Tracker) RemovalHalt() condition.Condition {
	removal := t.Record.Removal
	request, halted := removal.ConfirmationRequest(t.in.Confirmations)
	if !halted || request.Confirmed {
		return condition.Condition{}
	}
	return condition.Of(condition.RemovalHalted, "why", removal.Halt.Reason, "confirm", request.ID).WithSince(removal.Halt.At)
}

// AwaitCapacity returns the zero condition if the remaining groups can take over from surplus nodes. It changes the
// record: the time limit begins with the first call that has to wait.
func (t *Tracker) AwaitCapacity() condition.Condition {
	removal := &t.Record.Removal
	switch {
	case t.healthErr != nil:
		return t.healthUnknown()
	case !removal.Halt.At.IsZero():
		return t.RemovalHalt()
	case !t.findShortGroup().IsSet():
		return condition.Condition{}
	}

	removal.ShortSince = cmp.Or(removal.ShortSince, t.in.At)
	// The wait is built again, because its period begins at ShortSince.
	short := t.findShortGroup()
	if !t.in.At.After(short.Until) {
		return short
	}

	removal.Halt = RemovalHalt{At: t.in.At, Reason: short.String()}
	return t.RemovalHalt()
}

// AwaitLastBatch returns the zero condition if the pods of all nodes that were drained so far run again.
func (t *Tracker) AwaitLastBatch() condition.Condition {
	if t.healthErr != nil {
		return t.healthUnknown()
	}

	if halt := t.RemovalHalt(); halt.IsSet() {
		return halt
	}

	for _, id := range slices.Sorted(maps.Keys(t.Record.Removal.Drains)) {
		if wait := t.AwaitEvictedPods(id); wait.IsSet() {
			return wait
		}
	}
	return condition.Condition{}
}

// AwaitEvictedPods returns the zero condition if the pods of one drained node run again.
func (t *Tracker) AwaitEvictedPods(id string) condition.Condition {
	drain := t.Record.Removal.Drains[id]
	problem, stranded := t.stranded[id]

	switch {
	case drain == nil, t.acceptsPendingPods():
		return condition.Condition{}
	case t.healthErr != nil:
		return t.healthUnknown()
	case stranded:
		until := drain.FailingSince.Add(drain.Limit)
		return condition.Of(condition.HealthPending, "why", problem.Text).WithPeriod(drain.FailingSince, until)
	case drain.Successes < requiredSuccesses:
		return condition.Of(condition.Validating,
			"what", "each workload evicted from instance "+id,
			"count", drain.Successes,
			"needed", requiredSuccesses,
		)
	}
	return condition.Condition{}
}

// RecordRemoval records the workloads on an instance that is about to be drained. limit is how long their evicted pods may
// take to run again.
func (t *Tracker) RecordRemoval(id string, limit time.Duration) {
	before := map[string]int{}
	for workload := range t.workloadsOn(func(node kube.Node) bool { return node.Instance == id }) {
		before[workload] = t.countToRecover(workload)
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
	initMap(&removal.Ready)
	removal.Drains[id] = &Drain{Node: t.node(id).Name, Workloads: slices.Sorted(maps.Keys(before)), Limit: limit}
	for workload, count := range before {
		removal.Ready[workload] = max(removal.Ready[workload], count)
	}
}

// RecordEviction records that pods are still leaving an instance. Their replacements may not exist yet, so it resets the
// drain's count of successes.
func (t *Tracker) RecordEviction(id string) {
	if drain := t.Record.Removal.Drains[id]; drain != nil {
		drain.Successes = 0
	}
}
