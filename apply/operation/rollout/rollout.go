// Package rollout answers: how are the steps of an ordinary plan carried out?
//
// It creates, updates and deletes resources, and rolls groups. What adds capacity does not wait for its step's turn
// (early.go). A call that can remove capacity needs a permit; permit.go says who issues it for each step.
package rollout

import (
	"cmp"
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

// Operation carries out the plan. It is the last in the list, and handles every step that no other does.
type Operation struct {
	*scope.Scope

	// etcdChange checks once for all steps whether etcd may get new members or a new version.
	etcdChange    sync.Once
	etcdChangeErr error
}

// Handles takes every step.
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
		// A paused plan that has begun nothing waits for no instance: it would keep the lease from an operator.
		if waits := o.pendingInstances(ctx); done || o.rolloutStarted(ctx) {
			report.Settling = waits
		}
	}
	if ctx.Err() == nil {
		o.finishValidation(ctx, report)
	}
	return true
}

// RunStep carries out one change.
func (o *Operation) RunStep(ctx context.Context, s order.Step, out *step.Outcome) error {
	c := s.Change
	if err := o.mayBegin(ctx, c); err != nil {
		return err
	}
	if c.Effect == diff.Roll {
		return o.roll(o.withStepPermits(ctx, c), s, out)
	}
	o.ControlPlane.Changed() // at once: steps run side by side
	takeover := resource.Takeover{Step: s, Plan: o.Plan, Want: o.Want}
	if err := o.Resources.Takeovers.Await(ctx, takeover); err != nil {
		return err
	}
	if err := o.awaitSuccessors(ctx, c); err != nil {
		return err
	}
	ctx = o.withStepPermits(ctx, c)
	out.Acted = true
	switch c.Effect {
	case diff.Create:
		return o.Resources.Create(ctx, c.Want)
	case diff.InPlace:
		if err := o.Resources.BootFiles.Correct(ctx, c); err != nil {
			return err
		}
		return o.Resources.Update(ctx, c)
	case diff.Delete:
		if err := o.delete(ctx, c); err != nil {
			return err
		}
		return o.Resources.Takeovers.Finish(ctx, takeover)
	case diff.Replace:
		return cmp.Or(o.delete(ctx, c), condition.Wait(condition.Of(condition.LeftToNext, "why", "the old one is removed")))
	case diff.Retire:
		return errors.New("an etcd volume is deleted only with its cluster")
	case diff.None, diff.Roll, diff.Forbid:
	}
	return fmt.Errorf("a change with effect %s is no step", c.Effect)
}

// mayBegin holds back the steps that disrupt nodes without being a rollout. Karpenter's files replace nodes, so they wait as workers do.
func (o *Operation) mayBegin(ctx context.Context, c diff.Change) error {
	switch {
	case c.MovesKarpenter():
		if err := o.workersMayGo(ctx); err != nil {
			return err
		}
		return cmp.Or(condition.WaitIdle(o.Health.MayReplace(c.Ref, "", false)), o.CheckPause(ctx, disruption.Start))
	case c.Effect == diff.InPlace && disruption.NeedsGate(c):
		return o.ControlPlane.BeginChange(ctx, c.Ref, describeChange(c))
	}
	return o.checkEtcdChange(ctx, c)
}

// delete checks the pause also for a deletion that needs no permit.
func (o *Operation) delete(ctx context.Context, c diff.Change) error {
	group, isGroup := c.Have.(topology.AutoScalingGroup)
	if isGroup && group.Role != topology.ControlPlane {
		return o.Nodes.DeleteGroup(ctx, group, o.workersMayGo)
	}
	if err := o.CheckPause(ctx, disruption.Start); err != nil {
		return err
	}
	if isGroup {
		return o.Nodes.WithoutDrain().DeleteGroup(ctx, group.Name)
	}
	if err := o.Nodes.EmptyLoadBalancer(ctx, c.Ref); err != nil {
		return err
	}
	return o.Resources.Delete(ctx, c.Have)
}
