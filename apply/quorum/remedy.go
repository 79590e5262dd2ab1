package quorum

import (
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// WithSafeRemedy returns a condition about a control-plane group with a remedy that is safe to follow. An operator who terminates an
// instance is not stopped by the gate, so the rules must be applied before that is advised.
func WithSafeRemedy(status health.ControlPlane, group topology.Ref, c condition.Condition) condition.Condition {
	node := status.Node(group)
	if !c.AdvisesTermination() || HoldsNoVolume(status, node) {
		return c
	}

	if status.IsOnlyNode(node) {
		return c.AsLastResort("the cluster has no other control-plane node")
	}
	if why := explainWhyNeeded(status, node); why != "" {
		return c.WithoutTermination(why)
	}
	if status.FindOutage().IsSet() {
		return c.AsLastResort("etcd is not seen with quorum")
	}
	return c
}

// IsLastResort reports whether an outage keeps the gate closed for a node, and its replacement is what may end the outage. Only
// then is a user offered to confirm that.
func IsLastResort(status health.ControlPlane, node health.Node) bool {
	return status.FindOutage().IsSet() && explainWhyNeeded(status, node) == ""
}

// explainWhyNeeded returns why not even a user should terminate the node's instance, or "".
func explainWhyNeeded(status health.ControlPlane, node health.Node) string {
	// An outage suspends the rules only for the etcd clusters that show no sign of quorum. Each of the others must keep its own.
	isOutage := status.FindOutage().IsSet()
	for _, report := range status.Etcd {
		rulesApply := !isOutage || status.HasQuorum(report) || report.LeaderNamed
		if rulesApply && decideWithout(report.EtcdCluster, node).Answer != Proceed {
			return "etcd " + report.Name + " may lose quorum without it"
		}
	}
	if !isOutage {
		return ""
	}

	if isSurvivor(status, node) || hostsSurvivingMembers(status, node) {
		return "the faults of the other control-plane nodes are enough to explain the outage"
	}
	if other, found := findStartingNode(status, node); found && status.RateNode(node) > health.NodeDead {
		return "the new instance in " + other.Zone + " may form a quorum with it"
	}
	return ""
}

// isSurvivor reports whether the nodes that are worse off than this one are enough to explain the lost quorum.
func isSurvivor(status health.ControlPlane, node health.Node) bool {
	worse := 0
	for _, other := range status.Nodes {
		if status.RateNode(other) < status.RateNode(node) {
			worse++
		}
	}
	return 2*worse >= len(status.Nodes)
}

// hostsSurvivingMembers reports whether the node's member answers, and most others do not, in each etcd cluster without quorum.
// Its replacement then cannot end the outage, even if its member of another etcd cluster is dead.
func hostsSurvivingMembers(status health.ControlPlane, node health.Node) bool {
	survives := false
	for _, member := range node.Members {
		report := status.EtcdReport(member.Etcd)
		if status.HasQuorum(report) {
			continue
		}

		survives = !report.Unresponsive[member.Name] && 2*len(report.Unresponsive) >= len(status.Nodes)
		if !survives {
			return false
		}
	}
	return survives
}

// findStartingNode finds a node that is newer than the given one, and is within its time to attach its volumes and start etcd.
func findStartingNode(status health.ControlPlane, than health.Node) (health.Node, bool) {
	i := slices.IndexFunc(status.Nodes, func(node health.Node) bool {
		isNew := node.Launched.After(than.Launched) && !node.HasReadyAfterTag
		return isNew && status.At.Sub(node.Launched) < actual.VolumeMoveLimit
	})
	if i < 0 {
		return health.Node{}, false
	}
	return status.Nodes[i], true
}
