package rollouts

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
)

// These bound a record, which is uploaded whenever it changes. maxText is in characters.
const (
	maxDiffLines = 40
	maxText      = 300
)

// rollbackCodes are the reasons of the repairs that return a group to its previous launch template version.
var rollbackCodes = []condition.Code{condition.GroupStepsBack, condition.InstanceStepsBack, condition.WorkersStepBack}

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
func (r *Record) addPlan(result reconcile.Result) {
	if d := result.Decision; d != nil && !r.Maintenance {
		r.Approvers, r.Override = shorten(cmp.Or(d.Approvers, r.Approvers)), shorten(cmp.Or(d.Override, r.Override))
		// On every supported host, the URL of a pull request ends in its number.
		if number, err := strconv.Atoi(path.Base(d.PullRequest)); err == nil && !r.Published.Origin {
			r.PullRequest, r.Published.Origin = PullRequest{number, d.PullRequest}, true
		}
	}
	observed := result.Planned.State
	if observed.Topology.Len() == 0 {
		return
	}
	running := map[string]bool{}
	for _, instance := range observed.Instances {
		running[instance.ID] = !instance.Gone()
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
	for _, stage := range result.Planned.Rollout.Stages {
		for _, instance := range stage.Instances {
			if running[instance.ID] && !result.Report.Halted {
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
func (r *Record) addReport(result reconcile.Result) {
	if r.Started.IsZero() {
		return
	}
	for _, v := range result.Report.Etcd {
		// A probe that timed out says nothing of the members.
		if status := result.Report.Status; v.Reason.Code != condition.EtcdHealthUnknown || status != nil && status.IsLeaderless(v.Cluster) {
			r.lowerQuorum(Quorum{v.Margin.HealthyNow, v.Margin.Voters})
		}
	}
	// A member can leave and return between two reconciles, so the gate's own count is taken as well.
	for _, o := range result.Report.Outcomes {
		if v := o.Verdict; v != nil && v.Answer == quorum.Proceed && o.Acted {
			r.lowerQuorum(Quorum{v.Margin.HealthyAfter, v.Margin.Voters})
		}
	}
	for _, repair := range result.Report.Repairs {
		if slices.Contains(rollbackCodes, repair.Reason.Code) && repair.Err == nil && !slices.Contains(r.Rollbacks, repair.Group.Name) {
			r.Rollbacks = append(slices.Clip(r.Rollbacks), repair.Group.Name)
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
func (r *Record) update(result reconcile.Result, now time.Time) {
	before := *r
	if result.Err == nil {
		r.addPlan(result)
	}
	r.addReport(result)
	r.State = r.nextState(result)
	// Messages count seconds. Keeping the first wording saves an upload and an edit of the comment in every reconcile.
	why := result.Why()
	if why.Code != r.Reason.Code || why.About != r.Reason.About || r.State != before.State || r.Replaced != before.Replaced {
		r.Reason = Reason{why.Code, why.About, shorten(why.Cause()), shorten(why.Remedy())}
	}
	switch {
	case r.State == Succeeded:
		r.Reason, r.Instances, r.Remaining, r.Ended = Reason{}, r.Replaced, nil, now
	case r.State == Halted && result.Err == nil && result.NeedsAction():
		r.Reason, r.Ended = Reason{why.Code, why.About, shorten(why.Cause()), shorten(why.Remedy())}, now
	}
}

// nextState agrees with the commit status.
func (r *Record) nextState(result reconcile.Result) State {
	status, _ := result.Status(0)
	switch {
	case status == commitstatus.Success:
		return Succeeded
	case result.Err != nil && r.State == Halted, result.Err == nil && isHalted(result):
		return Halted
	case status != commitstatus.Pending:
		return Blocked
	case result.Hold.Code == condition.Paused:
		return Paused
	case r.Started.IsZero():
		return Waiting
	}
	return InProgress
}

// isHalted is false for a halt of earlier manifests.
func isHalted(result reconcile.Result) bool { return result.Report.Halted && !result.Report.Superseded }

// supersede ends a record whose manifests no longer count. A halt stays the result.
func (r *Record) supersede(message string, now time.Time) {
	if r.State != Halted {
		r.State, r.Reason = Superseded, Reason{Message: message}
	}
	r.Ended = now
}
