package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A Removal tracks a scale-down, the deletion of a group, or a rollback. These may continue while the cluster is unhealthy,
// because they can be the fix. They halt only if they would leave a workload with no node to run on.
type Removal struct {
	// Capacity is a hash of the desired launch templates, addons, group sizes and zones. A new value starts a new attempt.
	Capacity string `json:"capacity,omitempty"`
	// Drains is keyed by instance ID. An entry is kept until the evicted pods of its instance run elsewhere.
	Drains map[string]*Drain `json:"drains,omitempty"`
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

// holdsUpRemoval reports whether the plan replaces or removes an instance, and a pod that the removal waits for crashes on it. Such an
// instance goes first.
//
// Say a commit reverts a template on which a workload crashes, and also shrinks a group. A pod that was evicted to a node of that
// template runs again only once the node is drained, and that drain would wait for the pod, or for the end of the scale-down.
func (a *assessment) holdsUpRemoval(id string) bool {
	if !a.in.Dispositions[id].IsOld() {
		return false
	}

	crashesHere := func(pod kube.Pod) bool { return pod.IsCrashing() && pod.Node == a.node(id).Name }
	isStrandedHere := func(workload string) bool {
		return slices.ContainsFunc(a.ledger.Workloads[workload].Failing, crashesHere) &&
			a.ledger.IsShort(workload, a.record.Workloads[workload].ReadyAtRemoval)
	}
	for _, drain := range a.record.Removal.Drains {
		if slices.ContainsFunc(drain.Workloads, isStrandedHere) {
			return true
		}
	}
	return isStrandedHere(a.record.Removal.Halt.Workload)
}

// listHoldingUpRemoval returns the IDs of a group's workers that hold up the removal. A replacement that has begun is finished too, or
// its node would return to service, and attract the pod again.
func (a *assessment) listHoldingUpRemoval(group trackedGroup) (ids []string) {
	if len(a.record.Removal.Drains) == 0 && a.record.Removal.Halt.Workload == "" {
		return nil
	}

	for _, instance := range a.listOldWorkers(group.Ref) {
		isBeingReplaced := a.in.Dispositions[instance.ID] == groupstatus.Replace && a.isDraining(instance.ID)
		if isBeingReplaced || a.holdsUpRemoval(instance.ID) {
			ids = append(ids, instance.ID)
		}
	}
	return ids
}

// retryWithout gives the evicted pods their full time to run again, because the drain of an instance that held them up begins. Only a
// replacement ends a halt. A surplus node may return to service, and would end the next halt too.
func (r *Removals) retryWithout(id string) {
	removal := &r.record.Removal
	for _, drain := range removal.Drains {
		drain.FailingSince = time.Time{}
	}
	if r.in.Dispositions[id] == groupstatus.Replace && !r.acceptsPendingPods() {
		removal.Halt = RemovalHalt{}
	}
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
		since := cmp.Or(drain.FailingSince, r.in.At)
		return condition.Of(condition.HealthPending, "why", problem.Text).WithPeriod(since, since.Add(drain.Limit))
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

// findShortGroup returns a wait for the first worker group that must take over from the surplus nodes, and has fewer Ready nodes
// than its minimum. It returns zero if there is none. A running instance without a Ready node does not count.
func (r *Removals) findShortGroup() condition.Condition {
	ready := map[topology.Ref]int{}
	for id, instance := range r.instances {
		if r.node(id).Ready && r.record.IsValidated(id) && r.in.Dispositions[id] != groupstatus.Remove {
			ready[instance.Owner()]++
		}
	}

	for _, group := range r.plan.groups {
		runsPods := group.Role != topology.ControlPlane && group.Role != topology.Bastion
		if runsPods && ready[group.Ref] < group.Min && r.mustTakeOver(group.Ref) {
			why := fmt.Sprintf("%s has only %d of %d Ready nodes", group.Ref, ready[group.Ref], group.Min)
			since := r.record.Removal.ShortSince
			return condition.Of(condition.WorkersStayFirst, "why", why).WithPeriod(since, since.Add(group.Limit))
		}
	}
	return condition.Condition{}
}

// mustTakeOver reports whether the removal relies on a group: its nodes would accept a pod of a surplus node, and either the
// rollout creates or changes the group, or no remaining worker accepts that pod.
func (r *Removals) mustTakeOver(ref topology.Ref) bool {
	to, _ := topology.Find[topology.AutoScalingGroup](r.in.Expected(), ref)
	_, exists := r.in.Have().Get(ref)
	isInRollout := r.record.Touched[ref] || !exists

	workers := slices.DeleteFunc(r.remainingNodes(), func(node kube.Node) bool {
		return r.instances[node.Instance].Role != topology.Worker
	})

	for id, instance := range r.instances {
		if r.in.Dispositions[id] != groupstatus.Remove {
			continue
		}

		from, _ := topology.Find[topology.AutoScalingGroup](r.in.Have(), instance.Owner())
		var successors []kube.Node
		for _, zone := range to.Zones {
			successors = append(successors, r.node(id).Successor(from, to, zone))
		}

		for _, placement := range r.listPlacements(id) {
			if placement.FitsAny(successors) && (isInRollout || !placement.FitsAny(workers)) {
				return true
			}
		}
	}
	return false
}

// listPlacements returns the placements of the pods of an instance. The first stands for Jobs, and for pods that are yet to come.
func (r *Removals) listPlacements(id string) []kube.Placement {
	placements := []kube.Placement{kube.Tolerating(r.node(id))}
	for _, pod := range r.ledger.ListReadyPods(r.node(id).Name) {
		placements = append(placements, pod.Placement)
	}
	return placements
}
