package rollout

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// pendingInstances returns a condition for each control-plane node that is not ready, and each worker group below its minimum
// size. It first completes the termination hooks of replaced control-plane instances, and returns to service those that are no
// longer to be replaced.
func (o *Operation) pendingInstances(ctx context.Context) []condition.Condition {
	status, err := o.ControlPlane.Status(ctx)
	if err != nil {
		return []condition.Condition{step.ReasonOf(err)}
	}
	var reasons []condition.Condition
	if err := errors.Join(o.ControlPlane.FinishReplacements(ctx, status), o.ControlPlane.ReturnToServiceExcept(ctx, status, topology.Ref{})); err != nil {
		reasons = append(reasons, step.ReasonOf(err))
	}
	return slices.Concat(reasons, status.NotReadyConditions(o.Now()), o.findShortGroups())
}

// findShortGroups returns a condition for each worker group with fewer instances in service than its desired minimum. It uses
// the plan's observation, so a group whose minimum was just raised counts as short until the next reconcile.
func (o *Operation) findShortGroups() []condition.Condition {
	var short []condition.Condition
	for _, g := range topology.Of[topology.AutoScalingGroup](o.Want) {
		if g.Role == topology.ControlPlane {
			continue
		}
		minimum := o.MinSize(g)
		if n := o.CountInService(g.Ref()); n < minimum {
			short = append(short, condition.Of(condition.GroupShort, "group", g.Ref(), "count", n, "least", minimum).WithSubject(g.Ref()))
		}
	}
	return short
}

// awaitRemainingCapacity blocks the deletion of a worker group, and of resources attached to it, until the remaining groups
// are up. A renamed group is one deletion and one creation, and its pods need the new group.
func (o *Operation) awaitRemainingCapacity(ctx context.Context, c diff.Change) error {
	group, deleted := o.deletedWorkerGroup(c)
	switch {
	case !deleted:
		return nil
	case o.Config.Nodes != nil && group == c.Ref:
		return nil // apply/node checks the capacity before each batch
	case o.Config.Nodes != nil:
		return o.Nodes.AwaitCapacity(ctx, group)
	}
	if short := o.findShortGroups(); len(short) > 0 { // without Kubernetes, only AWS can tell
		return condition.WaitIdle(condition.Of(condition.WorkersStayFirst, "why", short[0]))
	}
	return nil
}

// deletedWorkerGroup returns the worker group that the change deletes. If the change deletes a resource that is attached to a
// deleted worker group, it returns that group.
func (o *Operation) deletedWorkerGroup(c diff.Change) (topology.Ref, bool) {
	if c.Effect != diff.Delete {
		return topology.Ref{}, false
	}
	for _, ref := range append(topology.Dependencies(c.Have), c.Ref) {
		change := o.Plan.Change(ref)
		group, isGroup := change.Have.(topology.AutoScalingGroup)
		if isGroup && change.Effect == diff.Delete && group.Role != topology.ControlPlane {
			return ref, true
		}
	}
	return topology.Ref{}, false
}

// rolloutStarted reports whether a group has a tag that records a rollout or a repair, or a node is being drained. The nodes are
// checked because a rollout of workers that keeps their template leaves no tag.
func (o *Operation) rolloutStarted(ctx context.Context) bool {
	for _, tags := range o.Marks {
		if len(repair.ParseMarks(tags).TagKeys) > 0 {
			return true
		}
	}
	if o.Config.Nodes == nil {
		return false
	}
	nodes, _ := o.Config.Nodes.Nodes(ctx) // if Kubernetes does not answer, no node could be uncordoned anyway
	return slices.ContainsFunc(slices.Collect(maps.Values(nodes)), func(n kube.Node) bool { return !n.Draining.IsZero() })
}

// finishValidation adds the cluster's health to the report, and marks the rollout as complete if nothing is left to do or wait
// for.
func (o *Operation) finishValidation(ctx context.Context, report *step.Report) {
	applied := o.AppliesPlan() && o.Plan.Empty()
	if applied && !report.Halted {
		isReported := func(c condition.Condition) bool {
			return c.Code == condition.GroupShort && slices.ContainsFunc(report.NotReady, c.HasSameCodeAndSubject)
		}
		report.NotReady = append(report.NotReady, slices.DeleteFunc(o.Health.WaitReasons(), isReported)...)
	}
	removalHalted := slices.ContainsFunc(report.WaitReasons(), func(c condition.Condition) bool { return c.Code == condition.RemovalHalted })
	report.Halted = report.Halted || removalHalted || report.MainCondition().Code == condition.HealthRegressed
	if applied && o.Plan.UpgradeStep.IsLast() && report.State() == step.Done {
		report.NotReady = o.Health.FinishRollout(ctx)
	}
	report.Health = o.Health.Summarize()
}
