package apply

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/repair"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
)

// adviseControlPlane returns the next action for a group. A halt or a rollback takes precedence over a repair.
func adviseControlPlane(g input.ControlPlaneGroup) action.Advice {
	return chooseAdvice(g.Group, rollout.NextForControlPlane(g), repair.NextForControlPlane(g))
}

func adviseWorkers(g input.WorkerGroup, paused bool) action.Advice {
	return chooseAdvice(g.Group, rollout.NextForWorkers(g), repair.NextForWorkers(g, paused))
}

// chooseAdvice chooses between the remediations of the rollout and of the repair for a group.
func chooseAdvice(g input.Group, ofRollout, ofRepair action.Advice) action.Advice {
	switch {
	case g.Err != nil:
		return action.Advice{Verb: action.VerbWait, Reason: condition.Of(condition.GroupNotJudged, "group", g.Ref)}.For(g.Ref)
	case g.Deleting:
		return action.Advice{}
	}
	return requireAcceptance(g, preferRollout(ofRollout, ofRepair))
}

// preferRollout returns the rollout's advice, unless it has none, or only waits while the repair can act. A halt that only waits
// for its author does not keep a failed node from being repaired.
func preferRollout(ofRollout, ofRepair action.Advice) action.Advice {
	switch {
	case ofRollout.IsEmpty():
		return ofRepair
	case ofRollout.Verb != action.VerbWait:
		return ofRollout
	case ofRepair.IsEmpty(), ofRepair.Verb == action.VerbWait:
		return ofRollout
	}

	// A repair that only changes tags must not hide what the rollout waits for.
	if ofRepair.Verb == action.VerbClearMarks || ofRepair.Verb == action.VerbRecordUnhealthy {
		ofRepair.Reason = ofRollout.Reason
	}
	return ofRepair
}

// requireAcceptance holds back a remediation that removes a group's nodes, or clears the tags that a rollback needs, until Auto Scaling has
// accepted the group's launch template. A refused template is reported even if there is no advice.
func requireAcceptance(g input.Group, advice action.Advice) action.Advice {
	needsTemplate := []action.Verb{action.VerbTerminate, action.VerbRollBackInstances, action.VerbClearMarks}
	isUnaffected := !advice.IsEmpty() && !slices.Contains(needsTemplate, advice.Verb)
	if !g.Unaccepted || isUnaffected {
		return advice
	}

	why := condition.Of(condition.LeftToNext, "why", "Auto Scaling has not checked the launch template of "+g.Ref.Name+" yet")
	switch {
	case g.HasNewerTemplate && !g.Marks.IsHalted:
		return action.Advice{} // the plan is about to replace this template
	case g.Refusal != "":
		why = condition.Of(condition.TemplateRefused, "group", g.Ref, "version", g.Version, "why", g.Refusal)
	case advice.IsEmpty():
		return advice
	}
	return action.Advice{Verb: action.VerbWait, Reason: why}.For(g.Ref)
}

// requireImage turns a repair or a rollback into a wait if the group could not launch the replacement.
func (e *executor) requireImage(ctx context.Context, group input.Group, advice action.Advice) action.Advice {
	versionToLaunch := map[action.Verb]string{
		action.VerbTerminate:         group.Version,
		action.VerbRollBackInstances: group.Version,
		action.VerbRollBackGroup:     group.Marks.Halt.LastGoodVersion,
	}
	if version := versionToLaunch[advice.Verb]; version != "" {
		if why := node.CheckImage(ctx, e.reader, e.in.Bindings, group.Want, version); why.IsSet() {
			return advice.WaitFor(why)
		}
	}
	return advice
}
