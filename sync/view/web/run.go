package web

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile"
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
		if s.State == string(apply.Done) {
			n++
		}
	}
	return n
}

// Led is what it came to in a sentence: why it ended so, or what the first step waits for that does.
func (r Run) Led() string {
	for _, s := range r.Record.Steps {
		if r.Record.Reason == "" && s.State == string(apply.Waiting) {
			return s.Reason
		}
	}
	return r.Record.Reason
}

// Running reports that it goes on.
func (r Run) Running() bool { return r.Record.Result == "" }

// sentence names the commit: the page stays when a later one breaks the manifest, or takes it away.
func sentence(commit string, r reconcile.Result, why condition.Condition) string {
	switch {
	case r.Err == nil && r.Planned.Gone():
		return r.Planned.Ended()
	case r.Converged() && len(r.Planned.DeregisteredImages()) > 0:
	case r.Converged() && why.Code == condition.Paused:
		return "In sync with commit " + short(commit) + ", and " + why.String() + "."
	case r.Converged() && len(r.Planned.Notices()) > 0:
		return "In sync with commit " + short(commit) + "; " + condition.Join(r.Planned.Notices()).String() + "."
	case r.Converged():
		return "In sync with commit " + short(commit) + " and healthy."
	}
	return cmp.Or(why.String(), "Changes were applied. The next reconcile verifies them.")
}

// take writes the outcome of a step into the run.
func (r *Run) take(o apply.Outcome) {
	step := audit.StepOf(o, false)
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
func planOf(p reconcile.Planned) Run {
	run := Run{Plan: p.Render().Summary(), Risk: p.Plan.Risk().String(), Why: map[string]string{}}
	if p.Plan.Risk() == diff.RiskNothing {
		run.Risk = ""
	}
	for _, s := range p.Steps {
		run.Why[s.Change.Ref.String()] = s.Why
	}
	return run
}
