package input

import (
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// Admit returns what an action on a group must wait for, or the zero condition.
func (in Cluster) Admit(action admission.Action, group topology.Ref) condition.Condition {
	change := in.Plan.Change(group)
	change.Ref = group // the plan may have no change for it
	return in.ListBlockers(change).Admit(action)
}

// ListBlockers returns all that stands in the way of a change.
func (in Cluster) ListBlockers(change diff.Change) admission.Blockers {
	blockers := in.listHalts(change)
	blockers[admission.Limit] = in.Limits.Stopped[change.Ref]
	blockers[admission.Skew] = checkSkew(in, change)

	if in.Paused.Is(condition.Paused) {
		blockers[admission.Pause] = in.Paused
	} else {
		blockers[admission.Window] = in.Paused
	}

	if !in.RestoreStep.IsZero() && len(topology.ActiveInstances(change.Ref, in.Instances)) > 0 {
		blockers[admission.Restore] = condition.Of(condition.BehindStep, "step", in.RestoreStep)
	}
	return blockers
}

func (in Cluster) listHalts(change diff.Change) (halts admission.Blockers) {
	for _, group := range in.ListHalted() {
		halt := in.HaltOf(group)
		halts[admission.ClusterHalt] = condition.First(halts[admission.ClusterHalt], halt)

		halted, _ := in.Have().Get(group)
		areAlike := diff.HostsEtcdMember(halted) && diff.HostsEtcdMember(change.Want)
		switch {
		case group != change.Ref && !areAlike:
			continue
		case halt.Is(condition.RecordLost):
			halts[admission.LostRecord] = halt
		default:
			halts[admission.GroupHalt] = halt
		}
	}
	return halts
}

// ClassifyRoll returns the first action that the rollout of a group needs now. For workers whose template is written, that is to finish
// the drains in progress.
func (in Cluster) ClassifyRoll(group topology.AutoScalingGroup, from groupstatus.RollbackPoint) admission.Action {
	ref := group.Ref()
	isControlPlane := group.Role == topology.ControlPlane
	if in.Plan.Change(ref).ChangesTemplateVersion() && (isControlPlane || !from.IsSet()) {
		return admission.WriteTemplate
	}

	// Replacing the new instance would be a later commit's rollout.
	old, _ := in.OutdatedInstance(ref)
	hasBegun := from.IsSet() && !old.Launched.After(from.At)
	isInService := in.Health != nil && in.Health.Node(ref).Ready()
	if isControlPlane && (!hasBegun || isInService) {
		return admission.TakeOut
	}
	return admission.Finish
}

// isAboutToRoll reports whether the plan replaces the group's instances, and nothing blocks that.
func (in Cluster) isAboutToRoll(group topology.AutoScalingGroup, marks groupstatus.Marks) bool {
	ref := group.Ref()
	if in.IsSkipped(ref) || in.Admit(in.ClassifyRoll(group, marks.RolledFrom), ref).IsSet() {
		return false
	}

	// Whatever keeps a stalled rollout from beginning must not keep a repair waiting too.
	hasYetToBegin := len(in.StepOf(ref).Prerequisites) > 0 || in.Plan.Change(ref).ChangesTemplateVersion()
	if in.Limits.Stalled && hasYetToBegin {
		return false
	}

	return in.Plan.Change(ref).Effect == diff.Roll || in.Plan.ReplacesMembersOf(ref)
}
