package web

import (
	"slices"

	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/historytext"
)

// A Reconcile is an audit record in the shape that the API gives it. The other fields repeat parts of the record.
type Reconcile struct {
	// Record has no Result while the reconcile is running.
	Record audit.Record `json:"record"`
	Plan   string       `json:"plan,omitempty"`
	Risk   string       `json:"risk,omitempty"`
	// Subject is that of the record's commit. It is empty unless that commit has changed the cluster.
	Subject string `json:"subject,omitempty"`
	// OrderReasons is by resource.
	OrderReasons map[string]string `json:"why,omitempty"`
	// Warning is that of the record's entry.
	Warning string `json:"warning,omitempty"`
}

func newReconcile(record audit.Record) Reconcile {
	r := Reconcile{Record: record, Plan: record.PlanSummary, Risk: record.Risk, OrderReasons: map[string]string{}}
	if at := changelog.Index(record.Commits, record.Commit); at >= 0 {
		r.Subject = record.Commits[at].Subject
	}
	for _, step := range record.Steps {
		r.OrderReasons[step.Ref] = step.OrderReason
	}
	return r
}

// listReconciles returns the reconciles of the entries, newest first.
func listReconciles(entries []audit.Entry) []Reconcile {
	results := []audit.Result{audit.Changed, audit.Refused, audit.Failed, audit.Interrupted}

	all := []Reconcile{}
	for _, entry := range entries {
		for _, record := range slices.Backward(listRecords(entry)) {
			// One that has only written Quorate's tags would take the place of the steps on its commit's page.
			onlyTags := record.Result == audit.Changed && len(record.Steps) == 0 && len(record.Requests) > 0
			if slices.Contains(results, record.Result) && !onlyTags {
				shown := newReconcile(record)
				shown.Warning = entry.Warning
				all = append(all, shown)
			}
		}
	}

	slices.SortStableFunc(all, func(a, b Reconcile) int { return b.Record.Began.Compare(a.Record.Began) })
	return all
}

func listRecords(entry audit.Entry) []audit.Record {
	return slices.Concat(entry.Reconciles, []audit.Record{entry.Record})
}

// Done returns the number of finished steps.
func (r Reconcile) Done() int {
	n := 0
	for _, s := range r.Record.Steps {
		if s.State == "done" {
			n++
		}
	}
	return n
}

// OutcomeText returns one sentence on the outcome: the record's reason or, if it has none, what the first waiting step waits for.
func (r Reconcile) OutcomeText() string {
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
func (r Reconcile) Running() bool { return r.Record.Result == "" }

// Details returns the commits and the drift of the record.
func (r Reconcile) Details() []historytext.Detail {
	return historytext.ListDetails(audit.Entry{Record: r.Record})
}

// liveSteps has the outcomes so far of the running reconcile with an ID, by resource. The journal gets them when that ends.
type liveSteps struct {
	id       string
	outcomes map[string]audit.Step
}

// UpdateStep updates the outcome of one step in the cluster's running reconcile, if there is one.
func (b *Board) UpdateStep(cluster string, step audit.Step) {
	b.mu.Lock()
	defer b.mu.Unlock()

	record, isRunning := b.journal.Running(cluster)
	if !isRunning {
		return
	}

	if b.steps[cluster].id != record.ID {
		b.steps[cluster] = liveSteps{id: record.ID, outcomes: map[string]audit.Step{}}
	}
	b.steps[cluster].outcomes[step.Ref] = step
	b.notifyChangeLocked()
}

// runningLocked returns the cluster's running reconcile, or nil. b.mu must be locked.
func (b *Board) runningLocked(cluster string) *Reconcile {
	record, isRunning := b.journal.Running(cluster)
	if !isRunning || b.steps[cluster].id != record.ID {
		delete(b.steps, cluster)
	}
	if !isRunning {
		return nil
	}

	record.Steps = slices.Clone(record.Steps)
	for i, planned := range record.Steps {
		if outcome, found := b.steps[cluster].outcomes[planned.Ref]; found {
			outcome.OrderReason = planned.OrderReason
			record.Steps[i] = outcome
		}
	}
	return new(newReconcile(record))
}
