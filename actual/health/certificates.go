package health

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

const day = 24 * time.Hour

// kops issues all certificates of a node for certificateLifetime, plus a part of CertificateSkew that depends on the node. See
// IssueCert.Run in its upup/pkg/fi/nodeup/nodetasks for the control plane, and cmd/kops-controller/pkg/server for other nodes.
// etcd-manager's own certificates last longer: two years (CertDuration in its pkg/pki).
const certificateLifetime = 455 * day

// CertificateSkew is how much longer than [EstimateExpiry] says the certificates of a node may last.
const CertificateSkew = 30 * day

// EstimateExpiry returns the earliest time at which the certificates of an instance with this launch time expire. It needs no
// answer from the instance, which gives none once they have.
func EstimateExpiry(launched time.Time) time.Time { return launched.Add(certificateLifetime) }

// ListOldestNodes returns the oldest member of each group and pool, the oldest first.
func (c Cluster) ListOldestNodes() (oldest []topology.Instance) {
	members := c.Members()
	slices.SortStableFunc(members, func(a, b topology.Instance) int { return a.Launched.Compare(b.Launched) })

	seen := map[topology.Ref]bool{}
	for _, instance := range members {
		group := instance.Owner()
		if group.IsZero() || instance.Launched.IsZero() || seen[group] {
			continue
		}

		seen[group] = true
		oldest = append(oldest, instance)
	}
	return oldest
}

func mayHaveExpired(launched, now time.Time) bool {
	return !launched.IsZero() && !now.Before(EstimateExpiry(launched))
}

// blameCertificates returns the finding for an API that does not answer, if expired certificates would explain that. They would
// not if any control-plane node is younger, because one API server is enough.
func (a *assessment) blameCertificates() condition.Condition {
	isYoung := func(node nodeEvidence) bool { return !mayHaveExpired(node.Launched, a.At) }
	if !a.IsAPIDown || slices.ContainsFunc(a.ControlPlane, isYoung) {
		return condition.Condition{}
	}

	// The rollout takes no node out while others fail. It offers a confirmation instead, but only if etcd is not seen with quorum.
	also := ""
	if len(a.ControlPlane) == 1 {
		also = `, with quorate.dev/allow-downtime: "true"`
	} else if a.isQuorumSeen() && !a.isMissingMember() {
		also = ", and replace one node by hand"
	}

	youngest := slices.MaxFunc(a.ControlPlane, func(x, y nodeEvidence) int { return x.Launched.Compare(y.Launched) })
	return condition.Of(condition.ControlPlaneExpired, "age", printable.Age(a.At.Sub(youngest.Launched)), "also", also)
}

// checkExpiredNodes adds a finding if the API works, and several old control-plane nodes fail while all others work. That is so after
// the first node of an expired control plane has been replaced, and neither a rollout nor a repair continues from there.
func (a *assessment) checkExpiredNodes() {
	isObservable := !a.NoEtcdAccess && a.canReadKubernetes()
	hasOtherOutage := hasLostQuorum(a.Etcd) || a.isMissingMember()
	if !isObservable || hasOtherOutage {
		return
	}

	var expired []string
	for _, node := range a.ControlPlane {
		isReady := a.Nodes[node.Instance].Ready
		isAbsent := func(etcd etcdEvidence) bool { return slices.Contains(etcd.AbsentZones, node.Zone) }

		switch {
		case mayHaveExpired(node.Launched, a.At) && !isReady:
			expired = append(expired, node.Instance)
		case !isReady, slices.ContainsFunc(a.Etcd, isAbsent):
			return // it may be a replacement that boots, and etcd cannot spare a second node
		}
	}
	if len(expired) < 2 {
		return
	}

	state := Unknown
	if a.isQuorumSeen() {
		state = Degraded
	}
	a.addFinding(state, condition.Of(condition.ControlPlaneNodesExpired, "instances", printable.JoinWithAnd(expired)))
}

// isMissingMember reports whether AWS or etcd shows that a member is down. No user may then be told to replace another node.
func (a *assessment) isMissingMember() bool {
	isGone := func(node nodeEvidence) bool { return a.members[node.Instance].ID == "" }
	isIncomplete := func(etcd etcdEvidence) bool { return etcd.Down > 0 || (etcd.hasQuorum() && etcd.Healthy < etcd.Voters) }
	return slices.ContainsFunc(a.ControlPlane, isGone) || slices.ContainsFunc(a.Etcd, isIncomplete)
}

func (a *assessment) isQuorumSeen() bool {
	return !slices.ContainsFunc(a.Etcd, func(etcd etcdEvidence) bool { return !etcd.hasQuorum() })
}

// noteAge returns what to add to the failure of a control-plane node whose certificates may have expired, or "".
func (a *assessment) noteAge(node nodeEvidence) string {
	if !mayHaveExpired(node.Launched, a.At) || !node.Leaving.IsZero() {
		return ""
	}
	return "; instance " + node.Instance + " is " + printable.Age(a.At.Sub(node.Launched)) + " old, so its certificates may have expired"
}
