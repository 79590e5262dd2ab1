// Package repair replaces broken nodes, and rolls back groups whose rollout has halted.
//
// It runs in every mode that may write, before any step of the plan. apply/controlplane/repair makes the decisions.
package repair

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// Operation repairs nodes, and rolls back halted groups.
type Operation struct{ *scope.Scope }

// Run observes the cluster's health, which later operations also use, removes obsolete halt tags, restores the files that
// instances boot from, and performs the repairs that are due.
func (o Operation) Run(ctx context.Context, report *step.Report) (exclusive bool) {
	o.ObserveHealth(ctx)
	report.Repairs = append(o.PrepareGroups(ctx), o.repairGroups(ctx)...)
	report.Halted = o.ControlPlane.Halted()
	report.Superseded = !o.AppliesPlan() && len(o.Proposed.EndedHalts) > 0
	return false
}

// repairGroups repairs the control plane first and then the workers, because workers can only be assessed while the control
// plane is ready.
func (o Operation) repairGroups(ctx context.Context) []controlplane.Repair {
	if ctx.Err() != nil || !o.HasControlPlane() || o.Plan.IsTeardown() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), step.Timeout)
	defer cancel()
	repairs, err := o.ControlPlane.Repair(ctx)
	if err != nil {
		return nil // a later operation makes the same observation, and reports the error
	}
	status := o.ControlPlane.InitialStatus()
	if status.ReadOnly() {
		return repairs // no worker can join, be drained or be uncordoned
	}
	repairs = append(repairs, o.ControlPlane.ApplyRepairs(ctx, o.DecideWorkerRepairs(ctx, status.Ready()), o.repairWorkers)...)
	if o.AppliesPlan() && !o.ControlPlane.Halted() {
		repairs = append(repairs, controlplane.ReportReleaseError(o.Nodes.TaintStale(ctx))...)
	}
	return repairs
}

// repairWorkers applies one repair decision to a worker group.
func (o Operation) repairWorkers(ctx context.Context, decision controlplane.RepairDecision) controlplane.Repair {
	var err error
	done := controlplane.Repair{Advice: decision.Advice, Acted: true}
	switch decision.Advice.Verb {
	case repair.Terminate:
		err = o.Nodes.ReplaceUnjoined(ctx, decision.Group, decision.Advice.Instance, func(ctx context.Context) error {
			return o.ControlPlane.RecordTermination(ctx, decision.Facts, decision.Advice.Instance)
		})
	case repair.RollBackInstances:
		done.Acted, err = o.Nodes.RollBack(ctx, decision.Group)
	default:
		return o.ControlPlane.ApplyRepair(ctx, decision)
	}
	return done.WithError(err)
}

// DecideWorkerRepairs yields a repair decision for each existing group without etcd members. No instance is replaced unless the whole
// control plane is ready, or while the cluster is paused.
func (o Operation) DecideWorkerRepairs(ctx context.Context, controlPlaneReady bool) iter.Seq[controlplane.RepairDecision] {
	return func(yield func(controlplane.RepairDecision) bool) {
		nodes, nodesErr := o.Health.Nodes()
		controlPlaneReady := controlPlaneReady && nodesErr == nil
		for _, group := range topology.Of[topology.AutoScalingGroup](o.Want) {
			have, exists := o.Have.Get(group.Ref())
			if group.Role == topology.ControlPlane || !exists {
				continue
			}
			facts, err := o.gatherGroupFacts(ctx, have, group, nodes, controlPlaneReady)
			decision := controlplane.UndecidedRepair(group, err)
			if err == nil {
				decision = o.ControlPlane.RequireImage(ctx, controlplane.RepairDecision{Group: group, Facts: facts.Group, Advice: facts.NextAction()})
			}
			if decision.Advice.Verb == repair.Terminate && o.Paused.Code != "" {
				decision.Advice.Verb = repair.Wait
				decision.Advice.Reason = decision.Advice.Reason.Suffix("; it is not replaced while the cluster is paused").WithActor(condition.Author)
			}
			if !yield(decision) {
				return
			}
		}
	}
}

// gatherGroupFacts collects the facts for the repair decision about a worker group. It uses the observation that the plan was
// made from, and reads the group from AWS only if something is wrong or the group has tags that record a rollout or a repair.
func (o Operation) gatherGroupFacts(ctx context.Context, have topology.Resource, group topology.AutoScalingGroup, nodes map[string]kube.Node, controlPlaneReady bool) (repair.Workers, error) {
	pinned, _ := have.(topology.AutoScalingGroup)
	limit := o.Rolling[group.Ref()].RecoveryLimit()
	facts := repair.Workers{ControlPlaneHealthy: controlPlaneReady, KeepsOldInstances: o.Rolling[group.Ref()].SurgeOnly, Needed: o.MinSize(group)}
	expectNode := len(nodes) > 0 && group.Role != topology.Bastion
	for _, m := range o.Instances {
		if m.Group == group.Ref() && !m.IsInWarmPool() || m.Detached == group.Ref() {
			node, hasNode := nodes[m.ID]
			facts.Instances = append(facts.Instances, newWorkerFacts(m, group, pinned, node, hasNode, expectNode, limit))
		}
	}
	marks := o.Marks[group.Ref()]
	healthy := o.CountInService(group.Ref()) >= facts.Needed && !slices.ContainsFunc(facts.Instances, func(m repair.Worker) bool { return !m.Joined })
	if healthy && len(marks) == 0 {
		facts.Group = repair.Group{Ref: group.Ref(), ReadyWithin: limit}
		return facts, nil
	}
	live, err := o.Resources.Groups.Group(ctx, group.Name)
	if err != nil {
		return facts, err
	}
	facts.Group = o.ControlPlane.GroupRepairFacts(group, live)
	facts.Needed = max(facts.Needed, facts.Desired)
	for i, m := range facts.Instances {
		if facts.IsOverdue(m) {
			others, err := o.ControlPlane.WorkerHealthChecks(ctx, group, m.ID)
			if err != nil {
				return facts, err // a load balancer that could not be read might report the instance as healthy
			}
			facts.Instances[i].HealthChecks = append(m.HealthChecks, others...)
		}
	}
	if len(live.Instances) < facts.Desired {
		facts.Launch, err = o.Resources.Groups.LastLaunch(ctx, group.Name)
	}
	return facts, err
}

// newWorkerFacts describes one instance for the repair rules. If expectNode is set, the instance is assessed by its Kubernetes
// node. Otherwise it counts as not joined only while it is pending in AWS. An instance that a user has temporarily taken out
// of service counts as joined, so it is not replaced.
func newWorkerFacts(m topology.Instance, group, pinned topology.AutoScalingGroup, node kube.Node, hasNode, expectNode bool, limit time.Duration) repair.Worker {
	w := repair.Worker{
		ID: m.ID, Launched: m.Launched, New: m.Template == pinned.Template, Detached: m.Detached == group.Ref(), Leaving: m.IsGone(), Draining: !node.Draining.IsZero(),
		Ready: m.InService(), Joined: !strings.HasPrefix(m.Lifecycle, "Pending"), NotReadyReason: "is " + m.State + " and " + m.Lifecycle,
	}
	if node.Ready {
		w.HealthChecks = []repair.HealthCheck{{Name: "node", Result: repair.Healthy, Reason: "its node is ready"}}
	} else if expectNode {
		w.HealthChecks = []repair.HealthCheck{{Name: "node", Result: repair.Unhealthy}}
	}
	if !expectNode || !m.InService() {
		return w
	}
	// A node that became unready within the time limit after its launch is treated as if it had never joined.
	failedEarly := node.Since.IsZero() || node.Since.Before(m.Launched.Add(limit))
	w.Ready = hasNode && node.Ready
	w.Joined = hasNode && (node.Ready || !failedEarly)
	switch {
	case !hasNode:
		w.NotReadyReason = "has no node in Kubernetes"
	case !node.Ready:
		w.NotReadyReason = "has a node that is not ready: " + node.Reason
	}
	return w
}
