package health

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// A ControlPlane is the health of each control-plane node and etcd member, with the observation that it was derived from.
type ControlPlane struct {
	actual.ControlPlane
	// Nodes has one entry for each of the observation's hosts.
	Nodes []Node
	// Etcd has the observation's reports. A member that does not answer is unknown here, unless other checks confirm its failure.
	Etcd []etcdclient.Report
	// KubeError is why Kubernetes did not list the nodes.
	KubeError string
	// Rolling says how long each node may take to become ready, and whether a single one may have downtime.
	Rolling map[topology.Ref]topology.RollingUpdate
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

// AssessControlPlane judges each node and etcd member of an observed control plane. It does not change the observation.
func AssessControlPlane(seen actual.ControlPlane, rolling map[topology.Ref]topology.RollingUpdate) ControlPlane {
	cp := ControlPlane{ControlPlane: seen, Etcd: cloneReports(seen.Reports), Rolling: rolling}
	if cp.ReadOnly() {
		cp.KubeNodes = actual.Nodes{} // no kubelet can report, no new node can register, and none can be drained
	}
	if err := cp.KubeNodes.Err; err != nil {
		cp.KubeError = printable.WithoutDialErrors(err.Error())
	}

	for _, host := range seen.Hosts {
		node := Node{Group: host.Group.Ref(), Zone: host.Group.Zones[0], Spec: host.Group}
		for _, volume := range host.Volumes {
			node.Members = append(node.Members, Member{Etcd: volume.EtcdCluster, Name: volume.Member, Volume: volume.Ref()})
		}

		cp.checkInstance(&node)
		cp.Nodes = append(cp.Nodes, node)
	}

	// The checks can change a member's health to unknown, so readiness is derived after them.
	cp.setBalancerStates()
	cp.runChecks()
	cp.deriveReadiness()
	return cp
}

func cloneReports(reports []etcdclient.Report) []etcdclient.Report {
	reports = slices.Clone(reports)
	for i, r := range reports {
		reports[i].Members = slices.Clone(r.Members)
		reports[i].Reasons = maps.Clone(r.Reasons)
	}
	return reports
}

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

// Ready reports whether all control-plane nodes are ready and the Kubernetes API accepts writes.
func (cp ControlPlane) Ready() bool {
	return !cp.ReadOnly() && !slices.ContainsFunc(cp.Nodes, func(n Node) bool { return !n.Ready() })
}

// Node returns the node of a group, or the zero Node if the group is not part of the expected control plane. The zero Node has no
// problems, so [Node.Ready] is true for it. Check its Instance where an unknown group must not count as ready.
func (cp ControlPlane) Node(group topology.Ref) Node {
	if i := slices.IndexFunc(cp.Nodes, func(n Node) bool { return n.Group == group }); i >= 0 {
		return cp.Nodes[i]
	}
	return Node{}
}

// FindUnreadyNode returns the first node that is not ready, ignoring the given group.
func (cp ControlPlane) FindUnreadyNode(except topology.Ref) (Node, bool) {
	i := slices.IndexFunc(cp.Nodes, func(n Node) bool { return n.Group != except && !n.Ready() })
	if i < 0 {
		return Node{}, false
	}
	return cp.Nodes[i], true
}

// IsOnlyNode reports whether node is the only control-plane node, and hosts the only member of every etcd cluster.
func (cp ControlPlane) IsOnlyNode(node Node) bool {
	for _, report := range cp.Etcd {
		if len(report.Members) != 1 || !node.HostsMember(report.Name, report.Members[0].Name) {
			return false
		}
	}
	return len(cp.Nodes) == 1 && len(cp.Etcd) > 0
}

// DescribeOtherFault returns the zone and first fault of a node outside the given group, or "" if there is none. A fault is an
// unhealthy etcd member, or a problem in AWS that Quorate did not cause.
func (cp ControlPlane) DescribeOtherFault(group topology.Ref) string {
	for _, node := range cp.Nodes {
		if node.Group != group && len(node.Faults) > 0 {
			return node.Zone + ": " + node.Faults[0].String()
		}
	}
	return ""
}

// AwaitReady returns a condition until the whole control plane is ready. Worker groups roll only after that.
func (cp ControlPlane) AwaitReady() condition.Condition {
	if cp.ReadOnly() {
		return condition.Of(condition.EtcdReadOnly)
	}

	node, found := cp.FindUnreadyNode(topology.Ref{})
	if !found {
		return condition.Condition{}
	}

	wait := condition.Of(condition.WorkersFollow, "zone", node.Zone, "why", node.NotReady[0])
	return cp.AddTiming(wait, node)
}

// NotReadyConditions returns a condition for each node that is not ready, with all its problems and the age of its instance.
func (cp ControlPlane) NotReadyConditions() []condition.Condition {
	var reasons []condition.Condition
	for _, node := range cp.Nodes {
		if node.Ready() {
			continue
		}

		since := "" // stays empty if the launch time is unknown, or in the future because of clock skew
		if !node.Launched.IsZero() && !cp.At.Before(node.Launched) {
			since = " after " + printable.Duration(cp.At.Sub(node.Launched))
		}

		reason := condition.Of(condition.ControlPlaneRecovers,
			"zone", node.Zone,
			"since", since,
			"missing", condition.Join(node.NotReady),
		)
		deadline := node.Launched.Add(cp.Rolling[node.Group].RecoveryLimit())
		if node.Leaving.IsZero() && cp.At.Before(deadline) {
			reason = reason.WithPeriod(node.Launched, deadline)
		}
		reasons = append(reasons, reason.WithSubject(node.Group))
	}
	return reasons
}

// AddTiming adds to a reason how long the node has been draining or booting, and the time limit for booting.
func (cp ControlPlane) AddTiming(reason condition.Condition, node Node) condition.Condition {
	if node.Launched.IsZero() || cp.At.Before(node.Launched) {
		return reason
	}
	if !node.Leaving.IsZero() { // no limit is shown: the group's settings bound the drain
		return reason.WithSince(node.Leaving).Suffix(" (" + printable.Duration(cp.At.Sub(node.Leaving)) + " so far)")
	}

	elapsed := cp.At.Sub(node.Launched).Round(time.Second)
	limit := cp.Rolling[node.Group].RecoveryLimit()
	reason = reason.WithPeriod(node.Launched, node.Launched.Add(limit))
	if elapsed <= limit {
		return reason.Suffix(" (" + printable.Duration(elapsed) + " of at most " + printable.Duration(limit) + ")")
	}
	return reason.Suffix(" (" + printable.Duration(elapsed) + " so far)")
}
