package rollout

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// LostLabels says what a plan's changes in place do to the workloads that select node labels.
type LostLabels struct {
	// Warnings describe each workload with a pod whose node no longer matches its selector or affinity.
	Warnings []string
	// Stranded names those of them that run, and would be left with no node at all.
	Stranded []string
}

// FindLostLabels compares the pods with the labels that their nodes have once the plan is applied. nodes are by instance ID.
func FindLostLabels(plan diff.Plan, nodes map[string]kube.Node, pods []kube.Pod) (lost LostLabels) {
	before := map[string]kube.Node{} // by name
	for _, node := range nodes {
		before[node.Name] = node
	}
	after, unfinished := predictLabels(plan, nodes)
	remaining := slices.Collect(maps.Values(after))

	fits := map[string]bool{} // by workload
	for _, pod := range pods {
		losesNode := pod.Node != "" && pod.Placement.Selects(before[pod.Node]) && !pod.Placement.Selects(after[pod.Node])
		if !losesNode || pod.Terminating {
			continue
		}

		if _, isListed := fits[pod.Workload]; !isListed {
			fits[pod.Workload] = pod.Placement.FitsAny(remaining)
			lost.Warnings = append(lost.Warnings, describeLostLabel(pod, fits[pod.Workload]))
		}

		// A pod that an unfinished change has started must not hold up the revert of that change.
		isEstablished := pod.Ready && !hasStartedFor(pod, unfinished[pod.Node])
		if isEstablished && !fits[pod.Workload] && !slices.Contains(lost.Stranded, pod.Workload) {
			lost.Stranded = append(lost.Stranded, pod.Workload)
		}
	}
	return lost
}

// predictLabels returns the nodes with their planned labels, and the changes that they have now, both by the name of the node.
func predictLabels(plan diff.Plan, nodes map[string]kube.Node) (map[string]kube.Node, map[string]topology.Relabel) {
	after := map[string]kube.Node{}
	for _, node := range nodes {
		after[node.Name] = node
	}

	unfinished := map[string]topology.Relabel{}
	for _, change := range plan.Changes {
		for _, instance := range change.Relabeled {
			if node, hasJoined := nodes[instance.ID]; hasJoined {
				node.Labels = instance.Labels.Apply(node.Labels)
				after[node.Name] = node
				unfinished[node.Name] = instance.Relabel
			}
		}
	}
	return after, unfinished
}

func describeLostLabel(pod kube.Pod, fitsElsewhere bool) string {
	consequence := "its pods keep running, but no node would accept a successor"
	switch {
	case pod.PerNode:
		consequence = "Kubernetes deletes its pods from those nodes"
	case fitsElsewhere:
		consequence = "its pods keep running, and their successors go to other nodes"
	}
	return fmt.Sprintf("%s selects a label that goes away, as on node %s: %s", pod.Workload, pod.Node, consequence)
}
