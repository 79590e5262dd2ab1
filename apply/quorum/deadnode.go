package quorum

import (
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/topology"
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

func hasHealthyMember(node health.Node) bool {
	return slices.ContainsFunc(node.Members, func(member health.Member) bool { return member.Health == topology.MemberHealthy })
}
