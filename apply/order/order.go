// Package order sorts the changes of a plan into steps, and gives the reason for each step's position.
//
// Start with [Steps], a pure function. It follows these rules:
//
//   - A resource is created before the resources that refer to it.
//   - Auto Scaling groups come after the infrastructure that they need. Resources attached to a group come after the group, and
//     before any instance is replaced.
//   - Control-plane zones are rolled one at a time, so a reviewer sees on the pull request the order that the quorum check
//     enforces at run time. Worker groups follow, with the files from which Karpenter launches nodes. Those that set no pace roll
//     together, and the others one at a time, unless the cluster says how many.
//   - A launch template gets its new version in the step of the group that follows it; see [Step.WrittenWith].
//   - Urgent changes, such as more workers, wait only for what their group needs; see [Step.MayRunEarly].
//   - Deletions come last, in reverse dependency order. Revoking a CIDR waits only for the security group rules being added.
//
// Everything else may run in parallel. Deleting a cluster has its own order (teardown.go): first the instances, then the
// infrastructure, and finally the etcd volumes.
package order

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// A Step is one change and its position in the order.
type Step struct {
	Change diff.Change
	// After lists the changes that must be done first, sorted.
	After []topology.Ref
	// OrderReason explains the step's position to the user.
	OrderReason string
	// Zone is the availability zone whose control-plane instance the step may take down. It is empty for other steps.
	Zone string

	// Takeover is the load balancer that the step moves traffic to, which must be ready before the step starts. It is zero for
	// other steps.
	Takeover topology.Ref
	// Prepares is true for a step that sets up infrastructure for the groups, and changes neither a group nor etcd.
	Prepares bool
	// MayRunEarly is true for a group whose step may be urgent. rollout.DecideTurn says whether it waits for After.
	MayRunEarly bool
	// Prerequisites are the steps that such a group needs to launch its desired instances, sorted. It always waits for those.
	Prerequisites []topology.Ref
	// WrittenWith is the group whose step also writes this launch template, or zero.
	WrittenWith topology.Ref
	// SkipStopped is true for a step that will not run until a person acts; see [SkipStopped].
	Skipped bool
}

// NeedsStatus reports whether the change is applied to one control-plane node at a time, so that its position depends on the
// health and etcd leadership of those nodes.
func NeedsStatus(c diff.Change) bool { return disruption.NeedsGate(c) || c.Member != nil }

// Steps orders the changes of a plan, so that each step comes after all steps that it waits for. Changes that the planner has
// refused are omitted, and the order of plan.Changes does not matter. status decides which control-plane instance goes first. If
// it is empty, the instances are ordered by zone.
func Steps(plan diff.Plan, status Status) []Step {
	if i := slices.IndexFunc(plan.Changes, diff.Change.RotatesKeys); i >= 0 {
		return orderAfterRotation(plan, i, status)
	}

	steps := orderChanges(withoutGroupTemplates(plan), status)
	return withGroupTemplates(withPrerequisites(steps, plan), plan)
}

// orderAfterRotation puts the change at the index first. All others were planned with the old keys, so even an urgent one waits for it.
func orderAfterRotation(plan diff.Plan, index int, status Status) []Step {
	first := plan.Changes[index]
	plan.Changes = slices.Delete(slices.Clone(plan.Changes), index, index+1)

	steps := Steps(plan, status)
	for i := range steps {
		steps[i].After = topology.SortRefs(append(slices.Clone(steps[i].After), first.Ref))
		if steps[i].MayRunEarly {
			steps[i].Prerequisites = topology.SortRefs(append(slices.Clone(steps[i].Prerequisites), first.Ref))
		}
	}
	return slices.Insert(steps, 0, Step{Change: first})
}

func orderChanges(plan diff.Plan, status Status) []Step {
	changes := slices.DeleteFunc(slices.Clone(plan.Changes), func(c diff.Change) bool { return c.Effect == diff.Forbid })
	slices.SortFunc(changes, func(a, b diff.Change) int { return topology.CompareRefs(sortKey(a.Ref), sortKey(b.Ref)) })

	// A restore comes first. The other steps run once it has stopped the control plane.
	if i := slices.IndexFunc(changes, diff.Change.RestoresEtcd); i >= 0 {
		first := Step{Change: changes[i]}
		plan.Changes = slices.Delete(changes, i, i+1)
		return slices.Insert(orderChanges(plan, status), 0, first)
	}
	if plan.IsTeardown() {
		return orderTeardown(changes)
	}
	if plan.Stops() {
		return orderStop(plan, changes)
	}

	return orderPhases(groupByPhase(changes), plan, status)
}

// orderPhases orders the changes of a plan that keeps the cluster running.
func orderPhases(phase phases, plan diff.Plan, status Status) []Step {
	steps := append(afterAll(phase.firstRemovals, nil, ""), orderByDependency(phase.infrastructure, nil)...)
	for i := range steps {
		steps[i].Prepares = true
	}

	steps = appendAfterAll(steps, phase.etcdVersions, "a new version of etcd cannot be undone, so everything else is prepared first")
	prepared := slices.Clone(steps)
	steps = appendAfterAll(steps, phase.groups, "instances start only when everything around them is in place")
	steps = append(steps, orderRelabels(phase.relabels, prepared)...)
	steps = append(steps, orderByDependency(phase.attached, steps)...)

	urgent, rollouts := splitUrgentRollouts(phase.rollouts, phase.members, plan, status)
	steps = append(steps, orderControlPlane(urgent, steps, status)...)
	steps = append(steps, orderMemberReplacements(phase.members, steps, status)...)
	steps = appendAfterAll(steps, phase.successors, "its instance takes over the etcd members once the old instance is gone")
	steps = append(steps, orderByDependency(phase.onSuccessors, steps)...)

	// Rollouts do not wait for traffic moves, because a move may itself be waiting for a broken instance to be replaced.
	steps = slices.Concat(
		steps,
		orderTrafficMoves(phase.trafficMoves, steps),
		orderRollouts(rollouts, steps, status, plan),
	)

	steps = appendAfterAll(steps, phase.launchHooks, "old instances would never complete the lifecycle hook")
	steps = appendAfterAll(steps, phase.healthChecks, "old instances may fail the new health check")
	steps = appendAfterAll(steps, phase.detachments, "the group leaves a load balancer only once the other groups can serve it")
	steps = append(steps, orderRevocations(phase.revocations, steps)...)
	return append(steps, orderRemovals(phase.removals, steps)...)
}

// orderRelabels puts the control-plane groups whose nodes get new labels one after another. A group that has begun goes first, so
// that a revert reaches it before it waits for any other.
func orderRelabels(changes []diff.Change, earlier []Step) []Step {
	hasNotBegun := func(change diff.Change) bool { return !hasBegunRelabeling(change) }
	begun := slices.DeleteFunc(slices.Clone(changes), hasNotBegun)
	waiting := slices.DeleteFunc(slices.Clone(changes), hasBegunRelabeling)

	steps := slices.Clone(earlier)
	for _, change := range slices.Concat(begun, waiting) {
		steps = appendAfterAll(steps, []diff.Change{change}, "a label can start or stop DaemonSet pods, so one zone gets it at a time")
	}
	return steps[len(earlier):]
}

// orderTrafficMoves puts the changes that move traffic after all earlier steps, and records each DNS record's new load balancer.
func orderTrafficMoves(moves []diff.Change, earlier []Step) []Step {
	steps := afterAll(moves, earlier, "traffic moves only once the instances are registered with its new target")
	for i := range steps {
		steps[i].Takeover = aliasOf(steps[i].Change)
	}
	return steps
}

// orderRevocations puts each change that revokes a CIDR's access after the security group rules that are added, so that an
// address which is still allowed never loses access.
func orderRevocations(revocations []diff.Change, earlier []Step) (steps []Step) {
	var added []topology.Ref
	for _, step := range earlier {
		if step.Change.Ref.Kind == topology.KindSecurityGroupRule && step.Change.Effect == diff.Create {
			added = append(added, step.Change.Ref)
		}
	}

	why := "access is revoked at once"
	if len(added) > 0 {
		why = "access is revoked as soon as the new rules are in place"
	}

	for _, change := range revocations {
		steps = append(steps, Step{Change: change, After: topology.SortRefs(added), OrderReason: why})
	}
	return steps
}

// orderRemovals puts the deletions after all earlier steps. Deleting a Classic load balancer also waits until the Network Load
// Balancer with the same name can serve its traffic.
func orderRemovals(removals []diff.Change, earlier []Step) []Step {
	steps := orderByReverseDependency(removals, earlier, "removals come last")
	for i, step := range steps {
		if deletesClassicELB(step.Change) {
			steps[i].Takeover = topology.Ref{Kind: topology.KindLoadBalancer, Name: step.Change.Ref.Name}
		}
	}
	return steps
}

// afterAll returns one step for each change. Each waits for all earlier steps, and they do not wait for each other.
func afterAll(changes []diff.Change, earlier []Step, why string) []Step {
	after := finalSteps(earlier)
	if len(after) == 0 {
		why = "nothing has to change first"
	}

	steps := make([]Step, 0, len(changes))
	for _, change := range changes {
		steps = append(steps, Step{Change: change, After: after, OrderReason: why})
	}
	return steps
}

// appendAfterAll returns steps with one more for each change. Each of those waits for all of steps.
func appendAfterAll(steps []Step, changes []diff.Change, why string) []Step {
	return append(steps, afterAll(changes, steps, why)...)
}

// finalSteps returns the steps that no other step waits for. Waiting for these is equivalent to waiting for all steps.
func finalSteps(steps []Step) []topology.Ref {
	waitedFor := map[topology.Ref]bool{}
	for _, step := range steps {
		for _, ref := range step.After {
			waitedFor[ref] = true
		}
	}

	var final []topology.Ref
	for _, step := range steps {
		if !waitedFor[step.Change.Ref] {
			final = append(final, step.Change.Ref)
		}
	}
	return topology.SortRefs(final)
}

// roleOf returns the role of the desired group, or of the existing one for a deletion. It is empty for other kinds of resource.
func roleOf(change diff.Change) topology.Role {
	group, _ := cmp.Or(change.Want, change.Have).(topology.AutoScalingGroup)
	return group.Role
}

// zoneOf returns the zones of the desired group, separated by commas.
func zoneOf(change diff.Change) string {
	group, _ := change.Want.(topology.AutoScalingGroup)
	return strings.Join(group.Zones, ",")
}
