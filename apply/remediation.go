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

// remediateControlPlane returns the next action for a group. A halt or a rollback takes precedence over a repair.
func remediateControlPlane(g input.ControlPlaneGroup) action.Remediation {
	return chooseRemediation(g.Group, rollout.NextForControlPlane(g), repair.NextForControlPlane(g))
}

func remediateWorkers(g input.WorkerGroup, paused bool) action.Remediation {
	return chooseRemediation(g.Group, rollout.NextForWorkers(g), repair.NextForWorkers(g, paused))
}

// chooseRemediation chooses between the remediations of the rollout and of the repair for a group.
func chooseRemediation(g input.Group, ofRollout, ofRepair action.Remediation) action.Remediation {
	switch {
	case g.Err != nil:
		return action.Remediation{Verb: action.VerbWait, Reason: condition.Of(condition.GroupNotJudged, "group", g.Ref)}.For(g.Ref)
	case g.Deleting:
		return action.Remediation{}
	}
	return requireAcceptance(g, preferRollout(ofRollout, ofRepair))
}

// preferRollout returns the rollout's remediation, unless it has none, or only waits while the repair can act. A halt that only waits
// for its author does not keep a failed node from being repaired.
func preferRollout(ofRollout, ofRepair action.Remediation) action.Remediation {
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
// accepted the group's launch template. A refused template is reported even if there is no remediation.
func requireAcceptance(g input.Group, remediation action.Remediation) action.Remediation {
	needsTemplate := []action.Verb{action.VerbTerminate, action.VerbRollBackInstances, action.VerbClearMarks}
	isUnaffected := !remediation.IsEmpty() && !slices.Contains(needsTemplate, remediation.Verb)
	if !g.Unaccepted || isUnaffected {
		return remediation
	}

	why := condition.Of(condition.LeftToNext, "why", "Auto Scaling has not checked the launch template of "+g.Ref.Name+" yet")
	switch {
	case g.HasNewerTemplate && !g.Marks.IsHalted:
		return action.Remediation{} // the plan is about to replace this template
	case g.Refusal != "":
		why = condition.Of(condition.TemplateRefused, "group", g.Ref, "version", g.Version, "why", g.Refusal)
	case remediation.IsEmpty():
		return remediation
	}
	return action.Remediation{Verb: action.VerbWait, Reason: why}.For(g.Ref)
}

// requireImage turns a repair or a rollback into a wait if the group could not launch the replacement.
func (e *executor) requireImage(ctx context.Context, group input.Group, remediation action.Remediation) action.Remediation {
	versionToLaunch := map[action.Verb]string{
		action.VerbTerminate:         group.Version,
		action.VerbRollBackInstances: group.Version,
		action.VerbRollBackGroup:     group.Marks.Halt.LastGoodVersion,
	}
	if version := versionToLaunch[remediation.Verb]; version != "" {
		if why := node.CheckImage(ctx, e.reader, e.in.Bindings, group.Want, version); why.IsSet() {
			return remediation.BlockedBy(why)
		}
	}
	return remediation
}
