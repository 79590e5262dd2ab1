package rollout

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// findShortGroup returns a wait for the first worker group that must take over from the surplus nodes, and has fewer Ready nodes
// than its minimum. It returns zero if there is none. A running instance without a Ready node does not count.
func (r *Removals) findShortGroup() condition.Condition {
	ready := map[topology.Ref]int{}
	for id, instance := range r.instances {
		if r.node(id).Ready && r.record.IsValidated(id) && r.in.Dispositions[id] != groupstatus.Remove {
			ready[instance.Owner()]++
		}
	}

	for _, group := range r.plan.groups {
		runsPods := group.Role != topology.ControlPlane && group.Role != topology.Bastion
		if runsPods && ready[group.Ref] < group.Min && r.mustTakeOver(group.Ref) {
			why := fmt.Sprintf("%s has only %d of %d Ready nodes", group.Ref, ready[group.Ref], group.Min)
			since := r.record.Removal.ShortSince
			return condition.Of(condition.WorkersStayFirst, "why", why).WithPeriod(since, since.Add(group.Limit))
		}
	}
	return condition.Condition{}
}

// mustTakeOver reports whether the removal relies on a group: its nodes would accept a pod of a surplus node, and either the
// rollout creates or changes the group, or no remaining worker accepts that pod.
func (r *Removals) mustTakeOver(ref topology.Ref) bool {
	to, _ := topology.Find[topology.AutoScalingGroup](r.in.Expected(), ref)
	_, exists := r.in.Have().Get(ref)
	isInRollout := r.record.Touched[ref] || !exists

	workers := slices.DeleteFunc(r.remainingNodes(), func(node kube.Node) bool {
		return r.instances[node.Instance].Role != topology.Worker
	})

	for id, instance := range r.instances {
		if r.in.Dispositions[id] != groupstatus.Remove {
			continue
		}

		from, _ := topology.Find[topology.AutoScalingGroup](r.in.Have(), instance.Owner())
		var successors []kube.Node
		for _, zone := range to.Zones {
			successors = append(successors, r.node(id).Successor(from, to, zone))
		}

		for _, placement := range r.listPlacements(id) {
			if placement.FitsAny(successors) && (isInRollout || !placement.FitsAny(workers)) {
				return true
			}
		}
	}
	return false
}

// listPlacements returns the placements of the pods of an instance. The first stands for Jobs, and for pods that are yet to come.
func (r *Removals) listPlacements(id string) []kube.Placement {
	placements := []kube.Placement{kube.Tolerating(r.node(id))}
	for _, pod := range r.ledger.ListReadyPods(r.node(id).Name) {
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

		// A surge that has yet to launch must not be left behind.
		minimum := in.MinSize(group)
		if in.CountSurge(group.Ref()) > 0 {
			minimum = in.Facts.Desired[group.Ref()]
		}

		if count := in.CountInService(group.Ref()); count < minimum {
			wait := condition.Of(condition.GroupShort, "group", group.Ref(), "count", count, "least", minimum)
			short = append(short, wait.WithSubject(group.Ref()))
		}
	}
	return short
}
