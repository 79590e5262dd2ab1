package health

import (
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// An Observation is what AWS, etcd and Kubernetes say of a cluster, and what Quorate is doing to it.
type Observation struct {
	// Cluster has the time, the instances, the nodes and the pods. Only the system-critical pods are read.
	Cluster
	// Groups are the Auto Scaling groups that AWS has.
	Groups []topology.AutoScalingGroup
	// Rolling has the time limits of the groups. It may be nil.
	Rolling map[topology.Ref]topology.RollingUpdate

	// ControlPlane is empty if there is none, or if it was not observed for lack of credentials.
	ControlPlane []ControlPlaneNode
	Etcd         []EtcdCluster
	// KubernetesError is why the API did not answer. Nodes and Pods are ignored then.
	KubernetesError string
	// NoKubernetesAccess and NoEtcdAccess are set if Quorate has no credentials.
	NoKubernetesAccess, NoEtcdAccess bool
	// FailingCheck is a check of quorate.yaml that passed before the latest rollout, and fails now.
	FailingCheck condition.Condition

	Intent Intent
}

// Intent is what Quorate does to a cluster on purpose.
type Intent struct {
	// Downtime is set while the cluster is being stopped, is stopped, or is being restored or deleted.
	Downtime condition.Condition
	// Changing is set from the first step of a change until it is verified.
	Changing bool
	// ReplacesControlPlane is set while that change may take control-plane nodes out.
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
	// Faults are what AWS and etcd know to be wrong with it. A member whose health is unknown is no fault.
	Faults []condition.Condition
	// IsNew says that only the manifests have it: it has no instance, and etcd lists none of its members.
	IsNew bool
	// HasVolumes says that its instance has all its etcd volumes attached.
	HasVolumes bool
	// SilentIn names an etcd cluster that has quorum, and whose member on this node does not answer.
	SilentIn string
}

// An EtcdCluster is main, events or cilium.
type EtcdCluster struct {
	Quorum
	// Down counts the voters that are known to be unhealthy.
	Down int
	// Unreachable is why the health of some member is unknown; empty if that of all is known.
	Unreachable string
	// HasLeader is set if a majority agrees on one. Members that are yet to be added count as down, so that proves more than the counts.
	HasLeader bool
	// Leaderless is set if the members that answer have no leader. NoSpace is etcd's alarm of that name.
	Leaderless, NoSpace bool
}
