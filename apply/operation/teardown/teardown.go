// Package teardown answers: how is a cluster deleted?
//
// Nothing has to work afterwards, so nothing is drained, validated or repaired. apply/order puts the instances first and
// the etcd volumes last.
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

// Handles takes every step of a plan that deletes the cluster.
func (o Operation) Handles(diff.Change) bool { return o.Plan.EndsCluster() && o.Proceeds() }

// Run is exclusive if the plan deletes the cluster.
func (o Operation) Run(ctx context.Context, report *step.Report) (exclusive bool) {
	if !o.Handles(diff.Change{}) {
		return false
	}
	report.Outcomes = append(o.RunSteps(ctx, order.Steps(o.Plan, nil)), o.terminateStrays(ctx)...)
	if report.State() == step.Done && len(o.Plan.Instances) > 0 {
		report.Settling = []condition.Condition{instancesRemain(o.Plan.Instances)}
	}
	if stale := o.StaleRead(); stale.Code != "" {
		report.Settling = append(report.Settling, stale)
	}
	return true
}

// RunStep deletes one resource. Everything but the groups waits until no instance is seen: AWS forgets a group while its
// instances still shut down, and the controllers on them recreate what is deleted too early.
func (o Operation) RunStep(ctx context.Context, s order.Step, out *step.Outcome) error {
	if len(o.Plan.Instances) > 0 && !order.OnInstances(s.Change.Have) {
		return condition.Wait(instancesRemain(o.Plan.Instances))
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
	if err := o.Nodes.EmptyLoadBalancer(ctx, s.Change.Ref); err != nil {
		return err
	}
	return o.Resources.Delete(ctx, s.Change.Have)
}

// instancesRemain names the instances that are waited for, and first the ones that an operator
// must end.
func instancesRemain(instances []topology.Instance) condition.Condition {
	var strange, ours []string
	for _, m := range instances {
		if launchedByUs(m) {
			ours = append(ours, m.ID)
		} else {
			strange = append(strange, m.ID)
		}
	}
	if len(strange) > 0 {
		return condition.Of(condition.InstancesStrange, "instances", strings.Join(strange, ", "), "tag", topology.TagCluster)
	}
	return condition.Of(condition.InstancesEnding, "instances", fmt.Sprintf("%d instances (%s)", len(ours), strings.Join(ours, ", ")))
}

// launchedByUs reports whether a group of the cluster has the instance, or one of its
// launch templates or its Karpenter made it. Karpenter ends with the control plane, and would leave its instances running.
func launchedByUs(m topology.Instance) bool {
	return !m.Group.IsZero() || m.Template != "" || m.NodePool != ""
}

// kindInstance names instances in outcomes; they are no resources.
const kindInstance topology.Kind = "instance"

// terminateStrays terminates the instances that have left their group, and would outlive it. It waits until the groups are gone.
func (o Operation) terminateStrays(ctx context.Context) (outcomes []step.Outcome) {
	isGroup := func(c diff.Change) bool { return c.Ref.Kind == topology.KindAutoScalingGroup }
	if ctx.Err() != nil || slices.ContainsFunc(o.Plan.Changes, isGroup) {
		return nil
	}
	ctx = o.WithPermits(ctx, disruption.Teardown, disruption.Start)
	for _, m := range o.Plan.Instances {
		if launchedByUs(m) && m.State != "shutting-down" {
			outcomes = append(outcomes, o.Runner.RunOne(ctx, topology.Ref{Kind: kindInstance, Name: m.ID}, diff.Delete, func(ctx context.Context, _ *step.Outcome) error {
				return o.Nodes.WithoutDrain().Terminate(ctx, m.ID)
			}))
		}
	}
	return outcomes
}
