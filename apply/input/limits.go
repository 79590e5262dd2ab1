package input

import (
	"cmp"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Limits are what apply/backstop allows the operations of one reconcile. The zero value limits nothing.
type Limits struct {
	// Stopped has the reason for each resource whose step may not run.
	Stopped map[topology.Ref]condition.Condition
	Groups  map[topology.Ref]GroupLimits
	// Stalled is set if the work has made no progress in time. What is out of service for a step that waits is then given back.
	Stalled bool
	// Owed has an entry for each load balancer that has had a healthy target since the work began.
	Owed map[topology.Ref]Owed
	// DrainAdvanced has, by instance ID, how long after the start of its drain a pod last left the node.
	DrainAdvanced map[string]time.Duration
}

// GroupLimits bound the disruption that one change causes in a group.
type GroupLimits struct {
	// CanaryLost is set if the group has lost a working node, and no new node has worked since. It may lose no other.
	CanaryLost bool
	// Capacity is how many workers the rollout must leave the group with, or zero outside a rollout. It exceeds the desired
	// capacity only if that was lowered after a failed launch, or to zero while the canary was late.
	Capacity int
	// NoRollback is why a rollback may replace no more instances, or zero.
	NoRollback condition.Condition
}

// IsSkipped reports whether the step of a resource has reached a limit, or depends on one that has. It may wait for days, so
// nothing else should wait for it.
func (t Target) IsSkipped(ref topology.Ref) bool {
	return t.StepOf(ref).Skipped
}

// ProgressDeadline returns how long the work may go without progress. It is the longest limit among the groups, because any step may be
// waiting for a node of any group.
func (t Target) ProgressDeadline() (limit time.Duration) {
	for _, settings := range t.Rolling {
		limit = max(limit, settings.ProgressDeadline())
	}
	return cmp.Or(limit, topology.RollingUpdate{}.ProgressDeadline())
}

// Owed is what the worker gate needs to know of a load balancer's past.
type Owed struct {
	// Targets is the most healthy targets that it has had.
	Targets int `json:"targets"`
	// NeverHealthy has the worker groups that it has always had, and never with a healthy target. It is sorted, and only set for the
	// load balancer of a Service.
	NeverHealthy []topology.Ref `json:"neverHealthy,omitempty"`
	// Served has the IDs of the running instances that have been healthy in it, sorted. It is empty if its targets follow pods.
	Served []string `json:"served,omitempty"`
	// Workloads are those whose pods have been its ip targets, sorted.
	Workloads []string `json:"workloads,omitempty"`
}
