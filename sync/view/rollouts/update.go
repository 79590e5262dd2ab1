package rollouts

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status"
)

// These limit the size of a record, which is uploaded whenever it changes. maxText is in characters.
const (
	maxDiffLines = 40
	maxText      = 300
)

func shortenText(text string) string { return printable.Shorten(text, maxText) }

// describePlan sets the record's Change, Diff and Summary. The diff shows the edited manifest fields or, if there are none, the
// changed AWS resources.
func (r *Record) describePlan(plan render.Plan) {
	summary := render.Summarize(plan)
	r.Change = shortenText(summary.Headline)

	r.Diff = listSettings(plan)
	if len(r.Diff) == 0 {
		r.Diff = listFields(plan)
	}
	if more := len(r.Diff) - maxDiffLines; more > 0 {
		r.Diff = append(r.Diff[:maxDiffLines], DiffLine{Resource: printable.AndMore(more)})
	}

	// Blockers and warnings go out of date. The record's Reason has the current one.
	r.Summary = slices.DeleteFunc(summary.Rows, func(row render.Row) bool {
		return slices.Contains([]string{"Blockers", "Warnings", "Refused"}, row.Label)
	})
}

// listSettings lists the edits of the Cluster and the InstanceGroups.
func listSettings(plan render.Plan) (lines []DiffLine) {
	for _, l := range plan.Lines {
		for _, s := range l.Change.Settings() {
			object := "Cluster"
			if s.Group != "" {
				object = "InstanceGroup " + s.Group
			}
			lines = append(lines, DiffLine{shortenText(object), shortenText(s.Path), shortenText(s.Have), shortenText(s.Want)})
		}
	}
	return lines
}

// listFields lists the changes of AWS resources. The same field change in several resources is listed once.
func listFields(plan render.Plan) (lines []DiffLine) {
	add := func(l DiffLine) {
		isSameChange := func(other DiffLine) bool { return other.Field == l.Field && other.Old == l.Old && other.New == l.New }
		if l.Field == "" || !slices.ContainsFunc(lines, isSameChange) {
			lines = append(lines, l)
		}
	}

	for _, l := range plan.Lines {
		resource := shortenText(l.Change.Ref.String())
		switch l.Change.Effect {
		case diff.Create:
			add(DiffLine{Resource: resource, New: resource})
		case diff.Delete:
			add(DiffLine{Resource: resource, Old: resource})
		default:
			for _, f := range l.Change.Fields {
				add(DiffLine{resource, shortenText(f.Path), shortenText(f.Have), shortenText(f.Want)})
			}
		}
	}
	return lines
}

// addPlan updates the override and the instance counts from a reconcile's plan.
func (r *Record) addPlan(s status.Status) {
	if !r.Maintenance {
		r.Override = shortenText(cmp.Or(s.Reconcile.Change.Override, r.Override))
	}
	r.countInstances(s)
}

// countInstances updates Instances, Replaced, Remaining and Held. It does nothing if the reconcile did not observe AWS.
func (r *Record) countInstances(s status.Status) {
	running := s.Reconcile.Change.Running
	if running == nil {
		return
	}

	remaining := map[string]bool{}
	for _, id := range r.Remaining {
		if running[id] {
			remaining[id] = true
		} else if !r.Started.IsZero() {
			r.Replaced++
		}
	}

	// Later plans can add instances: an upgrade over several minor versions replaces them once for each.
	for _, stage := range s.Stages {
		for _, instance := range stage.Instances {
			if running[instance.ID] && !s.Operation.Halted {
				remaining[instance.ID] = true
			}
		}
	}

	r.Remaining = nil
	for id := range remaining {
		r.Remaining = append(r.Remaining, id)
	}
	slices.Sort(r.Remaining)
	r.Instances = r.Replaced + len(r.Remaining)
	r.Held = s.Reconcile.Change.Held
}

// addReport updates the lowest quorum and the rolled-back groups from a reconcile, once the rollout has started.
func (r *Record) addReport(s status.Status) {
	if r.Started.IsZero() {
		return
	}

	for _, q := range s.Reconcile.Change.Quorums {
		if r.Instances > 0 || s.Operation.Kind == status.Restore { // a new cluster starts without healthy members
			r.trackLowestQuorum(Quorum{q.Healthy, q.Voters})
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
	r.attributeHalt(s.Stages)

	// Messages include elapsed times. Keeping the first wording avoids an upload and a comment edit in every reconcile.
	why := s.SyncReason()
	isNewCondition := why.Code != r.Reason.Code || why.About != r.Reason.About
	hasAdvanced := r.State != before.State || r.Replaced != before.Replaced
	if isNewCondition || hasAdvanced {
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

func (r *Record) describeReason(why condition.Condition) Reason {
	if r.HaltedBy.Commit != "" {
		why = why.Prefix(fmt.Sprintf("the change of commit %.10s: ", r.HaltedBy.Commit))
	}
	return Reason{why.Code, why.About, shortenText(why.Cause()), shortenText(why.Remedy())}
}

// nextState returns the rollout's state after a reconcile. A reconcile that failed before it had a plan does not end a halt.
func (r *Record) nextState(s status.Status) State {
	hasPlan := s.Reconcile.Outcome != status.OutcomeError
	switch {
	case s.Applied:
		return Succeeded
	case !hasPlan && r.State == Halted, hasPlan && s.Operation.Halted:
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

// endAsSuperseded ends a record whose manifests were changed or removed. A halted rollout keeps Halted as its result.
func (r *Record) endAsSuperseded(message string, now time.Time) {
	if r.State != Halted {
		r.State = Superseded
		r.Reason = Reason{Message: message}
	}
	r.Ended = now
}
