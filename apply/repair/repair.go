// Package repair decides how to repair the broken instances of an Auto Scaling group.
//
// Start with [NextForControlPlane] and [NextForWorkers]. Both apply a list of rules in order, and the first that matches decides.
// The operation's record is in the group's tags, as [topology.Marks].
//
// AWS repairs most faults itself, so a group first gets a grace period. Then comes the smallest remedy that can help: detach a
// volume from a dead instance, or terminate an instance so that its group replaces it. Each is tried once, or a few times. After
// that an operator must act. One failing health check is never enough to terminate an instance.
package repair

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// NextForControlPlane returns the next repair action for a control-plane group. A termination still needs [ApplyGate].
func NextForControlPlane(g input.ControlPlaneGroup) action.Advice {
	g.ReadyWithin = g.ReadyLimit()
	return applyRules(node{g}, g.Group, nodeRepairRules)
}

// NextForWorkers returns the next repair action for a group without etcd members. No worker is terminated during a pause.
func NextForWorkers(g input.WorkerGroup, paused bool) action.Advice {
	g.ReadyWithin = g.ReadyLimit()
	advice := applyRules(workers{g}, g.Group, workerRepairRules)
	if advice.Verb == action.VerbTerminate && paused {
		advice.Verb = action.VerbWait
		advice.Reason = advice.Reason.Suffix("; it is not replaced while the cluster is paused").WithActor(condition.Author)
	}
	return advice
}

// ApplyGate turns the termination of a control-plane instance into a wait if the quorum gate is closed. It also does if another
// instance is being terminated, which the observation does not show yet.
func ApplyGate(status health.ControlPlane, advice action.Advice, isTerminatingAnother bool) action.Advice {
	if advice.Verb != action.VerbTerminate {
		return advice
	}

	advice.Broken = true
	if verdict := quorum.CheckRemoval(status, advice.Group); verdict.Answer != quorum.Proceed {
		return advice.WaitFor(verdict.Reason.WithSubject(advice.Group).WithSince(advice.Reason.Since))
	}
	if isTerminatingAnother {
		advice.Verb = action.VerbWait
		advice.Reason = advice.Reason.Suffix(", when the control-plane node that was just terminated has recovered")
	}
	return advice
}

// RecordTermination returns what to write before a broken instance is terminated. The mark keeps its replacement from being
// terminated in turn.
func RecordTermination(g input.Group, instance string) action.Decision {
	if g.Marks.Halt.Instance == instance || g.Marks.Terminated.Instance == instance {
		return action.Decision{}
	}

	mark := topology.Mark{Digest: g.Digest, At: g.Now, Instance: instance, Count: g.Marks.Terminated.Count + 1}
	return action.Do(action.Mark{Group: g.Ref.Name, Key: topology.TagTerminated, Value: mark})
}

// A repairRule returns advice for a group, or the zero Advice if it does not apply.
type repairRule[G any] func(G) action.Advice

// applyRules returns the advice of the first rule that applies. A group that is being deleted gets none.
func applyRules[G any](group G, g input.Group, rules []repairRule[G]) action.Advice {
	if g.Deleting {
		return action.Advice{}
	}

	for _, apply := range rules {
		switch a := apply(group); a.Verb {
		case "":
		case noAction:
			return action.Advice{}
		default:
			return a.For(g.Ref)
		}
	}
	return action.Advice{}
}

// noAction is returned by a rule to skip all later rules without giving advice. Callers never see it.
const noAction action.Verb = "nothing"

// noActionIf returns noAction if skip is set. Otherwise it returns the zero Advice, so that later rules apply.
func noActionIf(skip bool) action.Advice {
	if skip {
		return action.Advice{Verb: noAction}
	}
	return action.Advice{}
}

// reportLaunchFailure reports why the group cannot launch an instance. canHalt says that this may halt its rollout.
func reportLaunchFailure(g input.Group, canHalt bool) action.Advice {
	explanation, who := health.ExplainLaunchFailure(g.Launch.Failure, g.Spec)
	reason := condition.Of(condition.GroupCannotLaunch, "group", g.Ref, "since", g.Now.Sub(g.Launch.Since), "why", explanation).WithActor(who)
	reason.Since = g.Launch.Since
	if canHalt && g.IsTemplateUnproven() {
		reason.Until = g.LaunchDeadline()
	}
	return action.Advice{Verb: action.VerbWait, Reason: reason}
}

// clearRepairMarks lets a halted group whose nodes work forget its earlier repairs.
func clearRepairMarks(g input.Group) action.Advice {
	if len(ListObsoleteMarks(g)) == 0 {
		return action.Advice{Verb: noAction}
	}
	return action.Advice{Verb: action.VerbClearMarks}
}

// ListObsoleteMarks returns the keys of the tags that [action.VerbClearMarks] removes. A halt keeps those of its rollout.
func ListObsoleteMarks(g input.Group) []string {
	return slices.DeleteFunc(slices.Clone(g.Marks.TagKeys), func(key string) bool {
		return g.Marks.Halt.IsSet() && (key == topology.TagHalted || key == topology.TagRolledFrom)
	})
}
