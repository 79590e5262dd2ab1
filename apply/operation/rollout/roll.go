package rollout

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// rollGroup advances the rollout of one group. It sets the group to its desired launch template version, takes the next actions
// on its instances, and leaves the rest to later reconciles.
func (o *Operation) rollGroup(ctx context.Context, s order.Step, out *step.Outcome) error {
	group, ok := s.Change.Want.(topology.AutoScalingGroup)
	if !ok {
		return fmt.Errorf("%s cannot roll", s.Change.Ref)
	}
	status, err := o.ControlPlane.Status(ctx)
	if err != nil {
		return err
	}
	if err := o.ControlPlane.FinishReplacements(ctx, status); err != nil {
		return err
	}
	if group.Role == topology.ControlPlane {
		return o.rollControlPlane(ctx, s.Change, group, status, out)
	}
	if err := o.ControlPlane.ReturnToServiceExcept(ctx, status, topology.Ref{}); err != nil {
		return err
	}
	if err := status.CheckWorkersMayRoll(o.Now()); err != nil {
		return err
	}
	if paused := o.CheckPause(ctx, disruption.Start); paused != nil && o.ControlPlane.CheckRolloutAllowed() == nil {
		return o.continueDrains(ctx, group, out, paused)
	}
	if unhealthy := o.checkMayPin(s.Change); unhealthy != nil && o.ControlPlane.CheckRolloutAllowed() == nil {
		return o.continueDrains(ctx, group, out, unhealthy)
	}
	if err := o.ControlPlane.BeginGroupRollout(ctx, group); err != nil {
		return err
	}
	if o.Paused.Code != "" { // the group's settings wait, but drains in progress continue
		return o.continueDrains(ctx, group, out, o.ControlPlane.PauseError())
	}
	out.Acted = true
	if err := o.UpdateGroup(ctx, group); err != nil {
		return err
	}
	return o.rollWorkers(ctx, group, out)
}

// rollControlPlane advances the replacement of the node of a control-plane group.
func (o *Operation) rollControlPlane(ctx context.Context, c diff.Change, group topology.AutoScalingGroup, status controlplane.Status, out *step.Outcome) error {
	if err := o.Resources.AwaitVolumeGrowth(ctx, c, o.Have); err != nil {
		return err
	}
	result, err := o.ControlPlane.Replace(ctx, status, group)
	out.Verdict = result.Verdict
	out.Acted = result.Acted
	if condition.IsWait(err) && !result.Acted {
		if gated := o.checkVersionChange(); gated != nil {
			return gated
		}
	}
	return err
}

// checkMayPin returns a [*condition.WaitError] until at least one instance of the group may be replaced. The group keeps its
// old template until then, so that an earlier failure is not blamed on the new template and does not roll it back.
func (o *Operation) checkMayPin(c diff.Change) (wait error) {
	if !c.ChangesTemplateVersion() || repair.ParseMarks(o.Marks[c.Ref]).RolledFrom.IsSet() || len(c.Surplus()) > 0 {
		return nil
	}
	for _, m := range c.Old {
		if wait = condition.WaitIdle(o.Health.MayReplace(c.Ref, m.ID, false)); wait == nil {
			break
		}
	}
	return wait
}

// checkWorkersMayBeRemoved returns an error while a failed rollout blocks all others, or while the control plane has not
// recovered. The order of the steps does not ensure this: the plan has no step for the last control-plane node once its old
// instance is gone, but its replacement may still fail and roll back.
func (o *Operation) checkWorkersMayBeRemoved(ctx context.Context) error {
	if err := o.ControlPlane.CheckRolloutAllowed(); err != nil {
		return err
	}
	status, err := o.ControlPlane.ObserveNow(ctx)
	if err != nil {
		return err
	}
	return status.CheckWorkersMayRoll(o.Now())
}

// continueDrains advances the drains in progress of a group that may start no other. Once they have ended, it returns wait.
func (o *Operation) continueDrains(ctx context.Context, group topology.AutoScalingGroup, out *step.Outcome, wait error) error {
	if err := o.rollWorkers(ctx, group, out); err != nil {
		return err
	}
	return wait
}

func (o *Operation) rollWorkers(ctx context.Context, group topology.AutoScalingGroup, out *step.Outcome) error {
	acted, err := o.Nodes.Roll(ctx, group)
	out.Acted = out.Acted || acted
	return err
}
