package etcd

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
)

// Maintenance is what one run did to free space in etcd.
type Maintenance struct {
	Actions []MaintenanceAction
	// Postponed is why a routine defragmentation that is due was not done.
	Postponed condition.Condition
}

// A MaintenanceAction is one compaction, defragmentation or disarming of an alarm.
type MaintenanceAction struct {
	// Operation is one of [MaintenanceOperations]. Member is only set for a defragmentation.
	Operation, Etcd, Member string
	// Reason says what was done, or why it failed.
	Reason condition.Condition
	Failed bool
	Began  time.Time
	Took   time.Duration
}

// MaintenanceOperations are the values of [MaintenanceAction.Operation].
var MaintenanceOperations = []string{Compact, Defragment, Disarm}

// Compacted reports whether this run compacted the etcd cluster.
func (m Maintenance) Compacted(etcd string) bool {
	return slices.ContainsFunc(m.Actions, func(done MaintenanceAction) bool {
		return done.Operation == Compact && done.Etcd == etcd && !done.Failed
	})
}

// Unfinished reports whether a round of defragmentation has begun, and stopped before its last member.
func (m Maintenance) Unfinished() bool {
	return m.Postponed.IsSet() && slices.ContainsFunc(m.Actions, func(done MaintenanceAction) bool {
		return done.Operation == Defragment && !done.Failed
	})
}
