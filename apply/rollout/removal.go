package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
)

// acceptsPendingPods reports whether a user has confirmed that the halted removal may continue although pods stay pending.
func (t *Tracker) acceptsPendingPods() bool {
	request, halted := t.Record.Removal.ConfirmationRequest(t.in.Confirmations)
	return halted && request.Confirmed
}

// updateRemoval updates the removal record with this observation. A change of the desired capacity starts a new attempt, which
// clears the halt.
func (t *Tracker) updateRemoval() {
	removal := &t.Record.Removal
	if t.in.Mode.AppliesPlan() && removal.Capacity != t.plan.capacity {
		*removal = Removal{Capacity: t.plan.capacity, Drains: removal.Drains}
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
}

// RunsFailingPod reports whether a pod that a drain would move crashes on an instance.
func (t *Tracker) RunsFailingPod(id string) bool {
	return slices.ContainsFunc(t.ledger.PodsOn(t.node(id).Name), (*kube.Pod).IsCrashing)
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
	case t.ledger.IsShort(removal.Halt.Workload, t.Record.Workloads[removal.Halt.Workload].ReadyAtRemoval):
		return false
	case len(t.remainingNodes()) > removal.HaltedWith:
		return true // capacity was added without a commit
	}

	toEvict := t.ledger.WorkloadsOn(func(node kube.Node) bool { return t.plan.surplus[node.Instance] })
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
