package rollout

import (
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// AddCapacity returns the part of a group's change that never waits for its turn: a larger size, and more load balancers. step is
// as for [DecideTurn].
func AddCapacity(in Input, step order.Step) action.Decision {
	change := step.Change
	have, exists := change.Have.(topology.AutoScalingGroup)
	if !exists || !step.MayRunEarly || !in.Mode.AppliesPlan() {
		return action.Decision{}
	}

	// The group was scaled to zero on purpose. A new instance would attach the old volumes.
	if in.Plan.ReplacesMembersOf(change.Ref) {
		return action.Decision{}
	}

	// The first instance after a restart is to have the new template.
	isEmpty := IsEmpty(in.Cluster, change.Ref)
	if isEmpty && in.Restarts && in.MaySwitchEarly(change.Ref, input.Idle) {
		return action.Decision{}
	}

	want, _ := change.Want.(topology.AutoScalingGroup)
	next := disruption.AddCapacity(have, want, isEmpty)
	if !mayChangeTypesEarly(in, change) {
		next.Mixed = have.Mixed
	}
	if len(step.Prerequisites) == 0 {
		next = disruption.AttachBalancers(next, want)
	}
	if in.Blocked.IsSet() && want.Role != topology.ControlPlane {
		next = withNonDisruptiveSettings(next, want, change)
	}
	return updateSettings(change.Partial(next))
}

// mayChangeTypesEarly reports whether an empty group may get its mixed instances policy ahead of its turn. A policy that comes with
// a new template waits until the rollback point is saved, unless the old one launches nothing anyway.
func mayChangeTypesEarly(in Input, change diff.Change) bool {
	if in.HaltOf(change.Ref).IsSet() {
		return false // that would undo the rollback
	}
	return !change.ChangesTemplateVersion() || in.Groups[change.Ref].Launch.Failure != ""
}

// withNonDisruptiveSettings returns next with the desired settings that replace no instance. They are applied early because
// the group's turn may never come while a failed rollout blocks all others.
func withNonDisruptiveSettings(next, want topology.AutoScalingGroup, change diff.Change) topology.AutoScalingGroup {
	next.Min = want.Min
	next.Metrics = want.Metrics
	next.ProtectFromScaleIn = want.ProtectFromScaleIn

	if !change.Has(diff.SurplusField) {
		next.Max = want.Max
		next.SuspendedProcesses = want.SuspendedProcesses
	}
	return next
}
