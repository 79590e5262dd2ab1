package rollout

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// findWorkloadCause returns a cause if an evicted workload is overdue, fails on the group's new nodes or does not fit them, and
// works on old ones.
func (t *Tracker) findWorkloadCause(group trackedGroup) Cause {
	for _, subject := range slices.Sorted(maps.Keys(t.problems)) {
		workload, wasEvicted := strings.CutPrefix(subject, evictedPrefix)
		if wasEvicted && t.isOverdue(subject) && t.failsOnlyOn(t.listNewNodes(group), workload) {
			since, _ := t.timeLimit(subject)
			return Cause{Problem: t.problems[subject], Since: since}
		}
	}
	return Cause{}
}

// listNewNodes returns, by name, the Ready workers that a group's attempt has brought.
func (t *Tracker) listNewNodes(group trackedGroup) map[string]kube.Node {
	nodes := map[string]kube.Node{}
	for _, instance := range topology.ActiveInstances(group.Ref, t.in.Instances) {
		isNew := t.in.IsFromAttempt(instance) && (group.Halted || instance.Template == group.Template)
		node := t.node(instance.ID)
		if isNew && instance.Role == topology.Worker && node.Ready {
			nodes[node.Name] = node.InZone(instance.Zone)
		}
	}
	return nodes
}

// failsOnlyOn reports whether a workload has no ready pod on the nodes, and its failures have no other explanation.
func (t *Tracker) failsOnlyOn(nodes map[string]kube.Node, workload string) bool {
	isOnThem := func(pod kube.Pod) bool { return nodes[pod.Node].Ready }
	ready := t.ledger.Workloads[workload].Ready
	if len(nodes) == 0 || slices.ContainsFunc(ready, isOnThem) {
		return false
	}

	var old []kube.Node
	for id := range t.Record.Baseline.Instances {
		if node := t.node(id); node.Ready {
			old = append(old, node)
		}
	}

	isBlamed := false
	for _, pod := range t.ledger.ListFailingSuccessors(workload) {
		failsOnOldNode := t.Record.Baseline.Instances[t.ledger.Nodes[pod.Node].Instance] && !pod.Starting
		switch {
		case failsOnOldNode:
			return false
		case isOnThem(pod) && len(ready) > 0:
			isBlamed = true
		case pod.Node == "" && pod.Placement.FitsAny(old) && !pod.Placement.FitsAny(slices.Collect(maps.Values(nodes))):
			isBlamed = true
		}
	}
	return isBlamed
}

// hasWorkloadRecovered reports whether the workload for which a group has halted no longer speaks against its new nodes. Pods that have
// returned to old nodes do not show that.
func (t *Tracker) hasWorkloadRecovered(group topology.Ref) bool {
	workload := t.Record.Causes[group].IgnoreAs
	if workload == "" || !t.in.Mode.AppliesPlan() || t.AwaitEvidence().IsSet() {
		return false
	}

	pods, exists := t.ledger.Workloads[workload]
	if t.isIgnored(workload) || !exists {
		return true
	}

	nodes := t.listNewNodes(t.findGroup(group))
	isValidated := t.Record.Watches[evictedPrefix+workload] == nil
	return isValidated && slices.ContainsFunc(pods.Ready, func(pod kube.Pod) bool { return nodes[pod.Node].Ready })
}
