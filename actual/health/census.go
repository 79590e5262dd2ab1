package health

import (
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
)

// A Census lists the instances and nodes of one observation. A status counts from the census of its health report, so that it cannot
// call a node ready which that report has found to be down. It is small enough to keep for each cluster of a fleet.
type Census struct {
	// ListedAt is when AWS listed the instances. A probe of a healthy cluster does not ask AWS, so this can be long before the
	// nodes were read.
	ListedAt  time.Time
	Instances []topology.Instance
	// Sizes has the desired capacity of each group without its surge. Surges has the instances that a rollout has added to that.
	Sizes, Surges map[topology.Ref]int
	// EtcdVolumes has the volumes that exist. It is nil if the cluster has no control plane.
	EtcdVolumes map[topology.Ref]bool

	// Nodes has the state of each instance's node, by instance ID. It is nil if Kubernetes could not be read.
	Nodes map[string]NodeState
	// ControlPlane is empty if it was not observed.
	ControlPlane []Node
}

// A NodeState says what Kubernetes knows of an instance. It is empty if Kubernetes could not be read.
type NodeState string

// The values of [NodeState].
const (
	NodeReady    NodeState = "Ready"
	NodeNotReady NodeState = "NotReady"
	NodeMissing  NodeState = "Missing"
)

// TakeCensus returns the census of a state that was read from AWS at listedAt, and of the nodes.
func TakeCensus(state actual.State, listedAt time.Time, nodes actual.Nodes, controlPlane []Node) Census {
	census := Census{
		ListedAt:     listedAt,
		Instances:    state.Instances,
		Sizes:        map[topology.Ref]int{},
		Surges:       map[topology.Ref]int{},
		ControlPlane: controlPlane,
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](state.Topology) {
		ref := group.Ref()
		census.Sizes[ref] = state.SizeOf(ref)
		census.Surges[ref] = max(state.CountSurge(ref), state.CountExtra(ref))
	}

	if state.HasControlPlane() {
		census.EtcdVolumes = map[topology.Ref]bool{}
		for _, volume := range topology.EtcdVolumes(state.Topology) {
			census.EtcdVolumes[volume.Ref()] = true
		}
	}

	// An API that answers has at least its own node. Without any, the nodes were not listed.
	if nodes.AreKnown() && len(nodes.ByInstance) > 0 {
		census.Nodes = map[string]NodeState{}
		for id, node := range nodes.ByInstance {
			census.Nodes[id] = NodeNotReady
			if node.Ready {
				census.Nodes[id] = NodeReady
			}
		}
	}
	return census
}

// NodeOf returns the state of an instance's node.
func (c Census) NodeOf(instance string) NodeState {
	state, hasNode := c.Nodes[instance]
	if !hasNode && c.Nodes != nil {
		return NodeMissing
	}
	return state
}

// UpdatedBy returns the census with the nodes of a later one. It keeps its own instances if AWS listed them later, as when a probe
// has run beside a reconcile, or has observed nothing.
func (c Census) UpdatedBy(later Census) Census {
	if later.ListedAt.IsZero() {
		c.Nodes = nil
		c.ControlPlane = nil
		return c
	}
	if later.ListedAt.Before(c.ListedAt) {
		c.Nodes = later.Nodes
		return c
	}
	return later
}
