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

// pendingInstances says what the cluster still needs to be as it should: control-plane nodes that are not ready, and worker groups
// below their minimum.
func (o *Operation) pendingInstances(ctx context.Context) []condition.Condition {
	status, err := o.ControlPlane.Status(ctx)
	if err != nil {
		return []condition.Condition{step.ReasonOf(err)}
	}
	var reasons []condition.Condition
	if err := errors.Join(o.ControlPlane.FinishReplacements(ctx, status), o.ControlPlane.ReleaseAllBut(ctx, status, topology.Ref{})); err != nil {
		reasons = append(reasons, step.ReasonOf(err))
	}
	return slices.Concat(reasons, status.Recovering(o.Now()), o.shortGroups())
}

// shortGroups compares the instances seen by this reconcile with the wanted minimum. A
// group whose minimum has just been raised is short until the next reconcile checks.
func (o *Operation) shortGroups() []condition.Condition {
	var short []condition.Condition
	for _, g := range topology.Of[topology.AutoScalingGroup](o.Want) {
		if g.Role == topology.ControlPlane {
			continue
		}
		least := o.MinSize(g)
		if n := o.CountInService(g.Ref()); n < least {
			short = append(short, condition.Of(condition.GroupShort, "group", g.Ref(), "count", n, "least", least).On(g.Ref()))
		}
	}
	return short
}

// awaitSuccessors keeps a worker group, and what is attached to it, until the groups that stay are up: a group that was
// renamed is two, and its pods have to go somewhere.
func (o *Operation) awaitSuccessors(ctx context.Context, c diff.Change) error {
	group, deleted := o.deletedWorkerGroup(c)
	switch {
	case !deleted:
		return nil
	case o.Config.Nodes != nil && group == c.Ref:
		return nil // apply/node asks before each batch
	case o.Config.Nodes != nil:
		return o.Nodes.AwaitCapacity(ctx, group)
	}
	if short := o.shortGroups(); len(short) > 0 { // without Kubernetes, only AWS can tell
		return condition.WaitIdle(condition.Of(condition.WorkersStayFirst, "why", short[0]))
	}
	return nil
}

// deletedWorkerGroup returns the worker group that a change deletes, or deletes something of.
func (o *Operation) deletedWorkerGroup(c diff.Change) (topology.Ref, bool) {
	if c.Effect != diff.Delete {
		return topology.Ref{}, false
	}
	for _, ref := range append(topology.Needs(c.Have), c.Ref) {
		change := o.Plan.Change(ref)
		if group, is := change.Have.(topology.AutoScalingGroup); is && change.Effect == diff.Delete && group.Role != topology.ControlPlane {
			return ref, true
		}
	}
	return topology.Ref{}, false
}

// rolloutStarted reports that a group has the mark of a rollout or a repair, or that a node is half drained. A rollout of
// workers that keeps their template has no mark.
func (o *Operation) rolloutStarted(ctx context.Context) bool {
	for _, tags := range o.Marks {
		if len(repair.Read(tags).Old) > 0 {
			return true
		}
	}
	if o.Config.Nodes == nil {
		return false
	}
	nodes, _ := o.Config.Nodes.Nodes(ctx) // without an answer no node can be uncordoned either
	return slices.ContainsFunc(slices.Collect(maps.Values(nodes)), func(n kube.Node) bool { return !n.Draining.IsZero() })
}

// finishValidation adds the cluster's health to the report, and ends the rollout if nothing is left of it.
func (o *Operation) finishValidation(ctx context.Context, report *step.Report) {
	applied := o.Proceeds() && o.Plan.Empty()
	if applied && !report.Halted {
		told := func(c condition.Condition) bool {
			return c.Code == condition.GroupShort && slices.ContainsFunc(report.Settling, c.Same)
		}
		report.Settling = append(report.Settling, slices.DeleteFunc(o.Health.Waits(), told)...)
	}
	removalHalted := slices.ContainsFunc(report.Waits(), func(c condition.Condition) bool { return c.Code == condition.RemovalHalted })
	report.Halted = report.Halted || removalHalted || report.Why().Code == condition.HealthRegressed
	if applied && o.Plan.UpgradeStep.Last() && report.State() == step.Done {
		report.Settling = o.Health.FinishRollout(ctx)
	}
	report.Health = o.Health.Summarize()
}
