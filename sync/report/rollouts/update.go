package rollouts

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status"
)

// These limit the size of a record, which is uploaded whenever it changes. maxText is in characters.
const (
	maxDiffLines = 40
	maxText      = 300
	maxAppliedAt = 20
)

func shortenText(text string) string { return printable.Shorten(text, maxText) }

// addPlan updates the commits that wait, the override and the instance counts from a reconcile's plan.
func (r *Record) addPlan(s status.Status) {
	if waiting := partOf(s, *r).Waiting; !slices.Equal(waiting, r.Waiting) {
		r.Waiting = waiting
		r.Commits = r.markSuperseded(r.Commits)
	}
	if plan := s.Reconcile.Change.Render; r.Change == notPlanned && plan != nil {
		r.describePlan(plan())
		r.Planned = listPlanned(*r, plan())
	}

	if !r.Maintenance {
		r.Override = shortenText(cmp.Or(s.Reconcile.Change.Override, r.Override))
	}
	r.countInstances(s)
}

// addHead notes that the plan is applied at a head of the branch.
func (r *Record) addHead(head string) {
	if !slices.Contains(r.AppliedAt, head) {
		r.AppliedAt = append(slices.Clip(r.AppliedAt[max(0, len(r.AppliedAt)+1-maxAppliedAt):]), head)
	}
}

// countInstances updates Instances, Replaced, Remaining and Held. It does nothing if the reconcile did not observe AWS.
//
// An instance counts as replaced once it was seen outdated, and is gone. The new instances that a rollback terminates never were.
func (r *Record) countInstances(s status.Status) {
	running := s.Reconcile.Change.Running
	if running == nil {
		return
	}

	gone := 0
	for _, id := range r.Remaining {
		if !running[id] {
			gone++
		}
	}

	// A plan that is refused or reduced to a revert does not list all outdated instances.
	outdated := slices.Clone(r.Remaining)
	for _, stage := range s.Stages {
		for _, instance := range stage.Instances {
			outdated = append(outdated, instance.ID)
		}
	}
	slices.Sort(outdated)
	r.Remaining = slices.DeleteFunc(slices.Compact(outdated), func(id string) bool { return !running[id] })

	// A record that continues a rollout counts while it is paused too, because the nodes that are out of service are finished.
	isContinuing := len(r.Earlier.IDs) > 0 && !s.Operation.Halted
	switch {
	case r.Started.IsZero() && !isContinuing:
		r.Instances, r.Replaced = len(r.Remaining), 0
	case s.Operation.Halted: // a rollback takes progress back, and a failed instance and its successor can run beside the old ones
		r.Replaced = max(0, r.Instances-len(r.Remaining))
	default:
		r.Replaced += gone
		r.Instances = r.Replaced + len(r.Remaining)
	}
	r.Held = s.Reconcile.Change.Held
}

// countLastInstances counts what the record's last reconcile has terminated. Only the first reconcile of later manifests sees that.
func (r *Record) countLastInstances(next status.Status) {
	if r.State == Halted {
		return
	}

	next.Stages = nil // they are the next record's
	next.Reconcile.Change.Held = r.Held
	r.countInstances(next)
}

// addReport updates the lowest quorum and the rolled-back groups from a reconcile, once the rollout has started.
func (r *Record) addReport(s status.Status) {
	if r.Started.IsZero() {
		return
	}

	// A new cluster starts without healthy members, which says nothing about its rollout.
	if r.Instances > 0 || s.Operation.Kind == status.Restore {
		for _, quorum := range s.Reconcile.Change.Quorums {
			r.trackLowestQuorum(Quorum{Healthy: quorum.Healthy, Members: quorum.Voters})
		}
	}

	for _, group := range s.Reconcile.Change.RolledBack {
		if !slices.Contains(r.Rollbacks, group) {
			r.Rollbacks = append(slices.Clip(r.Rollbacks), group)
		}
	}
}

// trackLowestQuorum saves q if it tolerates fewer member failures than LowestQuorum.
func (r *Record) trackLowestQuorum(q Quorum) {
	if q.Members <= 0 {
		return
	}

	margin := func(q Quorum) int { return q.Healthy - q.Members/2 }
	if r.LowestQuorum.Members == 0 || margin(q) < margin(r.LowestQuorum) {
		r.LowestQuorum = q
	}
}

// applyStatus updates an open record from the status after a reconcile. It ends the record if the rollout has succeeded, or
// has halted (stopped because it made something unhealthy) and has nothing left to roll back.
func (r *Record) applyStatus(s status.Status, now time.Time) {
	before := *r
	r.addPlan(s)
	r.addReport(s)
	r.State = r.nextState(s)
	r.setHaltCauses(s)
	if !s.Operation.Halted && !s.NoUsablePlan {
		r.BeganInHalt = false
	}

	// Messages include elapsed times. Keeping the first wording avoids an upload and a comment edit in every reconcile.
	why := s.SyncReason()
	isNewCondition := !why.Is(r.Reason.MessageID) || why.About != r.Reason.About
	hasAdvanced := r.State != before.State || r.Replaced != before.Replaced
	if (isNewCondition && (why.IsSet() || r.State != Waiting)) || hasAdvanced {
		r.Reason = r.describeReason(why)
	}

	switch {
	case r.State == Succeeded:
		r.Reason = Reason{}
		r.Instances = r.Replaced
		r.Remaining = nil
		r.Ended = now
	case r.State == Halted && s.Reconcile.Outcome != status.OutcomeError && s.Reconcile.Stuck:
		r.Reason = r.describeReason(why)
		r.Ended = now
	}
}

// describeReason converts a condition to a reason. If an earlier commit has caused the halt, the message names it.
func (r *Record) describeReason(why condition.Condition) Reason {
	if blamed := r.HaltedBy.Hash; blamed != "" && blamed != cmp.Or(r.newestHash(), r.Commit) {
		why = why.Prefix(fmt.Sprintf("the change of commit %.10s: ", blamed))
	}

	return Reason{
		Code:      why.Code,
		MessageID: why.MessageID,
		About:     why.About,
		Who:       why.Who,
		Message:   shortenText(why.Cause()),
		Remedy:    shortenText(why.Remedy()),
	}
}

// nextState returns the rollout's state after a reconcile. A reconcile that failed before it had a plan does not end a halt.
func (r *Record) nextState(s status.Status) State {
	isHalted := s.Operation.Halted
	if s.Reconcile.Outcome == status.OutcomeError {
		isHalted = r.State == Halted
	}

	switch {
	case s.Applied:
		return Succeeded
	case isHalted:
		return Halted
	case s.Sync == status.Blocked, s.Sync == status.Failed:
		return Blocked
	case s.Sync == status.Paused:
		return Paused
	case r.Started.IsZero():
		return Waiting
	}
	return InProgress
}

// endUnfinished ends a record whose manifests a commit has changed or removed. format has one verb, for that commit. A halted
// rollout keeps Halted as its result.
func (r *Record) endUnfinished(result State, format, commit string) {
	if r.State != Halted {
		r.State = result
		r.Reason = Reason{Message: fmt.Sprintf(format, commit)}
	}
	r.Ended = currentTime()
}
