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
func rollBackControlPlane(group input.ControlPlaneGroup) action.Advice {
	good := group.Marks.Halt.LastGoodVersion
	instance := group.OnlyInstance()
	hasFailed := group.FailedValidation() || (len(group.Problems) > 0 && health.HasTwoFailedChecks(group.HealthChecks))

	if advice := restoreTemplate(group.Group, group.Zone); !advice.IsEmpty() {
		return advice
	}

	switch {
	case good != "" && group.Limits.NoRollback.IsSet():
		return action.Advice{Verb: action.VerbWait, Reason: group.Limits.NoRollback}
	case good != "" && len(group.Instances) == 1 && instance.Version != good && hasFailed:
		reason := rollBackGroup(group.Group, group.Zone).Reason.Suffix(": instance " + instance.ID + " is terminated and replaced")
		return action.Advice{Verb: action.VerbTerminate, Instance: instance.ID, Reason: reason}
	case group.HasExternalFault():
		return action.Advice{}
	}
	return reportHalt(group)
}

// reportHalt describes the state of a halted group for which there is no action to take now.
func reportHalt(group input.ControlPlaneGroup) action.Advice {
	instance := group.OnlyInstance()
	good := group.Marks.Halt.LastGoodVersion
	isStarting := instance.ID == "" || group.IsBooting()

	switch {
	case good == "":
		return waitWhileHalted(group.Group, group.Zone,
			withOtherVersions(group, "it stays on that version, because "+explainNoWayBack(group.Marks.Halt)))
	case len(group.Problems) > 0 && instance.Version == good && !isStarting:
		return waitWhileHalted(group.Group, group.Zone, fmt.Sprintf("its node of version %s is not healthy either: %s", good, group.Problems[0]))
	case len(group.Problems) > 0 && isStarting:
		advice := waitWhileHalted(group.Group, group.Zone, fmt.Sprintf("it rolls back to version %s: %s", good, group.Problems[0]))
		advice.Reason.Who = condition.AWS
		return advice
	case len(group.Problems) > 0:
		return waitWhileHalted(group.Group, group.Zone,
			fmt.Sprintf("it stays on that version until a second health check fails: %s", group.Problems[0]))
	}

	state := "it recovered later, and stays on that version"
	if instance.Version == good {
		state = "the group runs version " + good + " again"
	}
	return waitWhileHalted(group.Group, group.Zone, withOtherVersions(group, state))
}

// withOtherVersions appends to state which versions the other control-plane nodes run.
func withOtherVersions(group input.ControlPlaneGroup, state string) string {
	return strings.Join(append([]string{state}, group.OtherVersions...), ", ")
}

// rollBackWorkers rolls a group whose rollout has failed (halted) back to the last launch template version that worked: first the
// group, then its instances. It stops replacing instances if those of the old version are unhealthy too.
func rollBackWorkers(group input.WorkerGroup) action.Advice {
	halt := group.Marks.Halt
	if halt.LastGoodVersion == "" {
		return waitWhileHalted(group.Group, group.Ref.String(), "some of its instances stay on that version, because "+explainNoWayBack(halt))
	}
	if advice := restoreTemplate(group.Group, group.Ref.String()); !advice.IsEmpty() {
		return advice
	}
	if group.Limits.NoRollback.IsSet() {
		return action.Advice{Verb: action.VerbWait, Reason: group.Limits.NoRollback}
	}

	needsRollback := func(m health.Worker) bool {
		if m.Leaving || slices.Contains(group.KeptInRollback, m.ID) {
			return false
		}
		return !m.New || m.Detached
	}
	if group.Health.Instance != "" &&
		!slices.ContainsFunc(group.Instances, func(m health.Worker) bool { return needsRollback(m) && m.Draining }) {
		return waitWhileHalted(group.Group, group.Ref.String(),
			"new instances of version "+halt.LastGoodVersion+" are not healthy either, so no more are replaced: "+group.Health.Overdue)
	}

	if slices.ContainsFunc(group.Instances, needsRollback) {
		reason := condition.Of(condition.GroupStepsBack,
			"story", describeHalt(group.Group, group.Ref.String()),
			"group", group.Ref,
			"version", halt.LastGoodVersion,
		)
		return action.Advice{Verb: action.VerbRollBackInstances, Reason: reason.WithSince(halt.At)}
	}
	return waitWhileHalted(group.Group, group.Ref.String(), "the group runs version "+halt.LastGoodVersion+" again")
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
	halt := g.Marks.Halt
	summary := fmt.Sprintf("halted: %s did not recover within %s with template version %s%s",
		where, printable.Duration(g.ReadyLimit()), halt.Version, formatImageID(halt.Image))
	if halt.Refused == halt.Version && halt.Refused != "" {
		summary = fmt.Sprintf("halted: AWS refuses template version %s for %s", halt.Version, where)
	}

	if cause := g.Health.HaltCause; cause.Whole != "" {
		return condition.Long{Whole: summary + ": " + cause.Whole, Short: "halted: " + cause.Short}
	}
	return summary
}
