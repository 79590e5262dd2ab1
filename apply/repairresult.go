package apply

import (
	"errors"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Repair is a problem of a group, and what this run did about it.
type Repair struct {
	action.Remediation
	// Version is the launch template version that the group had, if the repair is a remediation of that group.
	Version string
	// Acted reports that something was changed.
	Acted bool
	// Err is set if the repair has failed for a reason that waiting does not resolve.
	Err error
}

// withError returns the repair with err added to its reason. Only an error that is neither a wait nor a transient AWS error is
// also stored in Err.
func (done Repair) withError(err error) Repair {
	if err == nil {
		return done
	}

	wait, waits := errors.AsType[*condition.WaitError](err)
	if !waits && !awscall.IsTransient(err) {
		done.Err = err
	}

	switch {
	case waits && !done.Reason.IsSet():
		done.Reason = wait.Reason
	case waits && wait.Reason.Is(condition.DrainOverdue, condition.RemovalHalted, condition.DrainNeedsKubernetes): // an operator must act
		done.Reason = wait.Reason.WithSubject(done.Group).Prefix(done.Reason.String() + "; ")
	case waits:
		done.Reason = done.Reason.Suffix("; " + wait.Reason.String())
	case !done.Reason.IsSet():
		done.Reason = ReasonOf(err)
	default:
		done.Reason = done.Reason.Suffix("; " + awscall.Explain(err))
	}
	return done
}

// newWait returns a repair that only reports a condition.
func newWait(reason condition.Condition) Repair {
	return Repair{Remediation: action.Remediation{Verb: action.VerbWait, Reason: reason}}
}

// failedRelease returns the repair that reports a failure to return a node to service.
func failedRelease(err error) Repair {
	return newWait(condition.Of(condition.NodeNotGivenBack)).withError(err)
}

// A repairResult is what halts, rollbacks and repairs have done, and what that means for the plan.
type repairResult struct {
	repairs []Repair
	// blocked is why no group may roll in this reconcile.
	blocked condition.Condition
	// broken are the control-plane groups whose node is due to be terminated. isTerminating is set once the gate allows one.
	broken        []topology.Ref
	isTerminating bool
}

func (r *repairResult) add(g input.Group, done Repair) {
	if done.Verb == action.VerbHalt || g.Marks.IsHalted {
		r.blocked = condition.First(r.blocked, done.Reason)
	}

	if done.Err != nil || !isSilent(done.Remediation) {
		r.repairs = append(r.repairs, done)
	}
}

// isSilent reports whether the remediation is nothing to tell an operator about.
func isSilent(remediation action.Remediation) bool {
	return remediation.IsEmpty() || (remediation.Verb == action.VerbClearMarks && !remediation.Reason.IsSet())
}
