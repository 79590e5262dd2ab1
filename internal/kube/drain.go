package kube

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// KeptPods are the pods, as NAMESPACE/NAME, that a drain keeps until other pods of their workloads are ready.
type KeptPods struct {
	// LastReplicas are the last ready pods of their workloads.
	LastReplicas []string
	// LaterWaves wait for the successors of the pods before them, unless a PodDisruptionBudget sets their pace.
	LaterWaves []string
}

// All returns the pods of both lists.
func (k KeptPods) All() []string { return slices.Concat(k.LastReplicas, k.LaterWaves) }

// DrainBlocker is something that would block the draining of nodes.
type DrainBlocker struct {
	// Budget is NAMESPACE/NAME of the blocking PodDisruptionBudget. It is empty if the pod has no controller or several budgets.
	Budget string
	// Pods lists the affected pods on the nodes to drain, as NAMESPACE/NAME, sorted.
	Pods []string
	// Permanent means that waiting does not help: a person has to change something.
	Permanent bool
	Reason    string
}

func (b DrainBlocker) String() string {
	what := "pod " + b.Pods[0]
	if b.Budget != "" {
		what = "PodDisruptionBudget " + b.Budget
	}
	if len(b.Pods) > 1 || b.Budget != "" {
		what += fmt.Sprintf(" (pods %s)", printable.JoinFirst(b.Pods, 3, ", "))
	}
	return what + ": " + b.Reason
}

// A NodeGroup is a set of nodes that are drained with the same settings.
type NodeGroup struct {
	Nodes    []Node
	Settings topology.RollingUpdate
	// Damaged has the instance IDs of the nodes that a revert or a fix replaces before all others. The successors of their unready
	// pods are expected to become ready.
	Damaged map[string]bool
}
