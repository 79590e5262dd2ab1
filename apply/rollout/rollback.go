package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/printable"
)

// rollBackControlPlane first gives a halted group the last launch template version that worked, and then terminates the failed
// instance. An instance that became ready late is kept: it votes, and terminating it would gain nothing.
func rollBackControlPlane(group input.ControlPlaneGroup) action.Remediation {
	where := nameControlPlane(group)
	if remediation := restoreTemplate(group.Group, where); !remediation.IsEmpty() {
		return remediation
	}

	good := group.Marks.Halt.LastGoodVersion
	canRollBack := good != ""
	instance := group.OnlyInstance()
	runsFailedVersion := len(group.Instances) == 1 && instance.Version != good
	failsChecks := len(group.Problems) > 0 && health.HasTwoFailedChecks(group.HealthChecks)
	hasFailed := group.FailedValidation() || failsChecks

	switch {
	case canRollBack && group.Limits.NoRollback.IsSet():
		return action.Remediation{Verb: action.VerbWait, Reason: group.Limits.NoRollback}
	case canRollBack && runsFailedVersion && hasFailed:
		reason := describeRollback(group.Group, where).Suffix(": instance " + instance.ID + " is terminated and replaced")
		return action.Remediation{Verb: action.VerbTerminate, Instance: instance.ID, Reason: reason}
	case group.HasExternalFault():
		return action.Remediation{}
	}
	return reportHalt(group)
}

// reportHalt describes the state of a halted group for which there is no action to take now.
func reportHalt(group input.ControlPlaneGroup) action.Remediation {
	instance := group.OnlyInstance()
	good := group.Marks.Halt.LastGoodVersion
	isHealthy := len(group.Problems) == 0
	isStarting := instance.ID == "" || group.IsBooting()
	wait := func(state string) action.Remediation {
		return reportWhileHalted(group.Group, nameControlPlane(group), state)
	}

	switch {
	case good == "":
		return wait(withOtherVersions(group, "it stays on that version, because "+explainNoRollback(group.Marks.Halt)))
	case isHealthy && instance.Version == good:
		return wait(withOtherVersions(group, "the group runs version "+good+" again"))
	case isHealthy:
		return wait(withOtherVersions(group, "it recovered later, and stays on that version"))
	case isStarting:
		remediation := wait(fmt.Sprintf("it rolls back to version %s: %s", good, group.Problems[0]))
		remediation.Reason.Who = condition.AWS
		return remediation
	case instance.Version == good:
		return wait(fmt.Sprintf("its node of version %s is not healthy either: %s", good, group.Problems[0]))
	}
	return wait(fmt.Sprintf("it stays on that version until a second health check fails: %s", group.Problems[0]))
}

// withOtherVersions appends to state which versions the other control-plane nodes run.
func withOtherVersions(group input.ControlPlaneGroup, state string) string {
	return strings.Join(append([]string{state}, group.OtherVersions...), ", ")
}

// rollBackWorkers rolls a group whose rollout has failed (halted) back to the last launch template version that worked: first the
// group, then its instances. It stops replacing instances if those of the old version are unhealthy too.
func rollBackWorkers(group input.WorkerGroup) action.Remediation {
	where := group.Ref.String()
	good := group.Marks.Halt.LastGoodVersion
	wait := func(state string) action.Remediation { return reportWhileHalted(group.Group, where, state) }

	if group.Marks.Halt.KeepsNodes {
		return containWorkloadFailure(group.Group)
	}
	if good == "" {
		return wait("some of its instances stay on that version, because " + explainNoRollback(group.Marks.Halt))
	}
	if remediation := restoreTemplate(group.Group, where); !remediation.IsEmpty() {
		return remediation
	}
	if group.Limits.NoRollback.IsSet() {
		return action.Remediation{Verb: action.VerbWait, Reason: group.Limits.NoRollback}
	}

	// A drain that has begun is finished in any case.
	toReplace := listWorkersToRollBack(group)
	isDraining := slices.ContainsFunc(group.Instances, func(worker health.Worker) bool { return worker.Draining && slices.Contains(toReplace, worker.ID) })
	oldVersionFailsToo := group.Health.Instance != ""
	if oldVersionFailsToo && !isDraining {
		return wait("new instances of version " + good + " are not healthy either, so no more are replaced: " + group.Health.Overdue)
	}

	if len(toReplace) > 0 {
		return action.Remediation{Verb: action.VerbRollBackInstances, Workers: toReplace, Reason: describeRollback(group.Group, where)}
	}
	return wait("the group runs version " + good + " again")
}

// containWorkloadFailure rolls back only what a group launches, and keeps its nodes.
//
// Say 4 of 10 nodes are new when one Deployment turns out to crash on them. Replacing the 4 would evict all other pods on them a
// second time, although those work. But if the group kept the new template, each node that an autoscaler adds would be another on
// which it crashes.
func containWorkloadFailure(group input.Group) action.Remediation {
	halt := group.Marks.Halt
	if group.Health.HasRecovered {
		why := group.Health.Workload + " no longer holds up the rollout of " + group.Ref.Name
		return action.Remediation{Verb: action.VerbResume, Reason: condition.Of(condition.LeftToNext, "why", why)}
	}

	remediation := restoreTemplate(group, group.Ref.String())
	state := group.Ref.Name + " launches version " + halt.LastGoodVersion + " again, and keeps its nodes"
	switch {
	case halt.LastGoodVersion == "":
		state = group.Ref.Name + " stays on its new version, because " + explainNoRollback(halt)
	case remediation.Verb != action.VerbRollBackGroup && !remediation.IsEmpty():
		return remediation
	}

	const forgotten = "a workload has failed on the new nodes"
	why := cmp.Or(group.Health.HaltCause, condition.Long{Whole: forgotten, Short: forgotten})
	reason := condition.Of(condition.WorkloadHalted, "why", why, "state", condition.Long{Whole: "; " + state}, "confirm", group.RetryID)
	return action.Remediation{Verb: cmp.Or(remediation.Verb, action.VerbWait), Reason: reason.WithSince(halt.At)}
}

// listWorkersToRollBack returns the IDs of the instances that the rollback has yet to remove.
func listWorkersToRollBack(group input.WorkerGroup) (ids []string) {
	for _, worker := range group.Instances {
		isKept := slices.Contains(group.KeptInRollback, worker.ID) && !worker.Detached
		if !worker.Leaving && !isKept && (!worker.New || worker.Detached) {
			ids = append(ids, worker.ID)
		}
	}

	// The surge of an earlier rollout stays until that continues.
	if len(ids) == 0 && len(group.KeptInRollback) == 0 {
		return group.LeftFromSurge
	}
	return ids
}

// restoreTemplate returns the remediation for a halted group until it launches the content that it rolls back to.
func restoreTemplate(group input.Group, where string) action.Remediation {
	good := group.Marks.Halt.LastGoodVersion

	switch {
	case good == "":
		return action.Remediation{}
	case group.Version == good && group.Refusal != "":
		reason := condition.Of(condition.TemplateRefused, "group", group.Ref, "version", good, "why", group.Refusal)
		return action.Remediation{Verb: action.VerbAbandonRollback, Reason: reason}
	case group.Version == good:
		return action.Remediation{}
	case group.Version != group.Marks.Halt.Version:
		// That may be an operator's fix, made with kops.
		return reportWhileHalted(group, where, "it is not rolled back, because it has since been changed to version "+group.Version)
	case group.Marks.Halt.Count >= maxRollbacks:
		return reportWhileHalted(group, where, "it is not rolled back again, because the failed template keeps returning")
	}
	return action.Remediation{Verb: action.VerbRollBackGroup, Reason: describeRollback(group, where)}
}

// maxRollbacks limits the versions that one halt writes. Each kops update cluster writes the failed template again.
const maxRollbacks = 3

// explainNoRollback says why a halted group does not roll back.
func explainNoRollback(halt groupstatus.Halt) string {
	if halt.Refused == "" || halt.Refused == halt.Version {
		return "there is none to roll back to"
	}
	return "the earlier version " + halt.Refused + " can no longer be launched"
}

// nameControlPlane returns a control-plane group as the subject of a sentence. Its zone alone would read as an outage of AWS.
func nameControlPlane(group input.ControlPlaneGroup) string {
	return "the control plane in " + group.Zone
}

// describeRollback says why a halted group rolls back, and to which version.
func describeRollback(group input.Group, where string) condition.Condition {
	halt := group.Marks.Halt
	return condition.Of(condition.GroupStepsBack,
		"story", describeHalt(group, where),
		"group", group.Ref,
		"version", halt.LastGoodVersion,
	).WithSince(halt.At)
}

// reportWhileHalted returns a wait for a halted rollout, which only an author can resume.
func reportWhileHalted(group input.Group, where, state string) action.Remediation {
	details := condition.Long{Whole: "; " + state + "; no other instance is replaced"}
	reason := condition.Of(condition.RollHalted, "story", describeHalt(group, where), "state", details, "confirm", group.RetryID)
	if group.Marks.Halt.Irreversible {
		reason = reason.WithoutRevert().Prefix("no rollback, fix forward: ") // first, because a commit status is truncated
	}
	return action.Remediation{Verb: action.VerbWait, Reason: reason.WithSince(group.Marks.Halt.At)}
}

// describeHalt says why the rollout halted. If the cause is an unhealthy node, pod or check in Kubernetes, the short form has only
// that cause, to fit into a commit status.
func describeHalt(group input.Group, where string) condition.Long {
	halt := group.Marks.Halt

	var summary string
	switch {
	case halt.Refused == halt.Version && halt.Refused != "":
		summary = fmt.Sprintf("halted: AWS refuses template version %s for %s", halt.Version, where)
	case halt.Instance == "": // a time limit would send the reader to the logs of a node that does not exist
		summary = fmt.Sprintf("halted: %s got no working instance from template version %s", where, halt.Version)
	default:
		summary = fmt.Sprintf("halted: %s did not recover within %s with template version %s",
			where, printable.Duration(group.ReadyLimit()), halt.Version)
	}

	if cause := group.Health.HaltCause; cause.Whole != "" {
		return condition.Long{Whole: summary + ": " + cause.Whole, Short: "halted: " + cause.Short}
	}
	return condition.Long{Whole: summary, Short: summary}
}
