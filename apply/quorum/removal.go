package quorum

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// CheckRemoval is the quorum gate: it decides whether the instance of a group may be taken out of service now. Every other
// control-plane node must be ready, including those in the same zone, and every etcd cluster must keep a healthy majority without
// the node.
func CheckRemoval(s health.ControlPlane, group topology.Ref) Verdict {
	candidate := s.Node(group)
	var inProgress []string
	for _, n := range s.Nodes {
		if n.Group != group && !n.Ready() && !canIgnoreNotReady(s, n, candidate) {
			if n.Zone == candidate.Zone {
				return Verdict{Answer: Wait, Reason: condition.Of(condition.ZoneNotRecovered, "zone", n.Zone, "why", n.NotReady[0])}
			}
			inProgress = append(inProgress, n.Zone)
		}
	}
	if len(candidate.Members) == 0 {
		return Verdict{Answer: Refuse, Reason: condition.Of(condition.EtcdVolumeUnknown, "group", group)}
	}
	verdicts := make([]Verdict, 0, len(s.Etcd))
	for _, r := range s.Etcd {
		r.InProgress = inProgress
		verdicts = append(verdicts, Decide(r.EtcdCluster, func(m topology.EtcdMember) bool { return candidate.HostsMember(r.Name, m.Name) }))
	}
	verdict := Strictest(verdicts...)
	if verdict.Answer != Proceed && s.IsOnlyNode(candidate) {
		return applyDowntimePolicy(s, verdict, candidate)
	}
	if reason := etcdUpgradeInProgress(s); verdict.Answer == Proceed && reason.Code != "" {
		verdict.Answer = Wait
		verdict.Reason = reason
	}
	return addCause(s, verdict, group)
}

// etcdUpgradeInProgress returns a condition while etcd-manager restarts the members one by one with another etcd version.
// etcd-manager begins that when a node has booted, and continues only while all members are healthy.
//
// Once the newest node's time to become ready (quorate.dev/ready-within) is over, the upgrade counts as stuck, and no longer
// blocks: an old node may lack the new etcd binary, and then only its replacement helps.
func etcdUpgradeInProgress(s health.ControlPlane) condition.Condition {
	var until time.Time
	for _, n := range s.Nodes {
		if end := n.Launched.Add(s.Rolling[n.Group].RecoveryLimit()); end.After(until) {
			until = end
		}
	}
	for _, r := range s.Etcd {
		// A member of unknown health may be the one that is restarting, after which etcd-manager stops the next.
		down := slices.ContainsFunc(r.Members, func(m topology.EtcdMember) bool { return m.Health == topology.MemberUnhealthy })
		if len(r.Versions) > 1 && !down && s.At.Before(until) {
			return condition.Of(condition.EtcdUpgrades, "etcd", r.Name, "versions", strings.Join(r.Versions, " and ")).WithPeriod(time.Time{}, until)
		}
	}
	return condition.Condition{}
}

// canIgnoreNotReady reports whether another node that is not ready should not block the removal of the candidate. That is so if
// the other node's only problem is in Kubernetes, and the candidate is unhealthy. etcd and the load balancers do not depend on
// Kubernetes readiness, and the candidate may be why Kubernetes does not answer.
func canIgnoreNotReady(s health.ControlPlane, other, candidate health.Node) bool {
	unhealthy := candidate.FirstSymptom().IsSet() || candidate.IsNotReadyInKubernetes()
	return len(other.FailedChecks)+len(s.MemberProblems(other)) == 0 && unhealthy
}

// applyDowntimePolicy returns the verdict for the only control-plane node: proceed if its manifest allows downtime, and
// otherwise refuse.
//
// This is the only place where the gate overrides the quorum rules. A single-member etcd cluster has no majority without that
// member, so the node could never be replaced. Its data is safe on its volume, and in a snapshot taken beforehand.
func applyDowntimePolicy(s health.ControlPlane, strict Verdict, n health.Node) Verdict {
	verdict := strict
	if s.Rolling[n.Group].AllowDowntime {
		verdict.Answer = Proceed
		verdict.Reason = condition.Of(condition.DowntimeAllowed, "etcd", strict.Cluster)
		return verdict
	}
	verdict.Answer = Refuse
	verdict.Reason = condition.Of(condition.OnlyControlPlaneNode, "why", strict.Reason)
	return verdict
}

// addCause adds the first problem of another unready node to a verdict that blocks. "In progress" alone does not tell an
// operator what to check.
func addCause(s health.ControlPlane, v Verdict, group topology.Ref) Verdict {
	if v.Answer == Proceed {
		return v
	}
	other, found := s.FindUnreadyNode(group)
	if !found {
		return v
	}
	cause := other.Zone + ": " + other.NotReady[0].String()
	if v.Reason.Code == condition.ZoneInProgress {
		v.Reason = v.Reason.Prefix(cause + "; ") // first, because a long commit status is truncated
	} else {
		v.Reason = v.Reason.Suffix(" (" + cause + ")")
	}
	return v
}

// checkQuorumWithout returns a condition unless every etcd cluster has a healthy majority on the other instances.
func checkQuorumWithout(s health.ControlPlane, instance string) condition.Condition {
	var node health.Node
	if i := slices.IndexFunc(s.Nodes, func(n health.Node) bool { return n.Instance == instance }); i >= 0 {
		node = s.Nodes[i]
	}
	if len(s.Etcd) == 0 {
		return condition.Of(condition.EtcdNotChecked)
	}
	for _, r := range s.Etcd {
		m := Decide(r.EtcdCluster, func(m topology.EtcdMember) bool { return node.HostsMember(r.Name, m.Name) }).Margin
		if m.HealthyAfter < m.Majority {
			return condition.Of(condition.QuorumUnproven, "etcd", r.Name, "healthy", m.HealthyAfter, "voters", m.Voters)
		}
	}
	return condition.Condition{}
}

// CheckScaledUp returns a [*condition.WaitError] while a control-plane group is scaled to several instances. The gate cannot
// tell which one Auto Scaling would terminate. By default it is the oldest, which has the etcd volumes.
func CheckScaledUp(s health.ControlPlane) error {
	for _, n := range s.Nodes {
		group := s.AWS.Groups[n.Group.Name]
		if count := len(group.ActiveInstances()); count > 1 && group.Desired >= count {
			return &condition.WaitError{Reason: condition.Of(condition.ControlPlaneScaled, "count", count).Prefix(n.Zone + ": "), Idle: true}
		}
	}
	return nil
}

// isRecovering reports whether some node is not ready because it is being replaced, or still has time to become ready after its
// launch.
func isRecovering(s health.ControlPlane) bool {
	return slices.ContainsFunc(s.Nodes, func(n health.Node) bool {
		return !n.Ready() && (!n.Leaving.IsZero() || s.At.Sub(n.Launched) < s.Rolling[n.Group].RecoveryLimit())
	})
}

// CheckAll returns, for each etcd cluster, whether it has quorum as it is now, with the vote counts.
func CheckAll(s health.ControlPlane) []Verdict {
	var verdicts []Verdict
	for _, report := range s.Etcd {
		verdicts = append(verdicts, Decide(report.EtcdCluster, func(topology.EtcdMember) bool { return false }))
	}
	return verdicts
}

// HoldsNoVolume reports whether the node's instance provably runs no etcd member: AWS shows that each of its volumes is free.
func HoldsNoVolume(s health.ControlPlane, n health.Node) bool {
	for _, m := range n.Members {
		if volume, found := s.AWS.Volumes[m.Volume]; !found || len(volume.Attachments) > 0 {
			return false
		}
	}
	for _, volume := range s.AWS.Volumes { // it may have taken one of another node in its zone
		if slices.ContainsFunc(volume.Attachments, func(a actual.Attachment) bool { return a.Instance == n.Instance }) {
			return false
		}
	}
	return len(n.Members) > 0 && !hasHealthyMember(n)
}

// IsBlockedByOutage reports whether an outage keeps the gate closed for a node, so that a user may confirm its removal. A
// confirmation stands in only for the etcd clusters that are not seen with quorum. Each of the others must keep its own.
func IsBlockedByOutage(s health.ControlPlane, n health.Node) bool {
	if !s.FindOutage().IsSet() {
		return false
	}

	for _, r := range s.Etcd {
		verdict := Decide(r.EtcdCluster, func(m topology.EtcdMember) bool { return n.HostsMember(r.Name, m.Name) })
		if s.HasQuorum(r) && verdict.Answer != Proceed {
			return false
		}
	}
	return true
}

func hasHealthyMember(n health.Node) bool {
	return slices.ContainsFunc(n.Members, func(m health.Member) bool { return m.Health == topology.MemberHealthy })
}
