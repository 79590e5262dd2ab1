// Package rollout applies the steps of an ordinary plan.
//
// It creates, updates and deletes resources, and rolls groups. Changes that only add capacity do not wait for earlier steps
// (early.go). A call that can remove capacity needs a permit, the authorization that a safety check issues; permit.go chooses the
// check for each step.
package rollout

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Operation applies the plan. It is the last operation, and handles every step that no other operation does.
type Operation struct {
	*scope.Scope

	// etcdChange checks once for all steps whether etcd may get new members or a new version.
	etcdChange    sync.Once
	etcdChangeErr error
}

// Handles reports true for every change.
func (o *Operation) Handles(diff.Change) bool { return true }

// Run runs the steps, and reports what the cluster still waits for.
func (o *Operation) Run(ctx context.Context, report *step.Report) (exclusive bool) {
	if !o.Proposed.Plan.Empty() {
		report.Paused = o.Paused
	}
	report.Outcomes = o.RunSteps(ctx, o.Steps)
	done := report.State() == step.Done
	paused := o.Paused.Code != "" && o.HasControlPlane()
	if ctx.Err() == nil && (done || paused) {
		waits := o.pendingInstances(ctx)
		// A paused plan that has not started does not wait for instances. Waiting would keep the cluster locked against an
		// operator.
		if done || o.rolloutStarted(ctx) {
			report.NotReady = waits
		}
	}
	if ctx.Err() == nil {
		o.finishValidation(ctx, report)
	}
	return true
}

// RunStep applies one change.
func (o *Operation) RunStep(ctx context.Context, s order.Step, out *step.Outcome) error {
	c := s.Change
	if err := o.checkStepMayBegin(ctx, c); err != nil {
		return err
	}
	if c.Effect == diff.Roll {
		return o.rollGroup(o.withStepPermits(ctx, c), s, out)
	}
	o.ControlPlane.MarkChanged() // before the change is made, because other steps run concurrently
	takeover := resource.Takeover{Step: s, Plan: o.Plan, Want: o.Want}
	if err := o.Resources.Takeovers.Await(ctx, takeover); err != nil {
		return err
	}
	if err := o.awaitRemainingCapacity(ctx, c); err != nil {
		return err
	}
	ctx = o.withStepPermits(ctx, c)
	out.Acted = true
	switch c.Effect {
	case diff.Create:
		return o.Resources.Create(ctx, c.Want)
	case diff.InPlace:
		if err := o.Resources.BootFiles.CorrectDrift(ctx, c); err != nil {
			return err
		}
		return o.Resources.Update(ctx, c)
	case diff.Delete:
		if err := o.deleteResource(ctx, c); err != nil {
			return err
		}
		return o.Resources.Takeovers.Finish(ctx, takeover)
	case diff.Replace:
		if err := o.deleteResource(ctx, c); err != nil {
			return err
		}
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "the old one is removed"))
	case diff.Retire:
		return errors.New("an etcd volume is deleted only with its cluster")
	case diff.None, diff.Roll, diff.Forbid:
	}
	return fmt.Errorf("a change with effect %s is no step", c.Effect)
}

// checkStepMayBegin returns an error for a step that must wait because it disrupts nodes or etcd without being a rollout.
// Changing Karpenter's files replaces nodes, so those steps wait for the same conditions as workers.
func (o *Operation) checkStepMayBegin(ctx context.Context, c diff.Change) error {
	switch {
	case c.ReplacesKarpenterNodes():
		if err := o.checkWorkersMayBeRemoved(ctx); err != nil {
			return err
		}
		if err := condition.WaitIdle(o.Health.MayReplace(c.Ref, "", false)); err != nil {
			return err
		}
		return o.CheckPause(ctx, disruption.Start)
	case c.Effect == diff.InPlace && disruption.NeedsGate(c):
		return o.ControlPlane.BeginChange(ctx, c.Ref, describeChange(c))
	}
	return o.checkEtcdChange(ctx, c)
}

// deleteResource deletes a resource, and drains a worker group first. It checks the pause even for a deletion that removes no
// capacity.
func (o *Operation) deleteResource(ctx context.Context, c diff.Change) error {
	group, isGroup := c.Have.(topology.AutoScalingGroup)
	if isGroup && group.Role != topology.ControlPlane {
		return o.Nodes.DeleteGroup(ctx, group, o.checkWorkersMayBeRemoved)
	}
	if err := o.CheckPause(ctx, disruption.Start); err != nil {
		return err
	}
	if isGroup {
		return o.Nodes.WithoutDrain().DeleteGroup(ctx, group.Name)
	}
	if err := o.Nodes.DeregisterAllInstances(ctx, c.Ref); err != nil {
		return err
	}
	return o.Resources.Delete(ctx, c.Have)
}
