package order

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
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
	// LeadsEtcdManager is true if an etcd-manager on the node directs those on the others.
	LeadsEtcdManager bool
}

// StatusOf returns the facts that determine which control-plane node is replaced first.
func StatusOf(controlPlane health.ControlPlane) Status {
	hasSymptoms := slices.ContainsFunc(controlPlane.Nodes, func(node health.Node) bool { return node.FirstSymptom().IsSet() })

	status := Status{}
	for _, node := range controlPlane.Nodes {
		state := Node{
			Leaving:          !node.Leaving.IsZero(),
			LedEtcdClusters:  node.LedEtcdClusters(),
			LeadsEtcdManager: controlPlane.LeadsEtcdManager(node),
		}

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

// rolloutRank returns the node's position in a rollout, lowest first. An unhealthy node goes first, because replacing it costs
// the least and may repair it. Replacements in progress are finished next. An etcd leader goes last, so that leadership moves
// only once. Only a node that starts an upgrade of etcd comes after it, because the gate would then delay each later node.
func (n Node) rolloutRank(change diff.Change) int {
	switch {
	case n.Unhealthy != "":
		return 0
	case n.Leaving:
		return 1
	case n.RolloutInProgress:
		return 2
	case n.startsEtcdUpgrade(change):
		return 5
	case len(n.LedEtcdClusters) == 0:
		return 3
	}
	return 4
}

// rankReason explains the node's position in a rollout. It returns "" if only its zone decided.
func (n Node) rankReason(change diff.Change) string {
	switch {
	case n.Unhealthy != "":
		return "it is unhealthy: " + n.Unhealthy
	case n.Leaving, n.RolloutInProgress:
		return "its replacement has begun"
	case n.startsEtcdUpgrade(change):
		return "its etcd-manager may restart the other members once it has the new release of etcd"
	case len(n.LedEtcdClusters) > 0:
		return "it leads etcd " + strings.Join(n.LedEtcdClusters, " and ")
	}
	return ""
}

// startsEtcdUpgrade reports whether the change gives the leading etcd-manager other releases of etcd, as an upgrade of kops does.
// See [health.ControlPlane.MayBeUpgrading].
func (n Node) startsEtcdUpgrade(change diff.Change) bool {
	if !n.LeadsEtcdManager {
		return false
	}

	have, _ := change.Have.(topology.AutoScalingGroup)
	want, _ := change.Want.(topology.AutoScalingGroup)
	return !slices.Equal(topology.EtcdReleases(have.BootFiles), topology.EtcdReleases(want.BootFiles))
}
