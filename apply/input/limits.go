package input

import (
	"cmp"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// Limits are what apply/backstop allows the operations of one reconcile. The zero value limits nothing.
type Limits struct {
	// Stopped has the reason for each resource whose step may not run.
	Stopped map[topology.Ref]condition.Condition
	Groups  map[topology.Ref]GroupLimits
	// Stalled is set if the work has made no progress in time. What is out of service for a step that waits is then given back.
	Stalled bool
	// DrainAdvanced has, by instance ID, how long after the start of its drain a pod last left the node.
	DrainAdvanced map[string]time.Duration
}

// GroupLimits bound the disruption that one change causes in a group.
type GroupLimits struct {
	// RetriedAt is when a halt ended while the group still launched the template that failed, or zero.
	RetriedAt time.Time
	// WrittenAt is when the group was first seen with its launch template version. It is zero outside a rollout.
	WrittenAt time.Time
	// TrialStart is when the time limit of the group's launch template began. It is zero outside a rollout, and before the first
	// instance. Proven is set once a node of that template has worked.
	TrialStart time.Time
	Proven     bool
	// CanarySpent is set if the group has lost a working node, and no new node has worked since. It may lose no other.
	CanarySpent bool
	// Capacity is how many workers the rollout must leave the group with, or zero outside a rollout. It exceeds the desired
	// capacity only if that was lowered after a failed launch, or to zero while the canary was late.
	Capacity int
	// NoRollback is why a rollback may replace no more instances, or zero.
	NoRollback condition.Condition
}

// usualJoinTime is how long an instance takes at most to join if nothing is wrong. The cluster autoscaler gives up on one after
// 15 minutes by default (--max-node-provision-time).
const usualJoinTime = 5 * time.Minute

// IsCanaryLate reports whether the group's launch template should have produced a working node by now, and has not.
func (l GroupLimits) IsCanaryLate(now time.Time) bool {
	return !l.Proven && !l.TrialStart.IsZero() && now.Sub(l.TrialStart) > usualJoinTime
}

// ReadySince returns the time from which quorate.dev/ready-within counts for an instance with the given launch time. Until the
// template is proven, all its instances share one time limit.
func (l GroupLimits) ReadySince(launched time.Time) time.Time {
	hasOwnLimit := l.Proven && launched.After(l.TrialStart)
	if l.TrialStart.IsZero() || hasOwnLimit {
		return launched
	}
	return l.TrialStart
}

// IsSetAside reports whether the step of a resource has reached a limit, or depends on one that has. It may wait for days, so
// nothing else should wait for it.
func (t Target) IsSetAside(ref topology.Ref) bool {
	return t.StepOf(ref).SetAside
}

// ProgressLimit returns how long the work may go without progress. It is the longest limit among the groups, because any step may be
// waiting for a node of any group.
func (t Target) ProgressLimit() (limit time.Duration) {
	for _, settings := range t.Rolling {
		limit = max(limit, settings.ProgressLimit())
	}
	return cmp.Or(limit, topology.RollingUpdate{}.ProgressLimit())
}
