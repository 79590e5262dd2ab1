package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// rollBackControlPlane first gives a halted group the last launch template version that worked, and then terminates the failed
// instance. An instance that became ready late is kept: it votes, and terminating it would gain nothing.
func rollBackControlPlane(n input.ControlPlaneGroup) action.Advice {
	good := n.Marks.Halt.LastGoodVersion
	instance := n.OnlyInstance()
	hasFailed := n.FailedValidation() || (len(n.Problems) > 0 && health.HasTwoFailedChecks(n.HealthChecks))

	if advice := restoreTemplate(n.Group, n.Zone); !advice.IsEmpty() {
		return advice
	}

	switch {
	case good != "" && n.Limits.NoRollback.IsSet():
		return action.Advice{Verb: action.VerbWait, Reason: n.Limits.NoRollback}
	case good != "" && len(n.Instances) == 1 && instance.Version != good && hasFailed:
		reason := rollBackGroup(n.Group, n.Zone).Reason.Suffix(": instance " + instance.ID + " is terminated and replaced")
		return action.Advice{Verb: action.VerbTerminate, Instance: instance.ID, Reason: reason}
	case n.HasExternalFault():
		return action.Advice{}
	}
	return reportHalt(n)
}

// reportHalt describes the state of a halted group for which there is no action to take now.
func reportHalt(n input.ControlPlaneGroup) action.Advice {
	instance := n.OnlyInstance()
	good := n.Marks.Halt.LastGoodVersion
	isStarting := instance.ID == "" || n.IsBooting()
	switch {
	case good == "":
		return waitWhileHalted(n.Group, n.Zone, withOtherVersions(n, "it stays on that version, because "+explainNoWayBack(n.Marks.Halt)))
	case len(n.Problems) > 0 && instance.Version == good && !isStarting:
		return waitWhileHalted(n.Group, n.Zone, fmt.Sprintf("its node of version %s is not healthy either: %s", good, n.Problems[0]))
	case len(n.Problems) > 0 && isStarting:
		a := waitWhileHalted(n.Group, n.Zone, fmt.Sprintf("it rolls back to version %s: %s", good, n.Problems[0]))
		a.Reason.Who = condition.AWS
		return a
	case len(n.Problems) > 0:
		return waitWhileHalted(n.Group, n.Zone, fmt.Sprintf("it stays on that version until a second health check fails: %s", n.Problems[0]))
	}
	state := "it recovered later, and stays on that version"
	if instance.Version == good {
		state = "the group runs version " + good + " again"
	}
	return waitWhileHalted(n.Group, n.Zone, withOtherVersions(n, state))
}

// withOtherVersions appends to state which versions the other control-plane nodes run.
func withOtherVersions(n input.ControlPlaneGroup, state string) string {
	return strings.Join(append([]string{state}, n.OtherVersions...), ", ")
}

// rollBackWorkers rolls a group whose rollout has failed (halted) back to the last launch template version that worked: first the
// group, then its instances. It stops replacing instances if those of the old version are unhealthy too.
func rollBackWorkers(w input.WorkerGroup) action.Advice {
	h := w.Marks.Halt
	if h.LastGoodVersion == "" {
		return waitWhileHalted(w.Group, w.Ref.String(), "some of its instances stay on that version, because "+explainNoWayBack(h))
	}
	if advice := restoreTemplate(w.Group, w.Ref.String()); !advice.IsEmpty() {
		return advice
	}
	if w.Limits.NoRollback.IsSet() {
		return action.Advice{Verb: action.VerbWait, Reason: w.Limits.NoRollback}
	}

	needsRollback := func(m health.Worker) bool {
		if m.Leaving || slices.Contains(w.KeptInRollback, m.ID) {
			return false
		}
		return !m.New || m.Detached
	}
	if w.Health.Instance != "" && !slices.ContainsFunc(w.Instances, func(m health.Worker) bool { return needsRollback(m) && m.Draining }) {
		return waitWhileHalted(w.Group, w.Ref.String(), "new instances of version "+h.LastGoodVersion+" are not healthy either, so no more are replaced: "+w.Health.Overdue)
	}
	if slices.ContainsFunc(w.Instances, needsRollback) {
		reason := condition.Of(condition.GroupStepsBack, "story", describeHalt(w.Group, w.Ref.String()), "group", w.Ref, "version", h.LastGoodVersion)
		return action.Advice{Verb: action.VerbRollBackInstances, Reason: reason.WithSince(h.At)}
	}
	return waitWhileHalted(w.Group, w.Ref.String(), "the group runs version "+h.LastGoodVersion+" again")
}

// restoreTemplate returns the advice for a halted group until it launches the content that it rolls back to.
func restoreTemplate(g input.Group, where string) action.Advice {
	good := g.Marks.Halt.LastGoodVersion

	switch {
	case good == "":
		return action.Advice{}
	case g.Version == good && g.Refusal != "":
		reason := condition.Of(condition.TemplateRefused, "group", g.Ref, "version", good, "why", g.Refusal)
		return action.Advice{Verb: action.VerbAbandonRollback, Reason: reason}
	case g.Version == good:
		return action.Advice{}
	case !g.LaunchesFailedTemplate():
		// That may be an operator's fix, made with kops.
		return waitWhileHalted(g, where, "it is not rolled back, because it has got version "+g.Version+" since")
	case g.Marks.Halt.Count >= maxRollbacks:
		return waitWhileHalted(g, where, "it is not rolled back again, because the failed template keeps returning")
	}
	return rollBackGroup(g, where)
}

// maxRollbacks limits the versions that one halt writes. Each kops update cluster writes the failed template again.
const maxRollbacks = 3

func explainNoWayBack(halt topology.Mark) string {
	if halt.Refused == "" || halt.Refused == halt.Version {
		return "there is none to roll back to"
	}
	return "the earlier version " + halt.Refused + " can no longer be launched"
}

// rollBackGroup returns the advice to write a copy of the last launch template version that worked.
func rollBackGroup(g input.Group, where string) action.Advice {
	reason := condition.Of(condition.GroupStepsBack, "story", describeHalt(g, where), "group", g.Ref, "version", g.Marks.Halt.LastGoodVersion)
	return action.Advice{Verb: action.VerbRollBackGroup, Reason: reason.WithSince(g.Marks.Halt.At)}
}

// waitWhileHalted returns the advice to wait for a halted rollout, which only an author can resume.
func waitWhileHalted(g input.Group, where, state string) action.Advice {
	details := condition.Long{Whole: "; " + state + "; no other instance is replaced"}
	reason := condition.Of(condition.RollHalted, "story", describeHalt(g, where), "state", details, "confirm", g.RetryID)
	if g.Marks.Halt.Irreversible {
		reason = reason.Prefix("no rollback, fix forward: ") // first, because a commit status is truncated
	}
	return action.Advice{Verb: action.VerbWait, Reason: reason.WithSince(g.Marks.Halt.At)}
}

// describeHalt says why the rollout halted. It returns a string, or a [condition.Long] if the cause is an unhealthy node, pod or
// check in Kubernetes. The short form has only that cause, to fit into a commit status.
func describeHalt(g input.Group, where string) any {
	h := g.Marks.Halt
	summary := fmt.Sprintf("halted: %s did not recover within %s with template version %s%s", where, printable.Duration(g.ReadyLimit()), h.Version, formatImageID(h.Image))
	if h.Refused == h.Version && h.Refused != "" {
		summary = fmt.Sprintf("halted: AWS refuses template version %s for %s", h.Version, where)
	}

	if cause := g.Health.HaltCause; cause.Whole != "" {
		return condition.Long{Whole: summary + ": " + cause.Whole, Short: "halted: " + cause.Short}
	}
	return summary
}
