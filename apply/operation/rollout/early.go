package rollout

import (
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// RunEarly applies the part of a group's change that removes no capacity, without waiting for earlier groups. It raises the
// size, attaches load balancers, and sets (pins) an empty group to its new launch template version. ready is true if the steps
// that prepare the group's network, template and files are done. complete is true if nothing of the change is left.
func (o *Operation) RunEarly(ctx context.Context, s order.Step, ready bool, out *step.Outcome) (complete bool, err error) {
	if !o.AppliesPlan() {
		return false, nil
	}
	c := s.Change
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	if ready && o.needsTemplateNow(ctx, c) {
		if err := o.pinEarly(ctx, c, want); err != nil {
			return false, err
		}
	}
	empty, err := o.isEmpty(ctx, have)
	if err != nil {
		return false, err
	}
	partial := o.earlyPart(c, ready, empty)
	applyAll := false
	if empty && ready {
		if applyAll, err = o.canUpdateEmptyGroup(ctx, c); err != nil {
			return false, err
		}
	}
	// Nothing here is a disruption, so only an actual pause stops it, and an unreadable state store does not.
	if !applyAll && len(partial.Fields) == 0 || disruption.IsPaused(o.CheckPause(ctx, disruption.Start)) {
		return false, nil
	}
	ctx = o.withStepPermits(ctx, c)
	if empty {
		ctx = disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) { return o.permitIfEmpty(ctx, have) })
	}
	out.Acted = true
	if applyAll {
		if err = o.updateEmptyGroup(ctx, c, want); err == nil {
			return len(c.Old) == 0, nil
		}
	}
	if updateErr := o.Resources.Update(ctx, partial); updateErr != nil {
		return false, updateErr
	}
	return false, err
}

// earlyPart returns the part of a group's change that need not wait for earlier groups.
func (o *Operation) earlyPart(c diff.Change, ready, empty bool) diff.Change {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	next := disruption.AddCapacity(have, want, empty)
	if ready {
		next = disruption.AttachBalancers(next, want)
	}
	if o.ControlPlane.CheckRolloutAllowed() != nil && want.Role != topology.ControlPlane {
		next = withNonDisruptiveSettings(next, want, c)
	}
	return c.Partial(next)
}

// needsTemplateNow reports whether a group must get its new launch template before its own step. That is the case once the
// control plane has rolled, if nodes from the old template can no longer join.
func (o *Operation) needsTemplateNow(ctx context.Context, c diff.Change) bool {
	controlPlaneRolls := slices.ContainsFunc(o.Plan.Changes, func(other diff.Change) bool {
		group, _ := other.Want.(topology.AutoScalingGroup)
		return group.Role == topology.ControlPlane && other.Effect == diff.Roll
	})
	halted := o.ControlPlane.ReadMarks(c.Ref, o.Marks[c.Ref]).Halt.IsSet()
	if !c.OldTemplateCannotJoin() || controlPlaneRolls || halted {
		return false
	}
	status, err := o.ControlPlane.ObserveNow(ctx)
	return err == nil && status.CheckWorkersMayRoll(o.Now()) == nil // until the control plane is ready, its last node may still roll back
}

// pinEarly pins a group to its new launch template. Its instances are replaced later, in the group's own step.
func (o *Operation) pinEarly(ctx context.Context, c diff.Change, group topology.AutoScalingGroup) error {
	if err := o.CheckPause(ctx, disruption.Start); err != nil {
		return err
	}
	if err := o.ControlPlane.BeginGroupRolloutDespiteHalt(ctx, group); err != nil {
		return err
	}
	return o.Resources.BootFiles.Pin(o.withStepPermits(ctx, c), group)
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

// updateEmptyGroup writes all settings of an empty group, including its launch template.
func (o *Operation) updateEmptyGroup(ctx context.Context, c diff.Change, group topology.AutoScalingGroup) error {
	if c.Effect == diff.Roll {
		if err := o.ControlPlane.BeginGroupRollout(ctx, group); err != nil { // records the version to roll back to
			return err
		}
	}
	return o.UpdateGroup(ctx, group)
}

// canUpdateEmptyGroup reports whether an empty group may get its whole change without waiting for earlier steps.
func (o *Operation) canUpdateEmptyGroup(ctx context.Context, c diff.Change) (bool, error) {
	if !c.ChangesTemplateVersion() {
		return c.Effect == diff.InPlace, nil
	}
	mayRoll := o.ControlPlane.CheckRolloutAllowed() == nil
	if !mayRoll || disruption.ChangesKubernetesVersion(c) || slices.ContainsFunc(o.Plan.Changes, disruption.ChangesEtcdVersion) {
		return false, nil
	}
	live, err := o.Resources.Groups.Group(ctx, c.Ref.Name)
	if err != nil || live.Desired == 0 || live.Suspended {
		return err == nil, err
	}
	// A group that is about to replace a lost instance keeps the template that is known to work, unless its launches are
	// failing.
	launch, err := o.Resources.Groups.LastLaunch(ctx, c.Ref.Name)
	return launch.Failure != "", err
}

// isEmpty reports whether no instance of the group is running or starting. It makes no API call if the group had such an instance
// when the plan was made.
func (o *Operation) isEmpty(ctx context.Context, group topology.AutoScalingGroup) (bool, error) {
	if len(topology.ActiveInstances(group.Ref(), o.Instances)) > 0 {
		return false, nil
	}
	live, err := o.Resources.Groups.Describe(ctx, group)
	if err != nil {
		return false, err
	}
	for _, instance := range resource.ActiveInstances(live) { // a group whose health checks are suspended still lists dead instances
		state, _, err := o.Resources.Instances.DescribeState(ctx, *instance.InstanceId)
		if err != nil || !slices.Contains([]string{"shutting-down", "terminated", "stopped"}, state) {
			return false, err
		}
	}
	return true, nil
}

// permitIfEmpty authorizes one AWS call that could remove capacity, if the group still has no live instance. It is needed because
// Auto Scaling may still list dead instances, so that the group does not appear empty there.
func (o *Operation) permitIfEmpty(ctx context.Context, group topology.AutoScalingGroup) (*disruption.Permit, error) {
	observedAt := time.Now()
	empty, err := o.isEmpty(ctx, group)
	if err != nil {
		return nil, err
	}
	if !empty {
		return nil, condition.Wait(condition.Of(condition.LeftToNext, "why", "the group has launched an instance"))
	}
	return o.Config.CheckPause.Issue(ctx, disruption.Recovery, disruption.Start, observedAt)
}
