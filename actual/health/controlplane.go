package health

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A ControlPlane is the health of each control-plane node and etcd member, with the observation that it was derived from.
type ControlPlane struct {
	actual.ControlPlane
	// Nodes has one entry for each of the observation's hosts.
	Nodes []Node
	// Etcd has the observation's reports. A member that does not answer is unknown here, unless other checks confirm its failure.
	Etcd []etcdstatus.Report
	// KubeError is why Kubernetes did not list the nodes.
	KubeError string
	// Rolling says how long each node may take to become ready, and whether a single one may have downtime.
	Rolling map[topology.Ref]topology.RollingUpdate
}

// AssessControlPlane assesses each node and etcd member of an observed control plane. It does not change the observation.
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

func cloneReports(reports []etcdstatus.Report) []etcdstatus.Report {
	reports = slices.Clone(reports)
	for i, r := range reports {
		reports[i].Members = slices.Clone(r.Members)
		reports[i].Reasons = maps.Clone(r.Reasons)
	}
	return reports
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

// CheckReady returns a condition until the whole control plane is ready. Worker groups roll only after that.
func (cp ControlPlane) CheckReady() condition.Condition {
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
			since = " (launched " + printable.Duration(cp.At.Sub(node.Launched)) + " ago)"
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
	return reason.Suffix(" (its instance was launched " + printable.Duration(elapsed) + " ago)")
}
