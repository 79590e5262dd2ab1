package order

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// A Status holds the state that decides the rollout order, by Auto Scaling group. A missing group has the zero state.
type Status map[topology.Ref]Node

// A Node is the state of a control-plane group's instance. For other groups, only Leaving and RolloutInProgress are used.
type Node struct {
	// Unhealthy describes what is wrong with the node. It is empty if the node is healthy.
	Unhealthy string
	// Leaving is true if the instance has already been taken out of service to be replaced.
	Leaving bool
	// RolloutInProgress is true from the start of a group's rollout until its new instances have proven healthy.
	RolloutInProgress bool
	// LedEtcdClusters lists the etcd clusters whose leader runs on the node, sorted.
	LedEtcdClusters []string
}

// rolloutRank returns the node's position in a rollout, lowest first. An unhealthy node goes first, because replacing it costs
// the least and may repair it. Replacements in progress are finished next. An etcd leader goes last, so that leadership moves
// only once.
func (n Node) rolloutRank() int {
	switch {
	case n.Unhealthy != "":
		return 0
	case n.Leaving:
		return 1
	case n.RolloutInProgress:
		return 2
	case len(n.LedEtcdClusters) == 0:
		return 3
	}
	return 4
}

// rankReason explains the node's position in a rollout. It returns "" if only its zone decided.
func (n Node) rankReason() string {
	switch {
	case n.Unhealthy != "":
		return "it is unhealthy: " + n.Unhealthy
	case n.Leaving, n.RolloutInProgress:
		return "its replacement has begun"
	case len(n.LedEtcdClusters) > 0:
		return "it leads etcd " + strings.Join(n.LedEtcdClusters, " and ")
	}
	return ""
}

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

// orderRollouts orders the control-plane groups one at a time, followed by the other groups role by role. Up to parallel groups
// of the same role are rolled at once.
func orderRollouts(rolls []diff.Change, earlier []Step, status Status, parallel int) []Step {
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
				cmp.Compare(scaleDownRank(a), scaleDownRank(b)),
			)
		})

		next := limitParallelism(afterAll(byRole[role], earlier, why), parallel)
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
	rank := status[change.Ref].rolloutRank()
	for _, other := range rolls {
		if change.ReplacesKarpenterNodes() && other.IsNodePool() {
			rank = min(rank, status[other.Ref].rolloutRank())
		}
	}
	return rank
}

// scaleDownRank sorts a scale-down last. It waits for the nodes of the other groups, so those must not wait for it.
func scaleDownRank(change diff.Change) int {
	if len(change.Surplus()) > 0 {
		return 1
	}
	return 0
}

// limitParallelism lets at most lanes steps run at once, by making step i wait for step i-lanes. It modifies steps in place.
func limitParallelism(steps []Step, lanes int) []Step {
	limit := "one group at a time"
	if lanes > 1 {
		limit = fmt.Sprintf("%d groups at a time (quorate.dev/parallel-groups)", lanes)
	}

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
			cmp.Compare(status[a.Ref].rolloutRank(), status[b.Ref].rolloutRank()),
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

		if rankReason := status[step.Change.Ref].rankReason(); rankReason != "" && len(chain) > 1 {
			step.OrderReason += "; " + rankReason
		}
	}
	return chain
}

// StatusOf returns the facts that determine which control-plane node is replaced first.
func StatusOf(controlPlane health.ControlPlane) Status {
	hasSymptoms := slices.ContainsFunc(controlPlane.Nodes, func(node health.Node) bool { return node.FirstSymptom().IsSet() })

	status := Status{}
	for _, node := range controlPlane.Nodes {
		state := Node{Leaving: !node.Leaving.IsZero(), LedEtcdClusters: node.LedEtcdClusters()}

		// The first node must be one for which the gate can open. A symptom closes it for all others, and a node that is only not
		// Ready closes it for the healthy ones.
		if symptom := node.FirstSymptom(); symptom.IsSet() {
			state.Unhealthy = symptom.String()
		} else if node.IsNotReadyInKubernetes() && !hasSymptoms {
			state.Unhealthy = node.KubeProblem.String()
		}
		status[node.Group] = state
	}
	return status
}
