package rollout

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// findShortGroup returns a wait for the first worker group that must take over from the surplus nodes, and has fewer Ready nodes
// than its minimum. It returns zero if there is none. A running instance without a Ready node does not count.
func (t *Tracker) findShortGroup() condition.Condition {
	ready := map[topology.Ref]int{}
	for id, instance := range t.instances {
		if t.node(id).Ready && t.IsValidated(id) && !t.plan.surplus[id] {
			ready[instance.Owner()]++
		}
	}

	for _, group := range t.plan.groups {
		runsPods := group.Role != topology.ControlPlane && group.Role != topology.Bastion
		if runsPods && ready[group.Ref] < group.Min && t.mustTakeOver(group.Ref) {
			why := fmt.Sprintf("%s has only %d of %d Ready nodes", group.Ref, ready[group.Ref], group.Min)
			since := t.Record.Removal.ShortSince
			return condition.Of(condition.WorkersStayFirst, "why", why).WithPeriod(since, since.Add(group.Limit))
		}
	}
	return condition.Condition{}
}

// mustTakeOver reports whether the removal relies on a group: its nodes would accept a pod of a surplus node, and either the
// rollout creates or changes the group, or no remaining worker accepts that pod.
func (t *Tracker) mustTakeOver(ref topology.Ref) bool {
	to, _ := topology.Find[topology.AutoScalingGroup](t.in.Expected(), ref)
	_, exists := t.in.Have().Get(ref)
	isInRollout := t.Record.Touched[ref] || !exists

	workers := slices.DeleteFunc(t.remainingNodes(), func(node kube.Node) bool {
		return t.instances[node.Instance].Role != topology.Worker
	})

	for id, instance := range t.instances {
		if !t.plan.surplus[id] {
			continue
		}

		from, _ := topology.Find[topology.AutoScalingGroup](t.in.Have(), instance.Owner())
		var successors []kube.Node
		for _, zone := range to.Zones {
			successors = append(successors, t.node(id).Successor(from, to, zone))
		}

		for _, placement := range t.listPlacements(id) {
			if placement.FitsAny(successors) && (isInRollout || !placement.FitsAny(workers)) {
				return true
			}
		}
	}
	return false
}

// listPlacements returns the placements of the pods of an instance. The first stands for Jobs, and for pods that are yet to come.
func (t *Tracker) listPlacements(id string) []kube.Placement {
	placements := []kube.Placement{kube.Tolerating(t.node(id))}
	for _, pod := range t.ledger.ListReadyPods(t.node(id).Name) {
		placements = append(placements, pod.Placement)
	}
	return placements
}

// ListShortGroups returns a condition for each worker group with fewer instances in service than its desired minimum. It uses
// the plan's observation, so a group whose minimum was just raised counts as short until the next reconcile.
func ListShortGroups(in input.Cluster) []condition.Condition {
	var short []condition.Condition
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if group.Role == topology.ControlPlane {
			continue
		}

		minimum := in.MinSize(group)
		if count := in.CountInService(group.Ref()); count < minimum {
			wait := condition.Of(condition.GroupShort, "group", group.Ref(), "count", count, "least", minimum)
			short = append(short, wait.WithSubject(group.Ref()))
		}
	}
	return short
}
