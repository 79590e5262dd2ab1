// Package etcd decides how etcd is maintained, and how its members are replaced. It does no I/O.
//
// [Next] chooses the next compaction or defragmentation, and nospace.go handles the alarm NOSPACE. member.go gives the members of
// a control-plane node new volumes.
package etcd

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// Input is what maintenance is decided from. Current is observed again after each task.
type Input struct {
	input.Cluster
	Current health.ControlPlane
	Policy  MaintenancePolicy
	// Unrouted are the full etcd clusters that can be reached only through the Kubernetes API, with which no new node can register.
	Unrouted []string
}

// The operations of a [Task].
const (
	Compact    = "compact"
	Defragment = "defragment"
	Disarm     = "disarm"
	MoveLeader = "move leader"
)

// A Task is the next call to one etcd cluster. Without an operation, Reason is what to report, and nothing more is due.
type Task struct {
	Operation, Member string
	// Phase says whether a pause stops it.
	Phase  disruption.Phase
	Reason condition.Condition
}

// Progress is what this reconcile has tried on one etcd cluster. It is not stored: the remaining work follows from the sizes and
// alarms that etcd reports.
type Progress struct {
	// HadAlarm is set if the cluster had the alarm NOSPACE before the first task.
	HadAlarm bool
	Tried    []Task
	// Blocker is why the last task was not done.
	Blocker condition.Condition
}

func (p Progress) hasTried(operation string) bool {
	return slices.ContainsFunc(p.Tried, func(t Task) bool { return t.Operation == operation })
}

// Next returns the next task that frees space in an etcd cluster.
func Next(in Input, etcd string, done Progress) Task {
	if done.HadAlarm {
		return repairNoSpace(in, etcd, done)
	}
	if done.Blocker.IsSet() {
		return Task{Reason: done.Blocker}
	}

	report := in.Current.EtcdReport(etcd)
	if len(done.Tried) == 0 && in.Policy.needsCompaction(etcd, report.WorstSize()) {
		return compactHistory(report)
	}
	return defragmentNext(report, done, in.Policy.isDue, in.mayDefragment)
}

func compactHistory(report etcdstatus.Report) Task {
	if report.Leader == "" {
		return Task{Reason: condition.Of(condition.EtcdHealthUnknown, "etcd", report.Name, "members", "its members")}
	}
	return Task{Operation: Compact, Reason: condition.Of(condition.EtcdCompacted, "etcd", report.Name, "revision", report.Revision)}
}

// defragmentNext takes the members that are due one at a time, and the leader last. gate returns a reason to wait.
func defragmentNext(
	report etcdstatus.Report,
	done Progress,
	isDue func(etcdstatus.Size) bool,
	gate func(etcd, member string) condition.Condition,
) Task {
	member := nextToDefragment(report, func(name string) bool {
		wasTried := slices.ContainsFunc(done.Tried, func(t Task) bool { return t.Operation == Defragment && t.Member == name })
		return isDue(report.Sizes[name]) && !wasTried
	})
	if member == "" {
		return Task{}
	}

	if wait := gate(report.Name, member); wait.IsSet() {
		return Task{Reason: wait}
	}
	if member == report.Leader && len(report.Members) > 1 && !done.hasTried(MoveLeader) {
		return Task{Operation: MoveLeader, Member: member}
	}

	size := report.Sizes[member]
	reason := condition.Of(condition.EtcdDefragmented,
		"member", member,
		"etcd", report.Name,
		"size", printable.Bytes(size.File),
		"free", printable.Bytes(size.Free()),
	)
	return Task{Operation: Defragment, Member: member, Reason: reason}
}

// nextToDefragment returns the first follower that is due, or else the leader if it is due, or else "".
func nextToDefragment(report etcdstatus.Report, isDue func(member string) bool) string {
	dueLeader := ""
	for _, member := range report.Members {
		if !isDue(member.Name) {
			continue
		}
		if member.Name != report.Leader {
			return member.Name
		}
		dueLeader = member.Name
	}
	return dueLeader
}

// mayDefragment returns why a routine defragmentation of the member must wait, or the zero condition. The policy must allow it,
// no rollout may be in progress, all nodes must be ready, and every etcd cluster must keep its quorum without the member's node.
func (in Input) mayDefragment(etcd, member string) condition.Condition {
	current := in.Current
	if in.Policy.Blocker.IsSet() {
		return in.Policy.Blocker
	}

	for group := range in.Facts.Marks {
		if in.HasUnfinishedRollout(group) {
			return condition.Of(condition.EtcdDefragWaits, "etcd", etcd, "why", "a rollout is in progress")
		}
	}

	if node, found := current.FindUnreadyNode(topology.Ref{}); found {
		return condition.Of(condition.EtcdDefragWaits, "etcd", etcd, "why", node.Zone+": "+node.NotReady[0].String())
	}
	if verdict := quorum.CheckRemoval(current, current.GroupOf(etcd, member)); verdict.Answer != quorum.Proceed {
		return condition.Of(condition.EtcdDefragWaits, "etcd", etcd, "why", verdict.Reason)
	}
	return condition.Condition{}
}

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
