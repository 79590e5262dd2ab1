package rollout

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/diff"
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

// findMissingTargets checks the outcome of the change, whatever the gate has allowed: it records a problem for each of its nodes that
// leaves a load balancer with less than it is owed. A node that the change has not affected is no debt of it.
//
// Say the only pod of a Service with externalTrafficPolicy: Local moves to a new node that the load balancer cannot reach. The node was
// validated before it had the pod, the pod is ready, and no step is left for the gate to refuse.
func (c *comparison) findMissingTargets() {
	// Without the pods, a node that rightly has none of them would be blamed. So each problem keeps its last state.
	if c.CheckPodsKnown().IsSet() {
		for id, watch := range c.record.Watches {
			if strings.HasPrefix(id, targetPrefix) && watch.Successes == 0 {
				c.addProblem(id, watch.Problem)
			}
		}
		return
	}

	for _, balancer := range c.workers.Balancers {
		err := cmp.Or(balancer.Err, c.in.Kubernetes.LocalServicesErr)
		for _, id := range c.workers.ListMissing(balancer, c.in.Limits.Owed) {
			if !c.canCostTarget(balancer, id) {
				continue
			}

			problem := Problem{IgnoreAs: availability.IgnoreAs(balancer.Balancer), Starting: true, Unknown: err != nil}
			problem.Short = "load balancer " + balancer.Name() + " lacks healthy targets"
			problem.Text = "load balancer " + balancer.Name() + " has fewer healthy targets than before, and instance " + id + " is none"
			if err != nil {
				problem.Short = "the target health of " + balancer.Name() + " cannot be judged"
				problem.Text = problem.Short + ": " + err.Error()
			}
			c.addProblem(targetPrefix+id, problem)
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

// canCostTarget reports whether the rollout may be why an instance is no healthy target: it has launched the instance, or has changed
// the network or an addon while that was serving.
func (c *comparison) canCostTarget(balancer availability.Balancer, id string) bool {
	instance, isMember := c.instances[id]
	switch {
	case !isMember, c.isIgnored(id):
		return false
	case !c.record.Baseline.Instances[id] && c.record.Touched[instance.Owner()]:
		return true
	}

	affectsRunningNodes := !c.record.PortClosedAt.IsZero() || len(c.record.Addons) > 0
	hasServed := balancer.FollowsPods() || slices.Contains(c.in.Limits.Owed[balancer.Ref].Served, id)
	return affectsRunningNodes && hasServed
}

// recordClosedPorts sets [Record.PortClosedAt] for as long as the plan is yet to delete such a rule.
func (r *Record) recordClosedPorts(v *view) {
	for _, change := range v.in.Plan.Changes {
		rule, isRule := change.Have.(topology.SecurityGroupRule)
		if !isRule || change.Effect != diff.Delete || rule.Direction != topology.Ingress {
			continue
		}

		isAllowed := func(port int) bool { return rule.FromPort < 0 || (rule.FromPort <= port && port <= rule.ToPort) }
		for _, balancer := range v.workers.Balancers {
			if v.in.Limits.Owed[balancer.Ref].Targets > 0 && slices.ContainsFunc(balancer.Ports, isAllowed) {
				r.PortClosedAt = v.in.At
			}
		}
	}
}

// failureDelay is how long a load balancer takes to report a target that it cannot reach. AWS's default is two checks, 30 seconds apart.
const failureDelay = 90 * time.Second

// awaitHealthChecks returns a wait until the load balancers can have noticed a closed port. Removing nodePortAccess is one call, and the
// commit would otherwise be a success a minute before all targets fail.
func (r *Record) awaitHealthChecks(v *view) condition.Condition {
	end := r.PortClosedAt.Add(failureDelay)
	if !v.in.At.Before(end) {
		return condition.Condition{}
	}
	why := "a rule for a load balancer's port is gone, and its health checks have yet to show the effect"
	return condition.Of(condition.HealthPending, "why", why).WithPeriod(r.PortClosedAt, end)
}

// updateStarved keeps [Record.Starved] up to date.
func (r *Record) updateStarved(a *assessment) {
	for _, overdue := range a.subjects.list(func(s subject) bool { return s.isOverdue && strings.HasPrefix(s.id, targetPrefix) }) {
		r.Starved[overdue.IgnoreAs] = overdue.Problem
	}
	if a.CheckPodsKnown().IsSet() {
		return
	}

	maps.DeleteFunc(r.Starved, func(name string, _ Problem) bool {
		return !slices.ContainsFunc(a.workers.Balancers, func(balancer availability.Balancer) bool {
			return availability.IgnoreAs(balancer.Balancer) == name && a.workers.IsShort(balancer, a.in.Limits.Owed)
		})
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
