// Package repair decides how to repair the broken instances of an Auto Scaling group.
//
// Start with [NextForControlPlane] and [NextForWorkers]. Both apply a list of rules in order, and the first that matches decides.
// The operation's record is in the group's tags, as [groupstatus.Marks].
//
// AWS repairs most faults itself, so a group first gets a grace period. Then comes the smallest repair that can help: detach a
// volume from a dead instance, or terminate an instance so that its group replaces it. Each is tried once, or a few times. After
// that an operator must act. One failing health check is never enough to terminate an instance.
package repair

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// NextForControlPlane returns the next repair action for a control-plane group. A termination still needs [ApplyGate].
func NextForControlPlane(group input.ControlPlaneGroup) action.Remediation {
	return applyRules(nodeRepairRules, node{ControlPlaneGroup: group}).For(group.Ref)
}

// NextForWorkers returns the next repair action for a group without etcd members. No worker is terminated during a pause.
func NextForWorkers(group input.WorkerGroup, paused bool) action.Remediation {
	remediation := applyRules(workerRepairRules, workers{WorkerGroup: group}).For(group.Ref)
	if remediation.Verb == action.VerbTerminate && paused {
		remediation.Verb = action.VerbWait
		remediation.Reason = remediation.Reason.Suffix("; it is not replaced while the cluster is paused").WithActor(condition.Author)
	}
	return remediation
}

// ApplyGate turns the termination of a control-plane instance into a wait if the quorum gate is closed. It also does if another
// instance is being terminated, which the observation does not show yet. It also keeps an operator from being told to terminate such a
// node.
func ApplyGate(status health.ControlPlane, remediation action.Remediation, isTerminatingAnother bool) action.Remediation {
	if remediation.Verb != action.VerbTerminate {
		remediation.Reason = quorum.WithSafeRemedy(status, remediation.Group, remediation.Reason)
		return remediation
	}

	remediation.Broken = true
	if verdict := quorum.CheckRemoval(status, remediation.Group); verdict.Answer != quorum.Proceed {
		return remediation.BlockedBy(verdict.Reason.WithSubject(remediation.Group).WithSince(remediation.Reason.Since))
	}
	if isTerminatingAnother {
		remediation.Verb = action.VerbWait
		remediation.Reason = remediation.Reason.Suffix(", when the control-plane node that was just terminated has recovered")
	}
	return remediation
}

// RecordTermination returns what to write before a broken instance is terminated. The mark keeps its replacement from being
// terminated in turn.
func RecordTermination(group input.Group, instance string) action.Decision {
	if group.Marks.Halt.Instance == instance || group.Marks.Terminated.Instance == instance {
		return action.Decision{}
	}

	mark := groupstatus.Termination{Digest: group.Digest, At: group.Now, Instance: instance, Count: group.Marks.Terminated.Count + 1}
	return action.Do(action.Mark{Group: group.Ref.Name, Key: topology.TagTerminated, Value: mark})
}

// A repairRule returns a remediation for a group, or the zero Remediation if it does not apply.
type repairRule[G any] func(G) action.Remediation

// applyRules returns the remediation of the first rule that applies to the facts about a group.
func applyRules[G any](rules []repairRule[G], facts G) action.Remediation {
	for _, rule := range rules {
		remediation := rule(facts)
		if remediation.Verb == noAction {
			return action.Remediation{}
		}
		if remediation.Verb != "" {
			return remediation
		}
	}
	return action.Remediation{}
}

// noAction is returned by a rule to skip all later rules without a remediation. Callers never see it.
const noAction action.Verb = "nothing"

// noActionIf returns noAction if skip is set. Otherwise it returns the zero Remediation, so that later rules apply.
func noActionIf(skip bool) action.Remediation {
	if skip {
		return action.Remediation{Verb: noAction}
	}
	return action.Remediation{}
}

// reportLaunchFailure reports why the group cannot launch an instance. canHalt says that this may halt its rollout.
func reportLaunchFailure(group input.Group, canHalt bool) action.Remediation {
	explanation, who := health.ExplainLaunchFailure(group.Launch.Failure, group.Spec)
	reason := condition.Of(condition.GroupCannotLaunch,
		"group", group.Ref,
		"since", group.Now.Sub(group.Launch.Since),
		"why", explanation,
	).WithActor(who).WithSince(group.Launch.Since)
	if canHalt && group.IsTemplateUnproven() {
		reason.Until = group.LaunchDeadline()
	}
	return action.Remediation{Verb: action.VerbWait, Reason: reason}
}

// clearRepairMarks lets a group whose nodes work forget its earlier repairs. A rollout does that when it ends.
func clearRepairMarks(group input.Group) action.Remediation {
	if group.Marks.IsRolling || group.RolloutPending || len(ListObsoleteMarks(group)) == 0 {
		return action.Remediation{Verb: noAction}
	}
	return action.Remediation{Verb: action.VerbClearMarks}
}

// ListObsoleteMarks returns the keys of the tags that [action.VerbClearMarks] removes. A halt keeps those of its rollout.
func ListObsoleteMarks(group input.Group) []string {
	return slices.DeleteFunc(slices.Clone(group.Marks.TagKeys), func(key string) bool {
		return group.Marks.IsHalted && (key == topology.TagHalted || key == topology.TagRolledFrom)
	})
}
