// Package stop answers: how is a cluster scaled to zero, and what runs while it is?
//
// Nothing has to be healthy then. A start needs no code of its own: empty groups get their size without the quorum gate.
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
	// These are shared by all steps, so that they get the same answers.
	admit, snapshot func() error
	workers         *node.Stop
}

// Handles takes the steps that scale a group to zero.
func (o *Operation) Handles(c diff.Change) bool { return o.workers != nil && c.Stops() }

// Run is exclusive if the cluster stops or is stopped.
func (o *Operation) Run(ctx context.Context, report *step.Report) (exclusive bool) {
	if !o.IsStopped() && !o.Plan.Stops() {
		return false
	}
	report.Repairs = o.PrepareGroups(ctx)
	isAtZero := func(g topology.AutoScalingGroup) bool { return g.Max == 0 }
	switch {
	case !slices.ContainsFunc(topology.ControlPlaneGroups(o.Have), isAtZero):
		o.repairControlPlane(ctx, report)
	case o.Proceeds() && !slices.ContainsFunc(topology.ControlPlaneGroups(o.Want), isAtZero):
		o.ObserveHealth(ctx) // a start is validated as a new cluster is
	}
	if !o.Proposed.Plan.Empty() {
		report.Paused = o.Paused
	}
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*step.Timeout)
	defer cancel()
	o.admit = sync.OnceValue(func() error { return o.checkAllowed(limited) })
	o.snapshot = sync.OnceValue(func() error { return o.snapshotEtcd(limited) })
	o.workers = o.Nodes.NewStop(limited)
	report.Outcomes = o.RunSteps(ctx, o.Steps)
	return true
}

// repairControlPlane keeps it working for as long as the workers need it.
func (o *Operation) repairControlPlane(ctx context.Context, report *step.Report) {
	o.ControlPlane.Plan = diff.Plan{} // no instance rolls
	if repairs, err := o.ControlPlane.Repair(ctx); err == nil {
		report.Repairs = append(report.Repairs, repairs...)
		report.Status = o.ControlPlane.Seen()
		report.Etcd = report.Status.Quorum()
	}
}

// checkAllowed checks the manifests once more, because it stands in for the quorum gate.
func (o *Operation) checkAllowed(ctx context.Context) error {
	groups := topology.ControlPlaneGroups(o.Want)
	mustKeepRunning := func(g topology.AutoScalingGroup) bool { return g.Max > 0 || !o.Rolling[g.Ref()].AllowDowntime }
	if !o.Proceeds() || len(groups) == 0 || slices.ContainsFunc(groups, mustKeepRunning) {
		return errors.New("a cluster stops only if all its control-plane groups are to be at zero, with quorate.dev/allow-downtime")
	}
	if err := o.CheckPause(ctx, disruption.Start); err != nil || !o.hasAPI() {
		return err
	}
	karpenter := slices.DeleteFunc(slices.Clone(o.Instances), func(m topology.Instance) bool { return m.NodePool == "" || m.Gone() })
	if len(karpenter) > 0 {
		return condition.WaitIdle(condition.Of(condition.StopKarpenterNodes, "count", len(karpenter)))
	}
	if o.ConfirmCommit == nil {
		return nil
	}
	return o.ConfirmCommit(ctx)
}

// hasAPI reports whether a control-plane instance runs.
func (o *Operation) hasAPI() bool {
	return slices.ContainsFunc(o.Instances, func(m topology.Instance) bool { return m.Role == topology.ControlPlane && !m.Gone() })
}

// snapshotEtcd also checks the pause for the last time: the control-plane groups then stop together.
func (o *Operation) snapshotEtcd(ctx context.Context) error {
	if o.hasAPI() {
		if err := o.ControlPlane.SnapshotBeforeStop(ctx); err != nil {
			return err
		}
	}
	return o.CheckPause(ctx, disruption.Start)
}

// RunStep takes one group a step towards zero. It always waits: only a later plan can show that the instances are gone.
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
	case o.hasAPI():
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
