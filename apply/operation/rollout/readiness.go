package rollout

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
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

// awaitSuccessors lets a group of workers go, and what hangs on it, only when the groups
// that stay are up: a group that was given another name is two, and its work has to go
// somewhere.
func (o *Operation) awaitSuccessors(c diff.Change) error {
	if c.Effect != diff.Delete || !o.removesWorkerGroup(c) {
		return nil
	}
	if short := o.shortGroups(); len(short) > 0 {
		return &condition.WaitError{Reason: condition.Of(condition.WorkersStayFirst, "why", short[0]), Idle: true}
	}
	return nil
}

// removesWorkerGroup reports whether a change takes away a group of workers, or something of such a
// group that goes.
func (o *Operation) removesWorkerGroup(c diff.Change) bool {
	worker := func(have topology.Resource) bool {
		group, ok := have.(topology.AutoScalingGroup)
		return ok && group.Role != topology.ControlPlane
	}
	return worker(c.Have) || slices.ContainsFunc(topology.Needs(c.Have), func(ref topology.Ref) bool {
		parent := o.Plan.Change(ref)
		return parent.Effect == diff.Delete && worker(parent.Have)
	})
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
	report.Halted = report.Halted || report.Why().Code == condition.HealthRegressed
	report.Health = o.Health.Summarize()
	if applied && o.Plan.UpgradeStep.Last() && report.State() == step.Done {
		report.Settling = o.Health.FinishRollout(ctx)
	}
}
