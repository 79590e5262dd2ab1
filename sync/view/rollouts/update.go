package rollouts

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/status"
)

// These bound a record, which is uploaded whenever it changes. maxText is in characters.
const (
	maxDiffLines = 40
	maxText      = 300
)

func shorten(text string) string { return printable.Shorten(text, maxText) }

// describe says what the plan changes.
func (r *Record) describe(plan render.Plan) {
	summary := render.Summarize(plan)
	r.Change, r.Diff = shorten(summary.Headline), listSettings(plan)
	if len(r.Diff) == 0 {
		r.Diff = listFields(plan)
	}
	if more := len(r.Diff) - maxDiffLines; more > 0 {
		r.Diff = append(r.Diff[:maxDiffLines], DiffLine{Resource: printable.More(more)})
	}
	// Blockers and warnings go out of date. The record's reason says what holds now.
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
			lines = append(lines, DiffLine{shorten(object), shorten(s.Path), shorten(s.Have), shorten(s.Want)})
		}
	}
	return lines
}

// listFields lists the changes of AWS resources. A field that changes alike in several of them is listed once.
func listFields(plan render.Plan) (lines []DiffLine) {
	add := func(l DiffLine) {
		repeats := func(other DiffLine) bool { other.Resource = l.Resource; return l.Field != "" && other == l }
		if !slices.ContainsFunc(lines, repeats) {
			lines = append(lines, l)
		}
	}
	for _, l := range plan.Lines {
		resource := shorten(l.Change.Ref.String())
		switch l.Change.Effect {
		case diff.Create:
			add(DiffLine{Resource: resource, New: resource})
		case diff.Delete:
			add(DiffLine{Resource: resource, Old: resource})
		default:
			for _, f := range l.Change.Fields {
				add(DiffLine{resource, shorten(f.Path), shorten(f.Have), shorten(f.Want)})
			}
		}
	}
	return lines
}

// addPlan takes the approvers and the instances from a reconcile that has a plan.
func (r *Record) addPlan(s status.Status) {
	if d := s.Reconcile.Change.Approval; !r.Maintenance {
		r.Approvers, r.Override = shorten(cmp.Or(d.Approvers, r.Approvers)), shorten(cmp.Or(d.Override, r.Override))
		// On every supported host, the URL of a pull request ends in its number.
		if number, err := strconv.Atoi(path.Base(d.PullRequest)); err == nil && !r.Published.Origin {
			r.PullRequest = PullRequest{number, d.PullRequest}
			r.Published.Origin = true
		}
	}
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
}

// addReport takes the quorum and the rollbacks from what a reconcile did.
func (r *Record) addReport(s status.Status) {
	if r.Started.IsZero() {
		return
	}
	for _, q := range s.Reconcile.Change.Quorums {
		r.lowerQuorum(Quorum{q.Healthy, q.Voters})
	}
	for _, group := range s.Reconcile.Change.RolledBack {
		if !slices.Contains(r.Rollbacks, group) {
			r.Rollbacks = append(slices.Clip(r.Rollbacks), group)
		}
	}
}

// lowerQuorum compares by the members that could still fail. It ignores a rollout that replaces nothing: a new cluster starts with no member.
func (r *Record) lowerQuorum(q Quorum) {
	margin := func(q Quorum) int { return q.Healthy - q.Members/2 }
	if r.Instances > 0 && q.Members > 0 && (r.LowestQuorum.Members == 0 || margin(q) < margin(r.LowestQuorum)) {
		r.LowestQuorum = q
	}
}

// update applies the result of a reconcile to an open record.
func (r *Record) update(s status.Status, now time.Time) {
	before := *r
	r.addPlan(s)
	r.addReport(s)
	r.State = r.nextState(s)
	// Messages count seconds. Keeping the first wording saves an upload and an edit of the comment in every reconcile.
	why := s.SyncReason()
	if why.Code != r.Reason.Code || why.About != r.Reason.About || r.State != before.State || r.Replaced != before.Replaced {
		r.Reason = Reason{why.Code, why.About, shorten(why.Cause()), shorten(why.Remedy())}
	}
	switch {
	case r.State == Succeeded:
		r.Reason = Reason{}
		r.Instances = r.Replaced
		r.Remaining = nil
		r.Ended = now
	case r.State == Halted && s.Reconcile.Outcome != status.OutcomeError && s.Reconcile.Stuck:
		r.Reason = Reason{why.Code, why.About, shorten(why.Cause()), shorten(why.Remedy())}
		r.Ended = now
	}
}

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

// supersede ends a record whose manifests no longer count. A halt stays the result.
func (r *Record) supersede(message string, now time.Time) {
	if r.State != Halted {
		r.State = Superseded
		r.Reason = Reason{Message: message}
	}
	r.Ended = now
}
