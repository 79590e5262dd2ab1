// Package teardown deletes a cluster.
//
// Nothing has to work afterwards, so nothing is drained, validated or repaired. apply/order puts the instances first and the
// etcd volumes last.
package teardown

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Operation deletes the cluster.
type Operation struct{ *scope.Scope }

// Handles reports true for every change if the plan deletes the cluster and may proceed.
func (o Operation) Handles(diff.Change) bool { return o.Plan.IsTeardown() && o.AppliesPlan() }

// Run applies a plan that deletes the cluster. It then returns true, so that no other operation runs. For any other plan it does
// nothing.
func (o Operation) Run(ctx context.Context, report *step.Report) (exclusive bool) {
	if !o.Handles(diff.Change{}) {
		return false
	}
	report.Outcomes = append(o.RunSteps(ctx, order.Steps(o.Plan, nil)), o.terminateOrphanedInstances(ctx)...)
	if report.State() == step.Done && len(o.Plan.Instances) > 0 {
		report.NotReady = []condition.Condition{describeRemainingInstances(o.Plan.Instances)}
	}
	if stale := o.StaleRead(); stale.Code != "" {
		report.NotReady = append(report.NotReady, stale)
	}
	return true
}

// RunStep deletes one resource. Everything except the groups and their attachments waits until all instances are gone. AWS
// stops listing a group while its instances are still shutting down, and controllers on them would recreate what is deleted
// too early.
func (o Operation) RunStep(ctx context.Context, s order.Step, out *step.Outcome) error {
	if len(o.Plan.Instances) > 0 && !order.IsGroupOrAttached(s.Change.Have) {
		return condition.Wait(describeRemainingInstances(o.Plan.Instances))
	}
	if err := o.CheckPause(ctx, disruption.Start); err != nil {
		return err
	}
	ctx = o.WithPermits(ctx, disruption.Teardown, disruption.Start)
	out.Acted = true
	switch have := s.Change.Have.(type) {
	case topology.Volume:
		return o.Resources.DeleteVolume(ctx, have)
	case topology.AutoScalingGroup:
		return o.Nodes.WithoutDrain().DeleteGroup(ctx, have.Name)
	}
	if err := o.Nodes.DeregisterAllInstances(ctx, s.Change.Ref); err != nil {
		return err
	}
	return o.Resources.Delete(ctx, s.Change.Have)
}

// describeRemainingInstances returns the wait for the instances that still exist. If any were not launched by the cluster, it
// names only those, because an operator must terminate them.
func describeRemainingInstances(instances []topology.Instance) condition.Condition {
	var foreign, ours []string
	for _, m := range instances {
		if isLaunchedByCluster(m) {
			ours = append(ours, m.ID)
		} else {
			foreign = append(foreign, m.ID)
		}
	}
	if len(foreign) > 0 {
		return condition.Of(condition.ForeignInstances, "instances", strings.Join(foreign, ", "), "tag", topology.TagCluster)
	}
	return condition.Of(condition.InstancesEnding, "instances", fmt.Sprintf("%d instances (%s)", len(ours), strings.Join(ours, ", ")))
}

// isLaunchedByCluster reports whether the instance belongs to a group of the cluster, or came from one of its launch templates
// or from its Karpenter. Karpenter stops with the control plane, and would leave its instances running.
func isLaunchedByCluster(m topology.Instance) bool {
	return !m.Group.IsZero() || m.Template != "" || m.NodePool != ""
}

// kindInstance is the kind of an instance in an outcome. Plans have no changes for single instances, so package topology defines
// no kind for them.
const kindInstance topology.Kind = "instance"

// terminateOrphanedInstances terminates the cluster's instances that are in no group, and so would outlive the deletion. It
// does nothing until all groups are gone.
func (o Operation) terminateOrphanedInstances(ctx context.Context) (outcomes []step.Outcome) {
	isGroup := func(c diff.Change) bool { return c.Ref.Kind == topology.KindAutoScalingGroup }
	if ctx.Err() != nil || slices.ContainsFunc(o.Plan.Changes, isGroup) {
		return nil
	}
	ctx = o.WithPermits(ctx, disruption.Teardown, disruption.Start)
	for _, m := range o.Plan.Instances {
		if isLaunchedByCluster(m) && m.State != "shutting-down" {
			outcomes = append(outcomes, o.Runner.RunOne(ctx, topology.Ref{Kind: kindInstance, Name: m.ID}, diff.Delete, func(ctx context.Context, _ *step.Outcome) error {
				return o.Nodes.WithoutDrain().Terminate(ctx, m.ID)
			}))
		}
	}
	return outcomes
}
