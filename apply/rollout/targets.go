package rollout

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/internal/condition"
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
			// A target in a zone that the load balancer lacks is unused, whatever runs on it.
			isFine := balancer.Targets[id] == actual.TargetHealthy || balancer.Targets[id] == actual.TargetUnused
			if !served[instance.Owner()] || isFine || !c.mustBeHealthyTarget(instance) {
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
	if len(c.in.StrandedWorkloads) > 0 && c.in.Plan.Change(instance.Group).ChangesNodeLabels() {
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

// listBlockingWorkers returns the IDs of a group's old workers that fail a load balancer's check, if another group's rollout can go on
// only once that has more targets. Replacing them is then the fix, and need not wait for its turn.
//
// Say an earlier change has left the nodes of web deaf, and the last healthy target of a Service is in batch, whose rollout has begun.
// The gate keeps that node until web serves again, and the commit that mends web would wait for batch.
func (a *assessment) listBlockingWorkers(group trackedGroup) (ids []string) {
	isFailing := map[string]bool{}
	for _, balancer := range a.workers.Balancers {
		for _, id := range a.workers.ListFailing(balancer, a.in.Limits.Owed) {
			isFailing[id] = true
		}
	}

	for _, instance := range a.listOldWorkers(group.Ref) {
		if isFailing[instance.ID] || a.isDraining(instance.ID) {
			ids = append(ids, instance.ID)
		}
	}

	isBlocked := func(other trackedGroup) bool { return other.Ref != group.Ref && a.waitsOnlyForTargets(other) }
	if len(ids) == 0 || a.waitsOnlyForTargets(group) || !slices.ContainsFunc(a.plan.groups, isBlocked) {
		return nil
	}
	return ids
}

// waitsOnlyForTargets reports whether a group's new nodes work, and the gate keeps each of its old ones for a load balancer.
func (a *assessment) waitsOnlyForTargets(group trackedGroup) bool {
	isRolling := group.Role == topology.Worker && group.RolloutStarted && group.ReplacesInstances
	if !isRolling || group.Halted || a.checkNewInstances(group.Ref).IsSet() {
		return false
	}

	return !slices.ContainsFunc(a.listOldWorkers(group.Ref), func(instance topology.Instance) bool {
		return !availability.Allow(a.workers, a.in.Limits.Owed, []string{instance.ID}).Is(condition.TargetsNeeded)
	})
}
