package health

import (
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// An Observation is the state of a cluster according to AWS, etcd and Kubernetes, together with what Quorate is doing to it.
type Observation struct {
	// Cluster has the time, the instances, the nodes and the pods. Only the system-critical pods are read.
	Cluster
	// Groups are the observed Auto Scaling groups.
	Groups []topology.AutoScalingGroup
	// Desired is the desired capacity of each group.
	Desired map[topology.Ref]int
	// Workloads are the controllers of the system-critical pods.
	Workloads []kube.Workload
	// Rolling has each group's rolling update settings, which say how long a new instance may take to become ready. It may be
	// nil.
	Rolling map[topology.Ref]topology.RollingUpdate

	// ControlPlane is empty if there is none, or if it was not observed for lack of credentials.
	ControlPlane []ControlPlaneNode
	Etcd         []EtcdCluster
	// KubernetesError is the reason why the API did not respond. If it is set, Nodes, Pods and Workloads are ignored.
	KubernetesError string
	// NoKubernetesAccess and NoEtcdAccess are set if Quorate has no credentials.
	NoKubernetesAccess, NoEtcdAccess bool
	// FailingCheck describes a user's own health check, from quorate.yaml, that passed before the latest rollout, and fails now.
	FailingCheck condition.Condition

	Intent Intent
}

// Intent describes the changes that Quorate is deliberately making to a cluster.
type Intent struct {
	// Downtime is set while the cluster is being stopped, is stopped, or is being restored or deleted.
	Downtime condition.Condition
	// Changing is true from when Quorate starts to apply a change until it has verified the cluster's health afterwards.
	Changing bool
	// ReplacesControlPlane is set while that change may take control-plane nodes out of service.
	ReplacesControlPlane bool
}

// A ControlPlaneNode is the instance of one control-plane group.
type ControlPlaneNode struct {
	Group topology.Ref
	Zone  string
	// Instance is empty if the group has none.
	Instance string
	Launched time.Time
	// Leaving is when Quorate began to take it out of service; zero if it did not.
	Leaving time.Time
	// Faults are the problems that AWS and etcd report for the node. An etcd member with unknown health is not a fault.
	Faults []condition.Condition
	// IsNew is true if the node only exists in the manifests: it has no instance, and etcd lists none of its members.
	IsNew bool
	// HasVolumes is true if all of the node's etcd volumes are attached to its instance.
	HasVolumes bool
	// UnresponsiveInEtcd names an etcd cluster that has quorum, and whose member on this node does not answer.
	UnresponsiveInEtcd string
}

// An EtcdCluster is the observed state of one etcd cluster: main, events or cilium.
type EtcdCluster struct {
	Quorum
	// Down counts the voters that are known to be unhealthy.
	Down int
	// Unreachable is the reason why a member's health is unknown. It is empty if the health of all members is known.
	Unreachable string
	// HasLeader is set if a majority agrees on a leader. This is stronger evidence of quorum than the counts, in which members
	// that have not been added yet count as down.
	HasLeader bool
	// Leaderless is set if the members that answer have no leader. NoSpace is etcd's alarm of that name.
	Leaderless, NoSpace bool
}
