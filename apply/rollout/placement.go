package rollout

import (
	"slices"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// findPlacementProblems records a problem for each new worker whose taints or labels exclude a pod of the nodes that it
// replaces. Watching evicted pods would show this too late: they move to the group's other old nodes until the last one is
// drained.
func (t *Tracker) findPlacementProblems() {
	for _, m := range t.in.Members() {
		isNew := t.isUnvalidated(m.ID) && !t.in.Old[m.ID] && t.findGroup(m.Group).ReplacesInstances
		if m.Role != topology.Worker || !isNew || !t.in.Nodes[m.ID].Ready {
			continue
		}
		if p, found := t.findStrandedPod(m); found {
			t.addProblem(m.ID, p)
		}
	}
}

// findStrandedPod finds a pod on an old node of the new instance's group that fits neither on the new instance nor on any
// remaining node.
func (t *Tracker) findStrandedPod(m topology.Instance) (Problem, bool) {
	replaced := map[string]kube.Node{}
	others := []kube.Node{}
	for id, other := range t.instances {
		switch node, joined := t.in.Nodes[id]; {
		case !joined:
		case t.in.Old[id] && t.groupOf(other).Ref == m.Group:
			replaced[node.Name] = node
		default:
			others = append(others, node)
		}
	}
	successor := t.in.Nodes[m.ID]
	for _, pod := range t.in.Pods {
		old, onOldNode := replaced[pod.Node]
		mustMove := onOldNode && pod.Controller != "" && pod.Ready
		if !mustMove || t.isIgnored(pod.Workload) {
			continue
		}
		fits := func(n kube.Node) bool { return pod.Placement.RejectionReason(n) == "" }
		// A pod that does not fit on its current node would be stranded by any drain, so the new template is not at fault.
		if why := pod.Placement.RejectionReason(successor.WithLocationOf(old)); why != "" && fits(old) && !slices.ContainsFunc(others, fits) {
			return Problem{
				Text:  "pod " + pod.Name + " cannot move to the new node " + successor.Name + " or to another group: " + why,
				Short: pod.Workload + " does not fit on new nodes", IgnoreAs: pod.Workload,
			}, true
		}
	}
	return Problem{}, false
}
