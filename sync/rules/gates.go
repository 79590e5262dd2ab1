package rules

import (
	"time"

	"github.com/quorate/quorate/internal/condition"
)

// A gate checks one rule that can block a change.
type gate struct {
	// overridable is true if a user can skip this gate with a confirmation.
	overridable bool
	check       func(evaluation) Verdict
}

// gates run in this order. Those that need action from a user come first, so that an author does not wait for a window only to
// learn that the change is refused.
var gates = []gate{
	{check: evaluation.checkDestroyLimit},
	{check: evaluation.checkEnvironmentOrder, overridable: true},
	{check: evaluation.checkPeerHealth, overridable: true},
	{check: evaluation.checkFreezes, overridable: true},
	{check: evaluation.checkWindows, overridable: true},
	{check: evaluation.checkPeersObserved, overridable: true},
	{check: evaluation.checkConcurrency},
}

// An evaluation is a [Request] together with the rules that apply to it. All gates share it.
type evaluation struct {
	Request
	rules Rules
	env   Environment
}

func (r Rules) newEvaluation(request Request) evaluation {
	return evaluation{Request: request, rules: r, env: r.EnvironmentFor(request.Path)}
}

var proceed = Verdict{Answer: Proceed}

// checkDestroyLimit refuses a change that removes a larger share of the cluster's resources than the environment allows.
func (e evaluation) checkDestroyLimit() Verdict {
	maxPercent := e.env.Destroy
	if maxPercent == 0 || e.DeletesCluster {
		return proceed
	}
	if e.DestroyCount*100 <= maxPercent*e.Resources {
		return proceed
	}

	return Verdict{
		Answer: Refuse,
		Reason: condition.Of(condition.DestroysTooMuch,
			"destroys", e.DestroyCount,
			"resources", e.Resources,
			"environment", e.env.Name,
			"most", maxPercent,
		),
	}
}

// reasonSuffix returns ": reason", or an empty string if there is no reason.
func reasonSuffix(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

// checkFreezes blocks a change during a period in which the environment allows none.
func (e evaluation) checkFreezes() Verdict {
	freeze, isFrozen := e.env.FreezeAt(e.Now)
	if !isFrozen {
		return proceed
	}

	return Verdict{
		Answer: Wait,
		Until:  freeze.To,
		Reason: condition.Of(condition.EnvironmentFrozen,
			"environment", e.env.Name,
			"until", FormatTime(freeze.To),
			"why", reasonSuffix(freeze.Reason),
		),
	}
}

// checkWindows blocks a change outside the environment's weekly time windows, unless the change has begun and the environment
// lets such changes finish.
func (e evaluation) checkWindows() Verdict {
	if e.Begun && e.env.Overrun == Finish {
		return proceed
	}
	if isAnyOpen(e.env.Windows, e.Now) {
		return proceed
	}

	next := nextOpening(e.env.Windows, e.Now)
	how := condition.Long{Whole: "outside the windows of " + e.env.Name, Short: "no window is open"}
	if e.Begun {
		how.Whole = "the window of " + e.env.Name + " closed while the change was in progress"
	}
	return Verdict{
		Answer: Wait,
		Until:  next,
		Reason: condition.Of(condition.OutsideWindows, "how", how, "next", FormatTime(next)),
	}
}

// FormatTime formats t for a status message. It includes the time zone, because readers may be in another one.
func FormatTime(t time.Time) string {
	if t.IsZero() {
		return "an unknown time"
	}
	return t.Format("Mon 2 Jan 15:04 MST")
}
