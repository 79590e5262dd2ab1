package rollout

import (
	"time"

	"github.com/quorate/quorate/internal/confirm"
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
