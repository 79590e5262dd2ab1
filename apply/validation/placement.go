package validation

import (
	"slices"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// findPlacementProblems reports new workers whose taints or labels keep out a pod of the nodes that they replace. Waiting for
// evicted pods would not show that in time: they move to the group's other old nodes, until the last one is drained.
func (t *Tracker) findPlacementProblems() {
	for _, m := range t.in.Members() {
		isNew := t.isStarting(m.ID) && !t.in.Old[m.ID] && t.group(m.Group).Replaces
		if m.Role != topology.Worker || !isNew || !t.in.Nodes[m.ID].Ready {
			continue
		}
		if p, found := t.findStrandedPod(m); found {
			t.addProblem(m.ID, p)
		}
	}
}

// findStrandedPod finds a pod on an old node of the instance's group that fits neither on the instance nor on a node that stays.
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
		old, moves := replaced[pod.Node]
		if !moves || pod.Controller == "" || !pod.Ready || t.ignores(pod.Workload) {
			continue
		}
		fits := func(n kube.Node) bool { return pod.Placement.Rejects(n) == "" }
		// A pod that does not fit where it is would be stranded by any drain, which is no fault of the new template.
		if why := pod.Placement.Rejects(successor.InPlaceOf(old)); why != "" && fits(old) && !slices.ContainsFunc(others, fits) {
			return Problem{
				Text:  "pod " + pod.Name + " cannot move to the new node " + successor.Name + " or to another group: " + why,
				Short: pod.Workload + " does not fit on new nodes", IgnoreAs: pod.Workload,
			}, true
		}
	}
	return Problem{}, false
}
