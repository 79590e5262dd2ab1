package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// Removals compares the [Removal] of a record with one observation, and says when the next nodes may go.
type Removals struct {
	*view
	record *Record
	ledger *eviction.Ledger
	// stranded says what has not recovered, for each affected instance in [Removal.Drains].
	stranded map[string]Problem
}

// acceptsPendingPods reports whether a user has confirmed that the halted removal may continue although pods stay pending.
func (r *Removals) acceptsPendingPods() bool {
	request, halted := r.record.Removal.ConfirmationRequest(r.in.Confirmations)
	return halted && request.Confirmed
}

// advance updates the removal record with this observation. A change of the desired capacity starts a new attempt, which
// clears the halt.
func (r *Removals) advance() {
	removal := &r.record.Removal
	if r.in.Mode.AppliesPlan() && removal.Capacity != r.plan.capacity {
		*removal = Removal{Capacity: r.plan.capacity, Drains: removal.Drains}
	}

	if !r.findShortGroup().IsSet() {
		removal.ShortSince = time.Time{}
	}
	if !removal.Halt.At.IsZero() && r.isHaltCauseGone() {
		removal.Halt = RemovalHalt{}
	}

	r.adoptDrains()
	for _, id := range slices.Sorted(maps.Keys(removal.Drains)) {
		r.updateDrain(id, removal.Drains[id])
	}

	if removal.Halt.Workload != "" {
		clear(removal.Drains) // their nodes return to service
		clear(r.stranded)
	}
}

// remainingNodes returns the Ready nodes that are not surplus.
func (r *Removals) remainingNodes() (nodes []kube.Node) {
	for id, node := range r.nodes() {
		if node.Ready && r.in.Dispositions[id] != groupstatus.Remove {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// isHaltCauseGone reports whether the reason for the removal's halt no longer applies. It is false for a workload that only
// runs again because its node was returned to service.
func (r *Removals) isHaltCauseGone() bool {
	removal := r.record.Removal
	switch {
	case !r.in.Mode.AppliesPlan():
		return false // without the plan, the surplus nodes are unknown
	case r.acceptsPendingPods():
		return false // the confirmation refers to this halt, and must stay valid until the removal ends
	case removal.Halt.Workload == "":
		return !r.findShortGroup().IsSet()
	case r.ledger.IsShort(removal.Halt.Workload, r.record.Workloads[removal.Halt.Workload].ReadyAtRemoval):
		return false
	case len(r.remainingNodes()) > removal.HaltedWith:
		return true // capacity was added without a commit
	}

	toEvict := r.ledger.WorkloadsOn(func(node kube.Node) bool { return r.in.Dispositions[node.Instance] == groupstatus.Remove })
	return !toEvict[removal.Halt.Workload]
}

// Halt returns the condition of a halted removal. It is zero if the removal has not halted, or if a user has confirmed
// that it may continue.
func (r *Removals) Halt() condition.Condition {
	removal := r.record.Removal
	request, halted := removal.ConfirmationRequest(r.in.Confirmations)
	if !halted || request.Confirmed {
		return condition.Condition{}
	}
	return condition.Of(condition.RemovalHalted, "why", removal.Halt.Reason, "confirm", request.ID).WithSince(removal.Halt.At)
}

// RequestCapacityForDeletion is [Removals.RequestCapacity] for a group that is deleted. One without a Ready node has nothing to hand over.
func (r *Removals) RequestCapacityForDeletion(group topology.Ref) condition.Condition {
	isReady := func(instance diff.OldInstance) bool { return r.node(instance.ID).Ready }
	if r.in.Kubernetes.Nodes.Err == nil && !slices.ContainsFunc(r.in.Plan.Change(group).Surplus(), isReady) {
		return condition.Condition{}
	}
	return r.RequestCapacity()
}

// RequestCapacity returns the zero condition if the remaining groups can take over from surplus nodes. The first request that has to
// wait starts a time limit, after which the removal halts.
func (r *Removals) RequestCapacity() condition.Condition {
	removal := &r.record.Removal
	switch {
	case r.unknown.IsSet():
		return r.unknown
	case !removal.Halt.At.IsZero():
		return r.Halt()
	case !r.findShortGroup().IsSet():
		return condition.Condition{}
	}

	removal.ShortSince = cmp.Or(removal.ShortSince, r.in.At)
	// The wait is built again, because its period begins at ShortSince.
	short := r.findShortGroup()
	if !r.in.At.After(short.Until) {
		return short
	}

	removal.Halt = RemovalHalt{At: r.in.At, Reason: short.String()}
	return r.Halt()
}

// CheckLastBatch returns the zero condition if the pods of all nodes that were drained so far run again.
func (r *Removals) CheckLastBatch() condition.Condition {
	if wait := condition.First(r.unknown, r.Halt()); wait.IsSet() {
		return wait
	}

	for _, id := range slices.Sorted(maps.Keys(r.record.Removal.Drains)) {
		if wait := r.CheckEvictedPods(id); wait.IsSet() {
			return wait
		}
	}
	return condition.Condition{}
}

// CheckEvictedPods returns the zero condition if the pods of one drained node run again.
func (r *Removals) CheckEvictedPods(id string) condition.Condition {
	drain := r.record.Removal.Drains[id]
	problem, stranded := r.stranded[id]

	switch {
	case drain == nil, r.acceptsPendingPods():
		return condition.Condition{}
	case r.unknown.IsSet():
		return r.unknown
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
