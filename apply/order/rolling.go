package order

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// rolesAfterControlPlane is the order in which the other roles are rolled. kops replaces bastions first. Quorate replaces them
// last, because operators need them to reach instances that do not become ready.
var rolesAfterControlPlane = []topology.Role{topology.APIServer, topology.Worker, topology.Bastion}

// ComesLater reports whether the groups of a role are rolled after those of another.
func ComesLater(role, than topology.Role) bool {
	return slices.Index(rolesAfterControlPlane, role) > slices.Index(rolesAfterControlPlane, than)
}

// rolePlurals names each role in a step's explanation.
var rolePlurals = map[topology.Role]string{
	topology.APIServer: "API servers",
	topology.Worker:    "workers",
	topology.Bastion:   "bastions",
}

// orderRollouts orders the control-plane groups one at a time, followed by the other groups role by role.
func orderRollouts(rolls []diff.Change, earlier []Step, status Status, plan diff.Plan) []Step {
	byRole := map[topology.Role][]diff.Change{}
	for _, change := range rolls {
		role := cmp.Or(roleOf(change), topology.Worker) // unknown roles and Karpenter's nodes count as workers
		byRole[role] = append(byRole[role], change)
	}

	steps := orderControlPlane(byRole[topology.ControlPlane], earlier, status)
	previousRole := "the control plane"
	if len(steps) > 0 {
		earlier = steps
	}

	for _, role := range rolesAfterControlPlane {
		why := "instances are replaced only when everything else is in place"
		if len(steps) > 0 {
			why = rolePlurals[role] + " follow " + previousRole
		}

		slices.SortStableFunc(byRole[role], func(a, b diff.Change) int {
			return cmp.Or(
				cmp.Compare(rankAmong(rolls, a, status), rankAmong(rolls, b, status)),
				cmp.Compare(rankByPace(plan, a), rankByPace(plan, b)),
			)
		})

		next := afterAll(byRole[role], earlier, why)
		if plan.ParallelGroups > 1 {
			next = limitParallelism(next, plan.ParallelGroups)
		} else {
			next = takeTurns(next, plan)
		}
		if len(next) > 0 {
			earlier = next
			previousRole = rolePlurals[role]
		}
		steps = append(steps, next...)
	}
	return steps
}

// rankAmong returns the rank of a change in a rollout. Karpenter's files stay ahead of its node pools, whose new nodes are launched
// from them.
func rankAmong(rolls []diff.Change, change diff.Change, status Status) int {
	rank := status[change.Ref].rolloutRank(change)
	if !change.ReplacesKarpenterNodes() {
		return rank
	}

	for _, other := range rolls {
		if other.IsNodePool() {
			rank = min(rank, status[other.Ref].rolloutRank(other))
		}
	}
	return rank
}

// rankByPace sorts the groups that share a pace first, so that no other comes between them when one is done. A scale-down comes last. It
// waits for the nodes of the other groups, so those must not wait for it.
func rankByPace(plan diff.Plan, change diff.Change) int {
	switch {
	case plan.SharesPace(change):
		return 0
	case len(change.Surplus()) == 0:
		return 1
	}
	return 2
}

// takeTurns makes each step wait for the one before it. The groups that share a pace have one turn, in the place of their first.
func takeTurns(steps []Step, plan diff.Plan) (ordered []Step) {
	var turns [][]Step
	shared := -1
	for _, step := range steps {
		switch {
		case !plan.SharesPace(step.Change):
			turns = append(turns, []Step{step})
		case shared < 0:
			shared = len(turns)
			turns = append(turns, []Step{step})
		default:
			turns[shared] = append(turns[shared], step)
		}
	}

	var previous []topology.Ref
	for _, turn := range turns {
		var refs []topology.Ref
		for i, step := range turn {
			if len(previous) > 0 {
				step.After = previous
				step.OrderReason = fmt.Sprintf("one group at a time: it comes after %s", previous[len(previous)-1])
			}
			if i > 0 {
				step.OrderReason = fmt.Sprintf("it shares the pace with %s, once one new worker is validated", turn[0].Change.Ref)
			}

			refs = append(refs, step.Change.Ref)
			ordered = append(ordered, step)
		}
		previous = topology.SortRefs(refs)
	}
	return ordered
}

// limitParallelism lets at most lanes steps run at once, by making step i wait for step i-lanes. It modifies steps in place.
func limitParallelism(steps []Step, lanes int) []Step {
	limit := fmt.Sprintf("%d groups at a time (quorate.dev/parallel-groups)", lanes)
	for i := 1; i < len(steps); i++ {
		step := &steps[i]
		if i < lanes {
			step.OrderReason = fmt.Sprintf("%s: in parallel with %s, after its first new node has passed", limit, steps[0].Change.Ref)
			continue
		}

		previous := steps[i-lanes].Change.Ref
		step.After = []topology.Ref{previous}
		step.OrderReason = fmt.Sprintf("%s: it comes after %s", limit, previous)
	}
	return steps
}

// orderControlPlane orders the control-plane groups by state (unhealthy first, etcd leaders last) and then by zone, and makes
// each wait for the previous one.
func orderControlPlane(groups []diff.Change, earlier []Step, status Status) []Step {
	slices.SortStableFunc(groups, func(a, b diff.Change) int {
		return cmp.Or(
			cmp.Compare(status[a.Ref].rolloutRank(a), status[b.Ref].rolloutRank(b)),
			strings.Compare(zoneOf(a), zoneOf(b)),
		)
	})

	chain := afterAll(groups, earlier, "instances are replaced only when everything else is in place")
	for i := range chain {
		step := &chain[i]
		step.Zone = zoneOf(step.Change)
		if i > 0 {
			previous := chain[i-1]
			step.After = []topology.Ref{previous.Change.Ref}
			step.OrderReason = fmt.Sprintf("one control-plane zone at a time: %s comes after %s", step.Zone, previous.Zone)
			if step.Zone == previous.Zone {
				step.OrderReason = fmt.Sprintf("one control-plane instance at a time: %s comes after %s",
					step.Change.Ref, previous.Change.Ref)
			}
		}

		if rankReason := status[step.Change.Ref].rankReason(step.Change); rankReason != "" && len(chain) > 1 {
			step.OrderReason += "; " + rankReason
		}
	}
	return chain
}
