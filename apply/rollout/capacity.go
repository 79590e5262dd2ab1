package rollout

import (
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// AddCapacity returns the part of a group's change that never waits for its turn: a larger size, and more load balancers. step is
// as for [DecideTurn].
func AddCapacity(in Input, step order.Step) action.Decision {
	c := step.Change
	want, _ := c.Want.(topology.AutoScalingGroup)
	next, exists := c.Have.(topology.AutoScalingGroup)
	isEmpty := IsEmpty(in.Cluster, c.Ref)

	switch {
	case !exists || !step.MayGoAhead:
	case in.Plan.ReplacesMembersOf(c.Ref):
	// It was scaled to zero on purpose. A new instance would attach the old volumes.
	case isEmpty && in.Restarts && in.MaySwitchEarly(c.Ref, input.Idle):
		// Its first instance is to have the new template.
	case in.Mode.AppliesPlan():
		next = disruption.AddCapacity(next, want, isEmpty)
		if len(step.Prerequisites) == 0 {
			next = disruption.AttachBalancers(next, want)
		}
		if in.Blocked.IsSet() && want.Role != topology.ControlPlane {
			next = withNonDisruptiveSettings(next, want, c)
		}
		return updateSettings(c.Partial(next))
	case in.MayAddCapacity && !in.Restarts:
		return updateSettings(c.AddedCapacity())
	}
	return action.Decision{}
}

// withNonDisruptiveSettings returns next with the desired settings that replace no instance. They are applied early because
// the group's turn may never come while a failed rollout blocks all others.
func withNonDisruptiveSettings(next, want topology.AutoScalingGroup, c diff.Change) topology.AutoScalingGroup {
	next.Min = want.Min
	next.Metrics = want.Metrics
	next.ProtectFromScaleIn = want.ProtectFromScaleIn

	if !c.Has(diff.SurplusField) {
		next.Max = want.Max
		next.SuspendedProcesses = want.SuspendedProcesses
	}
	return next
}
