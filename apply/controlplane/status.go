package controlplane

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A Status is the state of the control plane at one moment. It combines the instances in AWS, the members in etcd and the nodes
// in Kubernetes.
type Status struct {
	At time.Time
	// Nodes has one entry for each desired control-plane group, sorted by zone and name.
	Nodes []Node
	// Etcd is one report for each etcd cluster, sorted by name.
	Etcd []etcdclient.Report

	facts Facts
	// kubeNodes are the Kubernetes nodes by instance ID; nil without access to Kubernetes. kubeError is set if listing them
	// failed.
	kubeNodes map[string]kube.Node
	kubeError string
	// probeTargets are the addresses at which the etcd members were probed.
	probeTargets []etcdclient.Cluster
	// rolling holds the rolling-update settings of each group.
	rolling map[topology.Ref]topology.RollingUpdate
	// probedAt is when etcd was probed, by the local clock. The age of the status counts from it.
	probedAt time.Time
}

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
	// NotReady is FailedChecks plus the checks that fail in etcd and Kubernetes. It is empty if the node is ready.
	NotReady []condition.Condition
	// Faults lists the problems in AWS that Quorate did not cause itself, and the etcd members that are known to be unhealthy. A
	// member of unknown health is not a fault.
	Faults []condition.Condition
	// Balancers has the state of the instance at each of its load balancers.
	Balancers []rollout.Balancer
	// Members are the etcd members on the node, sorted by etcd cluster.
	Members []Member

	wanted topology.AutoScalingGroup
	// awsProblems are the problems in AWS that Quorate did not cause. volumeProblems is the subset about etcd volumes.
	awsProblems, volumeProblems []condition.Condition
	// removalEffects are the results of Quorate taking the instance out of service, such as its deregistration from load
	// balancers. They keep the node from being ready, but are not faults.
	removalEffects []condition.Condition
	// kubeNode is the instance's Node object, and kubeProblem says why it is not Ready. Both are zero without access to
	// Kubernetes.
	kubeNode    kube.Node
	kubeProblem condition.Condition
	// healthChecks are the results of independent health checks. They are only collected for a node that has a problem.
	healthChecks []repair.HealthCheck
	// hasReadyAfterTag reports that the instance is tagged with how long it took to become ready.
	hasReadyAfterTag bool
	// transfers are the attempts to move etcd leadership off the instance.
	transfers TransferAttempts
}

// A Member is one etcd member on a control-plane node, with its observed health.
type Member struct {
	Etcd, Name string
	Volume     topology.Ref
	// Attached reports that the volume is attached to the instance.
	Attached bool
	Health   quorum.Health
	// Reason says what keeps the member from being healthy.
	Reason  string
	Learner bool
	// RaftLag is how many raft log entries the member has yet to apply. It is 0 if the member did not answer.
	RaftLag uint64
	// IsLeader is true for the member that a majority agrees on as its leader.
	IsLeader bool

	// port is the client port, and peer is the host and port of the peer URL.
	port uint16
	peer string
}

// Ready reports whether the node is ready in AWS, etcd and Kubernetes.
func (n Node) Ready() bool { return len(n.NotReady) == 0 }

// IsUnobservable reports whether the node is not ready only because it could not be observed.
func (n Node) IsUnobservable() bool {
	return !n.Ready() && !slices.ContainsFunc(n.NotReady, func(c condition.Condition) bool { return !c.IsUnobservable() })
}

// isNotReadyInKubernetes reports whether the node is NotReady or has not joined. It is false if Kubernetes does not answer.
func (n Node) isNotReadyInKubernetes() bool {
	return n.kubeProblem.Code == condition.NodeNotReady || n.kubeProblem.Code == condition.NodeNotJoined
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

func (n Node) hostsMember(etcd, member string) bool {
	return slices.ContainsFunc(n.Members, func(m Member) bool { return m.Etcd == etcd && m.Name == member })
}

// Ready reports whether all control-plane nodes are ready and the Kubernetes API accepts writes.
func (s Status) Ready() bool {
	return !s.ReadOnly() && !slices.ContainsFunc(s.Nodes, func(n Node) bool { return !n.Ready() })
}

// HasHealthyMember reports whether at least one etcd member was observed to be healthy.
func (s Status) HasHealthyMember() bool {
	return slices.ContainsFunc(s.Etcd, func(r etcdclient.Report) bool {
		return slices.ContainsFunc(r.Members, func(m quorum.Member) bool { return m.Health == quorum.Healthy })
	})
}

// Order returns the facts that determine which control-plane node is replaced first.
func (s Status) Order() order.Status {
	status := order.Status{}
	for _, n := range s.Nodes {
		node := order.Node{Leaving: !n.Leaving.IsZero(), LedEtcdClusters: n.LedEtcdClusters()}
		if len(n.Faults) > 0 {
			node.Unhealthy = n.Faults[0].String()
		} else if n.isNotReadyInKubernetes() { // it blocks the replacement of all other nodes, and replacing it may help
			node.Unhealthy = n.kubeProblem.String()
		}
		status[n.Group] = node
	}
	return status
}

// Quorum returns, for each etcd cluster, whether it has quorum as it is now, with the vote counts.
func (s Status) Quorum() []quorum.Verdict {
	var verdicts []quorum.Verdict
	for _, report := range s.Etcd {
		verdicts = append(verdicts, quorum.Decide(report.Cluster, func(quorum.Member) bool { return false }))
	}
	return verdicts
}

// isStale reports whether the status is too old to justify an AWS call that removes capacity. The authorization for such a call
// expires [awsapi.PermitTTL] after the probe, and half of that time is reserved for the call itself.
func (s Status) isStale() bool { return time.Since(s.probedAt) > awsapi.PermitTTL/2 }

// findNode returns the node of a group, or the zero Node.
func (s Status) findNode(group topology.Ref) Node {
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Group == group }); i >= 0 {
		return s.Nodes[i]
	}
	return Node{}
}

// deriveReadiness fills in the exported readiness and health fields of all nodes and members. Call it after all checks.
func (s Status) deriveReadiness() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		n.FailedChecks = slices.Concat(n.awsProblems, n.removalEffects)
		n.NotReady = s.notReadyReasons(*n)
		n.Faults = s.findFaults(*n)
		for j := range n.Members {
			s.setMemberHealth(&n.Members[j])
		}
	}
}

// setMemberHealth copies the probe result of a member from the report of its etcd cluster.
func (s Status) setMemberHealth(m *Member) {
	for _, r := range s.Etcd {
		if r.Name != m.Etcd {
			continue
		}
		m.Reason = r.Reasons[m.Name]
		m.RaftLag = r.RaftLag[m.Name]
		m.IsLeader = r.Leader != "" && r.Leader == m.Name
		for _, reported := range r.Members {
			if reported.Name == m.Name {
				m.Health = reported.Health
				m.Learner = reported.Learner
			}
		}
	}
}

// notReadyReasons returns everything that keeps a node from being ready, including Quorate's own removal of it from service.
func (s Status) notReadyReasons(n Node) []condition.Condition {
	return append(s.nodeProblems(n), n.removalEffects...)
}

// nodeProblems returns the problems of a node in AWS, etcd and Kubernetes, without those that its removal from service caused.
func (s Status) nodeProblems(n Node) []condition.Condition {
	reasons := slices.Concat(n.awsProblems, s.memberProblems(n))
	if n.kubeProblem.Code != "" {
		reasons = append(reasons, n.kubeProblem)
	}
	return reasons
}

// memberProblems returns a condition for each etcd member on the node that is not a healthy voter.
func (s Status) memberProblems(n Node) []condition.Condition {
	var reasons []condition.Condition
	for _, r := range s.Etcd {
		for _, member := range r.Members {
			switch {
			case !n.hostsMember(r.Name, member.Name):
			case member.Learner:
				reasons = append(reasons, condition.Of(condition.EtcdMemberLearner, "member", member.Name, "etcd", r.Name))
			case member.Health != quorum.Healthy:
				reasons = append(reasons, memberHealthProblem(r, member))
			}
		}
	}
	return reasons
}

// findFaults returns the node's problems in AWS, and a condition for each of its etcd members that is known to be unhealthy.
func (s Status) findFaults(n Node) []condition.Condition {
	reasons := slices.Clone(n.awsProblems)
	for _, r := range s.Etcd {
		for _, member := range r.Members {
			if n.hostsMember(r.Name, member.Name) && member.Health == quorum.Unhealthy {
				reasons = append(reasons, memberHealthProblem(r, member))
			}
		}
	}
	return reasons
}

// memberHealthProblem returns the condition for an etcd member that is unhealthy, or whose health is unknown.
func memberHealthProblem(r etcdclient.Report, member quorum.Member) condition.Condition {
	why := r.Reasons[member.Name]
	if why != "" {
		why = ": " + why
	}
	if member.Health == quorum.Unknown {
		return condition.Of(condition.EtcdMemberUnknown, "member", member.Name, "etcd", r.Name, "why", why)
	}
	return condition.Of(condition.EtcdMemberUnhealthy, "member", member.Name, "etcd", r.Name, "why", why)
}

// ClusterID returns the ID of an etcd cluster in hexadecimal. It is empty unless the cluster was seen with quorum.
func (s Status) ClusterID(etcd string) string {
	if id := s.etcdReport(etcd).ClusterID; id != 0 {
		return fmt.Sprintf("%x", id)
	}
	return ""
}

// IsLeaderless reports whether members of the etcd cluster answered, but none of them had a leader.
func (s Status) IsLeaderless(etcd string) bool { return s.etcdReport(etcd).Leaderless }

// MemberNames returns the members that an etcd cluster lists, and those that are healthy. Both are empty without quorum.
func (s Status) MemberNames(etcd string) (listed, healthy []string) {
	for _, m := range s.etcdReport(etcd).Members {
		if m.Health == quorum.Healthy {
			healthy = append(healthy, m.Name)
		}
	}
	return s.etcdReport(etcd).Listed, healthy
}

// GroupOf returns the group whose node hosts an etcd member, or the zero Ref.
func (s Status) GroupOf(etcd, member string) topology.Ref {
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.hostsMember(etcd, member) }); i >= 0 {
		return s.Nodes[i].Group
	}
	return topology.Ref{}
}

// EtcdCluster returns the addresses at which the members of an etcd cluster were probed. An unknown cluster has no members.
func (s Status) EtcdCluster(name string) etcdclient.Cluster {
	if i := slices.IndexFunc(s.probeTargets, func(c etcdclient.Cluster) bool { return c.Name == name }); i >= 0 {
		return s.probeTargets[i]
	}
	return etcdclient.Cluster{Name: name}
}
