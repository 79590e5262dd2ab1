package rollout

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/internal/topology"
)

// findTargetProblems records a problem for each new or relabeled worker that is not healthy in a load balancer which its group serves.
// That halts the rollout. Without it, the worker gate would only keep the old nodes in service.
func (c *comparison) findTargetProblems() {
	for _, balancer := range c.workers.Balancers {
		served := c.workers.ListServing(balancer, c.in.Limits.Owed)
		if balancer.FollowsPods() {
			continue // a node without one of its pods is never healthy
		}

		problem := Problem{IgnoreAs: availability.IgnoreAs(balancer.Balancer), Starting: true, Target: true}
		for id, instance := range c.instances {
			if !served[instance.Owner()] || balancer.Targets[id] == actual.TargetHealthy || !c.mustBeHealthyTarget(instance) {
				continue
			}

			problem.Short = "instance " + id + " is not a healthy target of " + balancer.Name()
			problem.Text = problem.Short
			if err := cmp.Or(balancer.Err, c.in.Kubernetes.LocalServicesErr); err != nil {
				problem.Short = "the target health of " + balancer.Name() + " cannot be judged"
				problem.Text = problem.Short + ": " + err.Error()
				problem.Unknown = true
			}
			c.addProblem(id, problem)
		}
	}
}

// mustBeHealthyTarget reports whether an instance is a worker that the rollout is trying: a new one, or one with new labels.
func (c *comparison) mustBeHealthyTarget(instance topology.Instance) bool {
	id := instance.ID
	if instance.Role != topology.Worker || !c.isTouched(instance) || c.isIgnored(id) {
		return false
	}

	// A user who has agreed that a workload loses its nodes is not asked again for its load balancer.
	if c.in.StrandsWorkloads && c.in.Plan.Change(instance.Group).ChangesNodeLabels() {
		return false
	}
	return c.record.needsValidation(c.view, id) || (instance.Relabel.IsPending() && !c.in.Dispositions[id].IsOld())
}

// hasBalancers reports whether a load balancer depends on the nodes of a group.
func (v *view) hasBalancers(group topology.Ref) bool {
	return slices.ContainsFunc(v.workers.Balancers, func(balancer availability.Balancer) bool {
		return v.workers.ListServing(balancer, v.in.Limits.Owed)[group]
	})
}
