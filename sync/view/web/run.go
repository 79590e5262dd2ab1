package web

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/view/audit"
)

// A Run is one reconcile as its page shows it.
type Run struct {
	// Record is what the audit trail keeps of it; without a Result while it goes on.
	Record audit.Record `json:"record"`
	// Plan counts its changes by effect, such as "12 create, 3 roll", and Risk is its class.
	Plan string `json:"plan,omitempty"`
	Risk string `json:"risk,omitempty"`
	// Subject is the first line of its commit's message.
	Subject string `json:"subject,omitempty"`
	// Why are the reasons for where steps stand, by reference.
	Why map[string]string `json:"why,omitempty"`
}

// Done counts the steps that are.
func (r Run) Done() int {
	n := 0
	for _, s := range r.Record.Steps {
		if s.State == "done" {
			n++
		}
	}
	return n
}

// Led is what it came to in a sentence: why it ended so, or what the first step waits for that does.
func (r Run) Led() string {
	for _, s := range r.Record.Steps {
		if r.Record.Reason == "" && s.State == "waiting" {
			return s.Reason
		}
	}
	return r.Record.Reason
}

// Running reports that it goes on.
func (r Run) Running() bool { return r.Record.Result == "" }

// take writes the outcome of a step into the run.
func (r *Run) take(step audit.Step) {
	if i := slices.IndexFunc(r.Record.Steps, func(s audit.Step) bool { return s.Ref == step.Ref }); i >= 0 {
		r.Record.Steps[i] = step
	}
}

// repeats reports that nothing would be learned from the page: a refusal or failure that says what the one
// before it said, and changed as little.
func (r Run) repeats(before Run) bool {
	same := func(a, b audit.Step) bool { return a.Ref == b.Ref && a.Code == b.Code }
	done := func(s audit.Step) bool { return s.State == "done" }
	return r.Record.Result != audit.Changed && r.Record.Commit == before.Record.Commit && r.Record.Result == before.Record.Result &&
		r.Record.Code == before.Record.Code && slices.EqualFunc(r.Record.Steps, before.Record.Steps, same) && !slices.ContainsFunc(r.Record.Steps, done)
}

// planOf is what is told of a plan: counts, the class of its risk, and why steps stand where they stand.
func planOf(p render.Plan) Run {
	run := Run{Plan: p.Summary(), Why: map[string]string{}}
	if p.Risk != diff.RiskNothing {
		run.Risk = p.Risk.String()
	}
	for _, line := range p.Lines {
		run.Why[line.Change.Ref.String()] = line.Why
	}
	return run
}
