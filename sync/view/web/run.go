package web

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/sync/audit"
)

// A Run is one reconcile as its page shows it.
type Run struct {
	// Record is the reconcile's audit record. Its Result is empty while the reconcile is running.
	Record audit.Record `json:"record"`
	// Plan counts the planned changes by effect, such as "12 create, 3 roll". Risk says how disruptive the plan is, such as
	// "rolling" or "destructive".
	Plan string `json:"plan,omitempty"`
	Risk string `json:"risk,omitempty"`
	// Subject is the first line of the commit's message.
	Subject string `json:"subject,omitempty"`
	// OrderReasons explains each step's position in the plan's order, by resource reference.
	OrderReasons map[string]string `json:"why,omitempty"`
}

// Done returns the number of finished steps.
func (r Run) Done() int {
	n := 0
	for _, s := range r.Record.Steps {
		if s.State == "done" {
			n++
		}
	}
	return n
}

// OutcomeText returns one sentence on the outcome: the record's reason or, if it has none, what the first waiting step waits for.
func (r Run) OutcomeText() string {
	if r.Record.Reason != "" {
		return r.Record.Reason
	}
	for _, s := range r.Record.Steps {
		if s.State == "waiting" {
			return s.Reason
		}
	}
	return ""
}

// Running reports whether the reconcile is still in progress.
func (r Run) Running() bool { return r.Record.Result == "" }

// updateStep replaces the run's step for the same resource.
func (r *Run) updateStep(step audit.Step) {
	if i := slices.IndexFunc(r.Record.Steps, func(s audit.Step) bool { return s.Ref == step.Ref }); i >= 0 {
		r.Record.Steps[i] = step
	}
}

// isRepeatOf reports whether r changed nothing, and has the same commit, result, reason codes and steps as the previous run.
func (r Run) isRepeatOf(previous Run) bool {
	if r.Record.Result == audit.Changed || r.Done() > 0 {
		return false
	}

	sameCommit := r.Record.Commit == previous.Record.Commit
	sameOutcome := r.Record.Result == previous.Record.Result && r.Record.Code == previous.Record.Code
	sameSteps := slices.EqualFunc(r.Record.Steps, previous.Record.Steps, func(a, b audit.Step) bool {
		return a.Ref == b.Ref && a.Code == b.Code
	})
	return sameCommit && sameOutcome && sameSteps
}

// newRunFromPlan returns a run with the plan's summary, its risk class, and the reason for each step's position.
func newRunFromPlan(plan render.Plan) Run {
	run := Run{Plan: plan.Summary(), OrderReasons: map[string]string{}}
	if plan.Risk != diff.RiskNothing {
		run.Risk = plan.Risk.String()
	}
	for _, line := range plan.Lines {
		run.OrderReasons[line.Change.Ref.String()] = line.OrderReason
	}
	return run
}
