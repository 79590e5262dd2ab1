package rollout

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/topology"
)

// listBalancers returns the load balancers of all groups.
func listBalancers(plan planSummary) (balancers []topology.Ref) {
	for _, group := range plan.groups {
		balancers = append(balancers, group.Balancers...)
	}
	return topology.SortRefs(balancers)
}

// recordBalancers adds each load balancer to the baseline when it is first read. Until then it is only a warning, like anything
// else that failed before the rollout.
func (c *comparison) recordBalancers() {
	baseline := &c.record.Baseline

	var unread []topology.Ref
	for _, ref := range baseline.UnreadBalancers {
		if c.in.WorkerTargetErrs[ref] != nil {
			unread = append(unread, ref)
			c.warnings = append(c.warnings, describeUnreadBalancer(ref))
			continue
		}

		for _, group := range c.plan.groups {
			if slices.Contains(group.Balancers, ref) && c.areOldNodesHealthyTargets(group.Ref, ref) {
				baseline.Balancers[group.Ref] = append(baseline.Balancers[group.Ref], ref)
			}
		}
	}
	baseline.UnreadBalancers = unread

	// A user who has agreed that a workload loses its nodes is not asked again for its load balancer.
	maps.DeleteFunc(baseline.Balancers, func(group topology.Ref, _ []topology.Ref) bool {
		return c.in.StrandsWorkloads && c.in.Plan.Change(group).ChangesNodeLabels()
	})
}

// areOldNodesHealthyTargets reports whether the group's Ready nodes from before the rollout are healthy in a load balancer. One in
// which only some nodes are healthy says nothing about a new node: its service may run on only some of them.
func (c *comparison) areOldNodesHealthyTargets(group, balancer topology.Ref) bool {
	var states []actual.TargetState
	for _, instance := range topology.ActiveInstances(group, c.in.Instances) {
		isServing := c.node(instance.ID).Ready && !c.isDraining(instance.ID)
		if isServing && c.record.Baseline.Instances[instance.ID] {
			states = append(states, c.in.WorkerTargets[balancer][instance.ID])
		}
	}
	return slices.Contains(states, actual.TargetHealthy) && !slices.Contains(states, actual.TargetUnhealthy)
}

func describeUnreadBalancer(ref topology.Ref) string {
	return "the target health of " + actual.BalancerName(ref) + " cannot be read"
}

// findTargetProblems records a problem for each new or relabeled worker that is not healthy in a load balancer in which the old ones were.
func (c *comparison) findTargetProblems() {
	for id, instance := range c.instances {
		isOnTrial := c.record.awaitsValidation(c.view, id) || (instance.Relabel.IsPending() && !c.plan.old[id])
		if !isOnTrial || !c.isTouched(instance) || c.isIgnored(id) {
			continue
		}

		for _, ref := range c.record.Baseline.Balancers[instance.Group] {
			targets, wasRead := c.in.WorkerTargets[ref]
			if targets[id] == actual.TargetHealthy || !slices.Contains(c.groupOf(id).Balancers, ref) {
				continue
			}

			name := actual.BalancerName(ref)
			text := "instance " + id + " is not a healthy target of " + name
			if !wasRead {
				text = describeUnreadBalancer(ref)
			}

			short := text
			if err := c.in.WorkerTargetErrs[ref]; err != nil && !wasRead {
				text += ": " + err.Error()
			}
			c.addProblem(id, Problem{
				Text:     text,
				Short:    short,
				IgnoreAs: balancerPrefix + name,
				Unknown:  !wasRead,
				Starting: true,
			})
		}
	}
}

// isIdle returns [groupstatus.Machine.IsIdle]. A node that the rollout neither brings nor replaces is never idle: nothing that the
// rollout does would end that.
func (a *assessment) isIdle(id string) bool {
	if a.record.Baseline.Instances[id] && !a.plan.old[id] {
		return false
	}

	// Quorate's own drain cordons and deregisters a node.
	node := a.node(id)
	if node.IsCordonedByOthers() {
		return true
	}
	if a.isDraining(id) || node.DrainPostponed {
		return false
	}

	group := a.groupOf(id)
	return slices.ContainsFunc(a.record.Baseline.Balancers[group.Ref], func(balancer topology.Ref) bool {
		targets, wasRead := a.in.WorkerTargets[balancer]
		counts := wasRead && slices.Contains(group.Balancers, balancer) && !a.isIgnored(balancerPrefix+actual.BalancerName(balancer))
		return counts && targets[id] != actual.TargetHealthy
	})
}
