package controlplane

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A Status is the control plane at one moment, with all its sides: what AWS says of the instances, what etcd says of the
// members, and Kubernetes of the nodes.
type Status struct {
	At time.Time
	// Nodes has one for each wanted control-plane group, sorted by zone and name.
	Nodes []Node
	// Etcd is one report for each etcd cluster, sorted by name.
	Etcd []etcdclient.Report

	facts Facts
	// joined are the nodes that Kubernetes has, by instance; nil without access to it. silent says why it did not answer.
	joined map[string]kube.Node
	silent string
	// asked is where the members of etcd were asked.
	asked []etcdclient.Cluster
	// rolling are the paces of the groups.
	rolling map[topology.Ref]topology.RollingUpdate
	// known is when all of it was, by the computer's own clock; see [Status.old].
	known time.Time
}

// A Node is the control-plane node of one group as it is now.
type Node struct {
	Group topology.Ref
	Zone  string
	// Instance is the EC2 instance id of the one live instance; empty if there is none or more.
	Instance string
	// Address is the instance's private one; zero while it is unknown.
	Address  netip.Addr
	Launched time.Time
	// Leaving is when it was begun to be taken out of service; zero if it was not.
	Leaving time.Time
	// Missing is what AWS misses: the instance in service, volumes attached, targets healthy.
	Missing []condition.Condition
	// NotReady is Missing, and what etcd and Kubernetes miss. Empty means that the node has recovered.
	NotReady []condition.Condition
	// Faults is what the instance lacks that was not taken from it to replace it, with members that are known to be
	// unhealthy. A member of which nothing is known is no fault: then it must be observed first.
	Faults []condition.Condition
	// Balancers are the load balancers in front of the node, as they see its instance.
	Balancers []rollout.Balancer
	// Members are those of etcd, sorted by etcd cluster.
	Members []Member

	wanted topology.AutoScalingGroup
	// unmet is what AWS misses that Quorate did not take from the instance, and unattached what of it is about volumes.
	unmet, unattached []condition.Condition
	// withheld is what was taken from an instance that is to be replaced: its places at the load balancers. It keeps the
	// node from being ready, and is no fault.
	withheld []condition.Condition
	// joined is the instance in Kubernetes, and unjoined what Kubernetes misses; zero without access to it.
	joined   kube.Node
	unjoined condition.Condition
	// witnesses are those who were asked how the instance is, because it lacks something.
	witnesses []repair.Witness
	// timed reports that it is written on the instance how long it took to become ready.
	timed bool
	// transfers are the attempts to move etcd leadership off the instance.
	transfers TransferAttempts
}

// A Member is the place of one etcd member on a control-plane node, and how the member is.
type Member struct {
	Etcd, Name string
	Volume     topology.Ref
	// Attached reports that the volume is attached to the instance.
	Attached bool
	Health   quorum.Health
	// Reason says what keeps the member from being healthy.
	Reason  string
	Learner bool
	// Behind is how many entries of the log the member has not applied yet, if it answered.
	Behind uint64
	// Leads is true for the member that a majority agrees on as its leader.
	Leads bool

	// port is where it serves clients, and peer the host and port at which the other members reach it.
	port uint16
	peer string
}

// Ready reports that nothing is missing.
func (n Node) Ready() bool { return len(n.NotReady) == 0 }

// Unseen reports that its only fault is that it cannot be observed.
func (n Node) Unseen() bool {
	return !n.Ready() && !slices.ContainsFunc(n.NotReady, func(c condition.Condition) bool { return !c.Unseen() })
}

// isNotReadyInKubernetes is false if Kubernetes does not answer.
func (n Node) isNotReadyInKubernetes() bool {
	return n.unjoined.Code == condition.NodeNotReady || n.unjoined.Code == condition.NodeNotJoined
}

// Leads lists the etcd clusters whose leader is on this node.
func (n Node) Leads() []string {
	var led []string
	for _, m := range n.Members {
		if m.Leads {
			led = append(led, m.Etcd)
		}
	}
	return led
}

func (n Node) carries(etcd, member string) bool {
	return slices.ContainsFunc(n.Members, func(m Member) bool { return m.Etcd == etcd && m.Name == member })
}

// Ready reports that every control-plane node is, and that the API accepts writes.
func (s Status) Ready() bool {
	return !s.ReadOnly() && !slices.ContainsFunc(s.Nodes, func(n Node) bool { return !n.Ready() })
}

// Reached reports that some member of etcd could be asked how it is.
func (s Status) Reached() bool {
	return slices.ContainsFunc(s.Etcd, func(r etcdclient.Report) bool {
		return slices.ContainsFunc(r.Members, func(m quorum.Member) bool { return m.Health == quorum.Healthy })
	})
}

// Order is what decides which instance of the control plane goes first.
func (s Status) Order() order.Status {
	now := order.Status{}
	for _, n := range s.Nodes {
		place := order.Node{Begun: !n.Leaving.IsZero(), Leads: n.Leads()}
		if len(n.Faults) > 0 {
			place.Unhealthy = n.Faults[0].String()
		} else if n.isNotReadyInKubernetes() { // it keeps the gate closed for all others, and its replacement may be the cure
			place.Unhealthy = n.unjoined.String()
		}
		now[n.Group] = place
	}
	return now
}

// Quorum asks of each etcd cluster whether it stands as it is.
func (s Status) Quorum() []quorum.Verdict {
	var verdicts []quorum.Verdict
	for _, report := range s.Etcd {
		verdicts = append(verdicts, quorum.Decide(report.Cluster, func(quorum.Member) bool { return false }))
	}
	return verdicts
}

// old reports that nothing may be taken out any more on the word of this status, or hardly: see [awsapi.PermitTTL].
func (s Status) old() bool { return time.Since(s.known) > awsapi.PermitTTL/2 }

// node is that of a group, or the zero one.
func (s Status) node(group topology.Ref) Node {
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Group == group }); i >= 0 {
		return s.Nodes[i]
	}
	return Node{}
}

// conclude says of each node and member how it is, once every witness was asked.
func (s Status) conclude() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		n.Missing, n.NotReady, n.Faults = slices.Concat(n.unmet, n.withheld), s.notReady(*n), s.faults(*n)
		for j := range n.Members {
			s.hearOf(&n.Members[j])
		}
	}
}

// hearOf joins a member with what was reported of it.
func (s Status) hearOf(m *Member) {
	for _, r := range s.Etcd {
		if r.Name != m.Etcd {
			continue
		}
		m.Reason = r.Reasons[m.Name]
		m.Behind = r.Behind[m.Name]
		m.Leads = r.Leader != "" && r.Leader == m.Name
		for _, reported := range r.Members {
			if reported.Name == m.Name {
				m.Health = reported.Health
				m.Learner = reported.Learner
			}
		}
	}
}

// notReady is what keeps a node from being ready: everything AWS and Kubernetes miss, and every member on it that etcd
// does not call a healthy voter.
func (s Status) notReady(n Node) []condition.Condition {
	return append(s.lacks(n), n.withheld...)
}

// lacks is notReady without what was taken from an instance for its replacement.
func (s Status) lacks(n Node) []condition.Condition {
	reasons := slices.Concat(n.unmet, s.membersMissing(n))
	if n.unjoined.Code != "" {
		reasons = append(reasons, n.unjoined)
	}
	return reasons
}

// membersMissing says which members on a node are not healthy voters.
func (s Status) membersMissing(n Node) []condition.Condition {
	var reasons []condition.Condition
	for _, r := range s.Etcd {
		for _, member := range r.Members {
			switch {
			case !n.carries(r.Name, member.Name):
			case member.Learner:
				reasons = append(reasons, condition.Of(condition.EtcdMemberLearner, "member", member.Name, "etcd", r.Name))
			case member.Health != quorum.Healthy:
				reasons = append(reasons, notHealthy(r, member))
			}
		}
	}
	return reasons
}

func (s Status) faults(n Node) []condition.Condition {
	reasons := slices.Clone(n.unmet)
	for _, r := range s.Etcd {
		for _, member := range r.Members {
			if n.carries(r.Name, member.Name) && member.Health == quorum.Unhealthy {
				reasons = append(reasons, notHealthy(r, member))
			}
		}
	}
	return reasons
}

// notHealthy tells a member that is known to be unhealthy from one whose health is unknown.
func notHealthy(r etcdclient.Report, member quorum.Member) condition.Condition {
	why := r.Reasons[member.Name]
	if why != "" {
		why = ": " + why
	}
	if member.Health == quorum.Unknown {
		return condition.Of(condition.EtcdMemberUnknown, "member", member.Name, "etcd", r.Name, "why", why)
	}
	return condition.Of(condition.EtcdMemberUnhealthy, "member", member.Name, "etcd", r.Name, "why", why)
}

// ClusterID is that of an etcd cluster, in hexadecimal. It is empty unless the cluster was seen with quorum.
func (s Status) ClusterID(etcd string) string {
	if id := s.report(etcd).ClusterID; id != 0 {
		return fmt.Sprintf("%x", id)
	}
	return ""
}

// IsLeaderless is [etcdclient.Report.Leaderless].
func (s Status) IsLeaderless(etcd string) bool { return s.report(etcd).Leaderless }

// MemberNames returns the members that an etcd cluster lists, and those that are healthy. Both are empty without quorum.
func (s Status) MemberNames(etcd string) (listed, healthy []string) {
	for _, m := range s.report(etcd).Members {
		if m.Health == quorum.Healthy {
			healthy = append(healthy, m.Name)
		}
	}
	return s.report(etcd).Listed, healthy
}

// GroupOf is the group whose node carries a member; zero if there is none.
func (s Status) GroupOf(etcd, member string) topology.Ref {
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.carries(etcd, member) }); i >= 0 {
		return s.Nodes[i].Group
	}
	return topology.Ref{}
}

// EtcdCluster has the addresses at which the members of an etcd cluster were probed.
func (s Status) EtcdCluster(name string) etcdclient.Cluster { return s.cluster(name) }
