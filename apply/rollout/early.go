package rollout

import (
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Early is the state of a group whose step still waits for earlier groups.
type Early struct {
	// Prepared is set if the steps for the group's network, launch template and files are done.
	Prepared bool
	// Empty is set if no instance of the group is running or starting. Launch and [Input.Live] are then needed.
	Empty  bool
	Launch actual.Launch
	// Restarts is set if Quorate has scaled the cluster down, for a stop or a restore.
	Restarts bool
}

// NextEarly returns the part of a group's change that removes no capacity: a larger size, and more load balancers. An empty group
// can get its whole change. partial is then for the case that this fails.
func NextEarly(in Input, c diff.Change, early Early) (whole, partial action.Decision) {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	next := disruption.AddCapacity(have, want, early.Empty)
	if early.Prepared {
		next = disruption.AttachBalancers(next, want)
	}
	if in.Blocked.Code != "" && want.Role != topology.ControlPlane {
		next = withNonDisruptiveSettings(next, want, c)
	}
	awaitsTemplate := early.Empty && early.Restarts && in.ChooseTemplate(c.Ref, input.Idle) == input.WantedTemplate
	if part := c.Partial(next); len(part.Fields) > 0 && !awaitsTemplate {
		partial = action.Do(action.Update{Change: part})
	}
	if !early.Empty || !early.Prepared || !canUpdateEmptyGroup(in, c, early.Launch) {
		return whole, partial
	}
	if c.Effect == diff.Roll {
		whole = beginRoll(in, want)
	}
	return whole.Then(updateGroup(in, want)), partial
}

// withNonDisruptiveSettings returns next with the desired settings that replace no instance. They are applied early because
// the group's step may never run while a failed rollout blocks all others.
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

func canUpdateEmptyGroup(in Input, c diff.Change, launch actual.Launch) bool {
	state := input.Serving
	switch {
	case !c.ChangesTemplateVersion():
		return c.Effect == diff.InPlace
	case in.Live.Desired == 0, in.Live.Suspended:
		state = input.Idle
	case launch.Failure != "":
		state = input.Failing
	}
	return in.ChooseTemplate(c.Ref, state) == input.WantedTemplate
}

// NeedsEarlyPin reports whether a group must get its new launch template before its own step. That is the case once the control
// plane has rolled, if nodes from the old template can no longer join.
func NeedsEarlyPin(in input.Cluster, c diff.Change) bool {
	controlPlaneRolls := slices.ContainsFunc(in.Plan.Changes, func(other diff.Change) bool {
		group, _ := other.Want.(topology.AutoScalingGroup)
		return group.Role == topology.ControlPlane && other.Effect == diff.Roll
	})
	return c.OldTemplateCannotJoin() && !controlPlaneRolls && in.ChooseTemplate(c.Ref, input.Failing) == input.WantedTemplate
}

// PinEarly pins such a group, even while another group has halted. Its instances are replaced later, in its own step.
func PinEarly(in Input, c diff.Change) action.Decision {
	if !in.Current.Ready() {
		return action.Decision{} // its last node may still roll back
	}
	group, _ := c.Want.(topology.AutoScalingGroup)
	return action.Do(action.CheckPause{}).Then(beginRoll(in, group)).Then(action.Do(action.Pin{Group: group}))
}
