package rollout

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// updateCauses records, for each rolling group, the evidence against its new nodes that rolls it back. A group that has halted
// keeps its cause.
func (r *Record) updateCauses(a *assessment) {
	for _, group := range a.plan.groups {
		if group.RolloutStarted && !group.Halted {
			r.Causes[group.Ref] = cmp.Or(a.findInstanceCause(group), a.findWorkloadCause(group))
		}
	}

	maps.DeleteFunc(r.Causes, func(_ topology.Ref, c Cause) bool { return !c.Exists() })
}

// findInstanceCause returns a cause if more of the group's new instances are overdue than healthy, which points to the launch
// template.
//
// If the first new node never becomes Ready, that is 1 against 0, and the group rolls back. If the tenth does not, after 9 have been
// validated, it is more likely bad hardware. A rollback would drain those 9 working nodes once more.
func (a *assessment) findInstanceCause(group trackedGroup) Cause {
	if !group.RolloutStarted || !a.record.Active {
		return Cause{}
	}

	var overdue []string
	healthy := 0
	for _, instance := range topology.ActiveInstances(group.Ref, a.in.Instances) {
		isNew := instance.Template == group.Template && !a.record.Baseline.Instances[instance.ID]
		if !isNew {
			continue
		}

		switch s := a.subjects[instance.ID]; {
		case s.isOverdue:
			overdue = append(overdue, instance.ID)
		case a.record.Validated[instance.ID] && !s.isFailing:
			healthy++
		}
	}
	if len(overdue) <= healthy {
		return Cause{}
	}

	first := a.subjects[slices.Min(overdue)]
	return Cause{Problem: first.Problem, Instance: first.id, Since: first.since}
}

// RecordRefusal keeps AWS's reason for refusing a group's launch template, which is too long for the tag of its halt.
func (r *Record) RecordRefusal(group topology.Ref, why string) {
	r.Causes[group] = Cause{Problem: Problem{Text: why, Short: why}}
}

// RecordRollbackRefusal adds AWS's reason for refusing the earlier launch template to the cause of a group's halt.
func (r *Record) RecordRollbackRefusal(group topology.Ref, why string) {
	refusal := "AWS refuses the rollback: " + why

	cause := r.Causes[group]
	if cause.Exists() {
		cause.Text += "; " + refusal
	} else {
		cause.Problem = Problem{Text: refusal, Short: refusal}
	}
	r.Causes[group] = cause
}

// findWorkloadCause returns a cause if an evicted workload is overdue, fails on the group's new nodes or does not fit them, and
// has worked on old ones.
func (a *assessment) findWorkloadCause(group trackedGroup) Cause {
	for _, overdue := range a.subjects.list(func(s subject) bool { return s.isOverdue }) {
		workload, wasEvicted := strings.CutPrefix(overdue.id, evictedPrefix)
		if wasEvicted && a.failsOnlyOnNewNodes(group, workload) {
			return Cause{Problem: overdue.Problem, Since: overdue.since}
		}
	}
	return Cause{}
}

// listNewNodes returns, by name, the Ready workers that a group's attempt has brought.
func (a *assessment) listNewNodes(group trackedGroup) map[string]kube.Node {
	nodes := map[string]kube.Node{}
	for _, instance := range topology.ActiveInstances(group.Ref, a.in.Instances) {
		isNew := a.in.IsFromAttempt(instance) && (group.Halted || instance.Template == group.Template)
		node := a.node(instance.ID)
		if isNew && instance.Role == topology.Worker && node.Ready {
			nodes[node.Name] = node.InZone(instance.Zone)
		}
	}
	return nodes
}

// failsOnlyOnNewNodes reports whether a workload has no ready pod on a group's new nodes, and its failures have no other explanation.
func (a *assessment) failsOnlyOnNewNodes(group trackedGroup, workload string) bool {
	nodes := a.listNewNodes(group)
	isOnThem := func(pod kube.Pod) bool { return nodes[pod.Node].Ready }
	ready := a.ledger.Workloads[workload].Ready
	if len(nodes) == 0 || slices.ContainsFunc(ready, isOnThem) {
		return false
	}

	// A pod may wait for room in any full cluster. That speaks against the new nodes only if they are smaller than their predecessors.
	var old []kube.Node
	largeEnough := slices.Collect(maps.Values(nodes))
	for id := range a.record.Baseline.Instances {
		if node := a.node(id); node.Ready {
			old = append(old, node)
		}
		if a.instances[id].Owner() == group.Ref {
			largeEnough = slices.DeleteFunc(largeEnough, func(node kube.Node) bool { return node.IsSmallerThan(a.node(id)) })
		}
	}

	// A single replica may fail to start after any move, such as for its volume. It speaks against the node only if it crashes there.
	isReplicated := len(ready) > 0 || a.record.Workloads[workload].Ready > 1

	isBlamed := false
	for _, pod := range a.ledger.ListFailingSuccessors(workload) {
		failsOnOldNode := a.record.Baseline.Instances[a.ledger.Nodes[pod.Node].Instance] && !pod.Starting
		switch {
		case failsOnOldNode:
			return false
		case isOnThem(pod) && (isReplicated || pod.IsCrashing()):
			isBlamed = true
		case pod.Node == "" && pod.Placement.FitsAny(old) && !pod.Placement.FitsAny(largeEnough):
			isBlamed = true
		}
	}
	return isBlamed
}

// hasWorkloadRecovered reports whether the workload for which a group has halted no longer speaks against its new nodes. Pods that have
// returned to old nodes do not show that.
func (a *assessment) hasWorkloadRecovered(group trackedGroup, workload string) bool {
	if !a.in.Mode.AppliesPlan() || a.CheckPodsKnown().IsSet() {
		return false
	}

	pods, exists := a.ledger.Workloads[workload]
	if a.isIgnored(workload) || !exists {
		return true
	}

	nodes := a.listNewNodes(group)
	isValidated := a.record.Watches[evictedPrefix+workload] == nil
	return isValidated && slices.ContainsFunc(pods.Ready, func(pod kube.Pod) bool { return nodes[pod.Node].Ready })
}
