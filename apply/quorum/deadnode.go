package quorum

import (
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/topology"
)

// HoldsNoVolume reports whether the node's instance provably runs no etcd member: AWS shows that each of its volumes is free.
func HoldsNoVolume(status health.ControlPlane, node health.Node) bool {
	for _, member := range node.Members {
		if volume, found := status.AWS.Volumes[member.Volume]; !found || len(volume.Attachments) > 0 {
			return false
		}
	}
	for _, volume := range status.AWS.Volumes { // it may have taken one of another node in its zone
		if slices.ContainsFunc(volume.Attachments, func(a actual.Attachment) bool { return a.Instance == node.Instance }) {
			return false
		}
	}
	return len(node.Members) > 0 && !hasHealthyMember(node)
}

// IsBlockedByOutage reports whether an outage keeps the gate closed for a node, so that a user may confirm its removal. A
// confirmation stands in only for the etcd clusters that are not seen with quorum. Each of the others must keep its own.
func IsBlockedByOutage(status health.ControlPlane, node health.Node) bool {
	if !status.FindOutage().IsSet() {
		return false
	}

	for _, report := range status.Etcd {
		verdict := decideWithout(report.EtcdCluster, node)
		if status.HasQuorum(report) && verdict.Answer != Proceed {
			return false
		}
	}
	return true
}

func hasHealthyMember(node health.Node) bool {
	return slices.ContainsFunc(node.Members, func(member health.Member) bool { return member.Health == topology.MemberHealthy })
}
