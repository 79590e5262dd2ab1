package apply

import (
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Halt is a rollout, or a removal of nodes, that has stopped because something has failed.
type Halt struct {
	// Reason has the cause and the remedy.
	Reason condition.Condition
	// Group is zero if the halt concerns the whole cluster.
	Group topology.Ref
	// IsFinal is set if there is nothing to watch for, so that the next reconcile can wait for a commit or a drift check.
	IsFinal bool
}

// Halted reports whether a rollout, or a removal of nodes, has failed and stopped.
func (r Report) Halted() bool { return len(r.Halts) > 0 }

// ListHalts returns [Report.Halts] for a report that has its repairs, steps and waits. First come the groups whose attempts have
// halted, and then the regressions that the work waits for, oldest first. It is a pure function.
func ListHalts(in input.Cluster, state *rollout.State, report Report) (halts []Halt) {
	for _, group := range in.ListHalted() {
		status := in.Statuses[group]
		mayYetRollBack := !status.LostAt.IsZero() && status.BootCanary.IsProving()
		halts = append(halts, Halt{Reason: explainHalt(in, group, report.Repairs), Group: group, IsFinal: !mayYetRollBack})
	}

	// While a pause or a window holds the plan, no step gets as far as a regression.
	waits := append(report.WaitReasons(), report.listFailures()...)
	isHalting := slices.ContainsFunc(report.Repairs, func(r Repair) bool { return r.Verb == action.VerbHalt && r.Err == nil })
	if !in.Mode.AppliesPlan() && len(halts) == 0 && !isHalting {
		waits = append(waits, state.ListRegressions()...)
	}
	// A removal that first waits for the control plane is halted all the same. Otherwise its halt would end, and be notified again.
	for _, out := range report.Outcomes {
		if out.State != Done && len(in.Plan.Change(out.Ref).Surplus()) > 0 {
			waits = append(waits, state.Removals.Halt().WithSubject(out.Ref))
		}
	}
	waits = slices.DeleteFunc(waits, func(wait condition.Condition) bool { return !wait.HaltsWithoutRollback() })
	slices.SortStableFunc(waits, func(a, b condition.Condition) int { return a.Since.Compare(b.Since) })

	for _, wait := range waits {
		// Several steps can wait for the same halt, and several workloads can cause it.
		if slices.ContainsFunc(halts, func(halt Halt) bool { return halt.Reason.Is(wait.MessageID) }) {
			continue
		}

		halt := Halt{Reason: wait, IsFinal: wait.Is(condition.RemovalHalted)}
		if i := slices.IndexFunc(report.Outcomes, func(out Outcome) bool { return out.Ref.String() == wait.About }); i >= 0 {
			halt.Group = report.Outcomes[i].Ref
		}
		halts = append(halts, halt)
	}
	return halts
}

// explainHalt returns the cause and the remedy of a group's halt. A rollback's own conditions have no remedy.
func explainHalt(in input.Cluster, group topology.Ref, repairs []Repair) condition.Condition {
	halt := in.HaltOf(group).WithSubject(group)
	i := slices.IndexFunc(repairs, func(repair Repair) bool { return repair.Group == group && repair.Verb != action.VerbRestore })
	if i < 0 || halt.Is(condition.RecordLost) {
		return halt
	}

	cause := repairs[i].Reason
	if cause.Is(condition.RollHalted, condition.WorkloadHalted) {
		return cause
	}

	return condition.Of(condition.RollHalted,
		"story", cause,
		"state", "", // the cause already says what happens to the group
		"confirm", halt.Args["confirm"],
	).WithSubject(group).WithSince(cause.Since)
}

// listFailures returns the reason of each step and repair that has failed.
func (r Report) listFailures() (failures []condition.Condition) {
	for _, out := range r.Outcomes {
		if out.State == Failed {
			failures = append(failures, out.Reason.WithSubject(out.Ref))
		}
	}
	for _, repair := range r.Repairs {
		if repair.Err != nil {
			failures = append(failures, ReasonOf(repair.Err))
		}
	}
	return failures
}
