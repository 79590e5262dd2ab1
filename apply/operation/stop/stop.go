// Package stop scales a cluster to zero, and applies plans while it is stopped.
//
// The cluster need not be healthy for that. Starting it needs no code of its own: empty groups are scaled up without a quorum
// check.
package stop

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Operation runs while a cluster stops, is stopped, or starts.
type Operation struct {
	*scope.Scope
	// admit checks that the cluster may stop, snapshot snapshots etcd, and workers drains the workers. All steps share them, so
	// that each check runs once and all steps get the same result.
	admit, snapshot func() error
	workers         *node.Stop
}

// Handles reports whether the change scales a group to zero while this operation is running.
func (o *Operation) Handles(c diff.Change) bool { return o.workers != nil && c.Stops() }

// Run applies the plan if the cluster is stopping or stopped. It then returns true, so that no other operation runs. Otherwise it
// does nothing.
func (o *Operation) Run(ctx context.Context, report *step.Report) (exclusive bool) {
	if !o.IsStopped() && !o.Plan.Stops() {
		return false
	}
	report.Repairs = o.PrepareGroups(ctx)
	isAtZero := func(g topology.AutoScalingGroup) bool { return g.Max == 0 }
	switch {
	case !slices.ContainsFunc(topology.ControlPlaneGroups(o.Have), isAtZero):
		o.repairControlPlane(ctx, report)
	case o.AppliesPlan() && !slices.ContainsFunc(topology.ControlPlaneGroups(o.Want), isAtZero):
		o.ObserveHealth(ctx) // a starting cluster is validated like a new one
	}
	if !o.Proposed.Plan.Empty() {
		report.Paused = o.Paused
	}
	sharedCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*step.Timeout)
	defer cancel()
	o.admit = sync.OnceValue(func() error { return o.checkAllowed(sharedCtx) })
	o.snapshot = sync.OnceValue(func() error { return o.snapshotEtcd(sharedCtx) })
	o.workers = o.Nodes.NewStop(sharedCtx)
	report.Outcomes = o.RunSteps(ctx, o.Steps)
	return true
}

// repairControlPlane keeps the control plane working while the workers are drained.
func (o *Operation) repairControlPlane(ctx context.Context, report *step.Report) {
	o.ControlPlane.Plan = diff.Plan{} // repair only, and roll no instance
	if repairs, err := o.ControlPlane.Repair(ctx); err == nil {
		report.Repairs = append(report.Repairs, repairs...)
		report.Status = o.ControlPlane.InitialStatus()
		report.Etcd = report.Status.Quorum()
	}
}

// checkAllowed returns nil if the cluster may stop now. It checks again that the manifests scale the whole control plane to zero
// and allow downtime, because no quorum check follows.
func (o *Operation) checkAllowed(ctx context.Context) error {
	groups := topology.ControlPlaneGroups(o.Want)
	mustKeepRunning := func(g topology.AutoScalingGroup) bool { return g.Max > 0 || !o.Rolling[g.Ref()].AllowDowntime }
	if !o.AppliesPlan() || len(groups) == 0 || slices.ContainsFunc(groups, mustKeepRunning) {
		return errors.New("a cluster stops only if all its control-plane groups are to be at zero, with quorate.dev/allow-downtime")
	}
	if err := o.CheckPause(ctx, disruption.Start); err != nil || !o.hasRunningControlPlane() {
		return err
	}
	karpenter := slices.DeleteFunc(slices.Clone(o.Instances), func(m topology.Instance) bool { return m.NodePool == "" || m.IsGone() })
	if len(karpenter) > 0 {
		return condition.WaitIdle(condition.Of(condition.StopKarpenterNodes, "count", len(karpenter)))
	}
	if o.ConfirmCommit == nil {
		return nil
	}
	return o.ConfirmCommit(ctx)
}

// hasRunningControlPlane reports whether any control-plane instance is running.
func (o *Operation) hasRunningControlPlane() bool {
	return slices.ContainsFunc(o.Instances, func(m topology.Instance) bool { return m.Role == topology.ControlPlane && !m.IsGone() })
}

// snapshotEtcd snapshots the etcd volumes, and then checks the pause for the last time. After that, all control-plane groups
// stop together.
func (o *Operation) snapshotEtcd(ctx context.Context) error {
	if o.hasRunningControlPlane() {
		if err := o.ControlPlane.SnapshotBeforeStop(ctx); err != nil {
			return err
		}
	}
	return o.CheckPause(ctx, disruption.Start)
}

// RunStep advances one group towards zero instances. It never returns nil, because only a later plan can show that the
// instances are gone.
func (o *Operation) RunStep(ctx context.Context, s order.Step, out *step.Outcome) error {
	group, _ := s.Change.Have.(topology.AutoScalingGroup)
	want, _ := s.Change.Want.(topology.AutoScalingGroup)
	err := o.admit()
	if err != nil {
		return err
	}
	out.Acted = true
	switch {
	case !group.Role.RunsWorkloads():
		err = o.snapshot()
	case o.hasRunningControlPlane():
		err = o.workers.DrainGroup(ctx, group)
	}
	if err != nil {
		return err
	}
	if err := o.Nodes.WithoutDrain().ScaleToZero(o.WithPermits(ctx, disruption.Stop, disruption.Finish), group, want.Max); err != nil {
		return err
	}
	return condition.Wait(condition.Of(condition.InstancesEnding, "instances", "the group's instances").Prefix("stopping: "))
}
