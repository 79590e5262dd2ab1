package health

import (
	"net/netip"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A Node is the observed state of the control-plane node of one Auto Scaling group.
type Node struct {
	Group topology.Ref
	Zone  string
	// Instance is the ID of the group's only live EC2 instance. It is empty if the group has none, or several.
	Instance string
	// Address is the private IP address of the instance; zero while it is unknown.
	Address  netip.Addr
	Launched time.Time
	// Leaving is when Quorate began to take the instance out of service; zero if it has not.
	Leaving time.Time

	// FailedChecks lists the readiness checks that fail in AWS: instance in service, volumes attached, targets healthy.
	FailedChecks []condition.Condition
	// Problems are those in AWS, etcd and Kubernetes that its removal from service did not cause.
	Problems []condition.Condition
	// NotReady is FailedChecks plus the checks that fail in etcd and Kubernetes. It is empty if the node is ready.
	NotReady []condition.Condition
	// Faults lists the problems in AWS that Quorate did not cause itself, and the etcd members that are known to be unhealthy. A
	// member of unknown health is not a fault.
	Faults []condition.Condition
	// silentMembers lists the members of unknown health whose etcd cluster has quorum without them.
	silentMembers []condition.Condition

	// Balancers has the state of the instance at each of its load balancers.
	Balancers []Balancer
	// Members are the etcd members on the node, sorted by etcd cluster.
	Members []Member

	// Spec is the group as it is expected to be, without its boot files.
	Spec topology.AutoScalingGroup
	// awsProblems are the problems in AWS that Quorate did not cause. volumeProblems is the subset about etcd volumes.
	awsProblems, volumeProblems []condition.Condition
	// removalEffects are the results of Quorate taking the instance out of service, such as its deregistration from load
	// balancers. They keep the node from being ready, but are not faults.
	removalEffects []condition.Condition

	// KubeNode is the instance's Node object, and KubeProblem says why it is not Ready. Both are zero without access to
	// Kubernetes.
	KubeNode    kube.Node
	KubeProblem condition.Condition
	// Checks are the results of independent health checks. They are only collected for a node that has a problem.
	Checks []Check
	// HasReadyAfterTag reports that the instance is tagged with how long it took to become ready.
	HasReadyAfterTag bool
	// Transfers are the attempts to move etcd leadership off the instance.
	Transfers actual.TransferAttempts
}

// A Member is one etcd member on a control-plane node, with its observed health.
type Member struct {
	Etcd, Name string
	Volume     topology.Ref
	// Attached reports that the volume is attached to the instance.
	Attached bool
	Health   topology.MemberHealth
	// Reason says what keeps the member from being healthy.
	Reason  string
	Learner bool
	// RaftLag is how many raft log entries the member has yet to apply. It is 0 if the member did not answer.
	RaftLag uint64
	// IsLeader is true for the member that a majority agrees on as its leader.
	IsLeader bool
}

// A Balancer is a load balancer in front of the instance.
type Balancer struct {
	Name  string
	State Registration
	// Healthy is set while the instance is healthy there.
	Healthy bool
	// HealthyInOtherZones counts healthy instances in other zones.
	HealthyInOtherZones int
}

// Registration is the registration state of an instance at a load balancer.
type Registration int

// The registration states. An instance counts as Registered unless it is known to be draining or out.
const (
	Registered   Registration = iota
	Draining                  // gets no new connections; open ones may finish
	Deregistered              // not registered
)

// Ready reports whether the node is ready in AWS, etcd and Kubernetes.
func (n Node) Ready() bool { return len(n.NotReady) == 0 }

// IsUnobservable reports whether the node is not ready only because it could not be observed.
func (n Node) IsUnobservable() bool {
	return !n.Ready() && !slices.ContainsFunc(n.NotReady, func(c condition.Condition) bool { return !c.IsUnobservable() })
}

// FirstSymptom returns the node's first fault, or else a member that is silent while the others have quorum, or zero. A symptom
// does not prove that the node is broken, but no other node can be replaced while it lasts.
func (n Node) FirstSymptom() condition.Condition {
	return condition.First(slices.Concat(n.Faults, n.silentMembers)...)
}

// HostsUnreachableLeader reports whether a member on the node leads its etcd cluster, and does not answer Quorate.
func (n Node) HostsUnreachableLeader() bool {
	return slices.ContainsFunc(n.Members, func(m Member) bool { return m.IsLeader && m.Health == topology.MemberUnknown })
}

// IsNotReadyInKubernetes reports whether the node is NotReady or has not joined. It is false if Kubernetes does not answer.
func (n Node) IsNotReadyInKubernetes() bool {
	return n.KubeProblem.Is(condition.NodeNotReady, condition.NodeNotJoined)
}

// LedEtcdClusters lists the etcd clusters whose leader is on this node.
func (n Node) LedEtcdClusters() []string {
	var led []string
	for _, m := range n.Members {
		if m.IsLeader {
			led = append(led, m.Etcd)
		}
	}
	return led
}

// HostsMember reports whether the named member of an etcd cluster is on the node.
func (n Node) HostsMember(etcd, member string) bool {
	return slices.ContainsFunc(n.Members, func(m Member) bool { return m.Etcd == etcd && m.Name == member })
}

// HasVolumes reports that the node has an instance, with all its etcd volumes attached.
func (n Node) HasVolumes() bool {
	return n.Instance != "" && !slices.ContainsFunc(n.Members, func(m Member) bool { return !m.Attached })
}
