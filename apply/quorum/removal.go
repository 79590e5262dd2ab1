package quorum

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// CheckRemoval is the quorum gate: it decides whether the instance of a group may be taken out of service now. Every other
// control-plane node must be ready, including those in the same zone, and every etcd cluster must keep a healthy majority without
// the node.
//
// Counting votes is not enough. Say zone a has just got its new node, whose members vote already, but whose API server is not healthy
// in the load balancer yet. etcd could spare b, because a and c are a majority. Only c would then serve clients.
func CheckRemoval(status health.ControlPlane, group topology.Ref) Verdict {
	candidate := status.Node(group)
	var inProgress []string
	for _, node := range status.Nodes {
		if node.Group == group || node.Ready() || canIgnoreNotReady(status, node, candidate) {
			continue
		}
		if node.Zone == candidate.Zone {
			return Verdict{Answer: Wait, Reason: condition.Of(condition.ZoneNotRecovered, "zone", node.Zone, "why", node.NotReady[0])}
		}
		inProgress = append(inProgress, node.Zone)
	}

	if len(candidate.Members) == 0 {
		return Verdict{Answer: Refuse, Reason: condition.Of(condition.EtcdVolumeUnknown, "group", group)}
	}

	verdicts := make([]Verdict, 0, len(status.Etcd))
	for _, report := range status.Etcd {
		report.InProgress = inProgress
		verdicts = append(verdicts, decideWithout(report.EtcdCluster, candidate))
	}
	verdict := Strictest(verdicts...)

	if verdict.Answer != Proceed && status.IsOnlyNode(candidate) {
		return applyDowntimePolicy(status, verdict, candidate)
	}
	if reason := etcdUpgradeInProgress(status); verdict.Answer == Proceed && reason.IsSet() {
		verdict.Answer = Wait
		verdict.Reason = reason
	}
	return addCause(status, verdict, group)
}

// decideWithout returns whether an etcd cluster can spare its members on the node.
func decideWithout(cluster topology.EtcdCluster, node health.Node) Verdict {
	return Decide(cluster, func(member topology.EtcdMember) bool { return node.HostsMember(cluster.Name, member.Name) })
}

// etcdUpgradeInProgress returns a condition while etcd-manager restarts the members one by one with another etcd version.
// etcd-manager begins that when a node has booted, and continues only while all members are healthy.
//
// Once the newest node's time to become ready (quorate.dev/ready-within) is over, the upgrade counts as stuck, and no longer
// blocks: an old node may lack the new etcd binary, and then only its replacement helps.
func etcdUpgradeInProgress(status health.ControlPlane) condition.Condition {
	var until time.Time
	for _, node := range status.Nodes {
		if end := node.Launched.Add(status.Rolling[node.Group].RecoveryLimit()); end.After(until) {
			until = end
		}
	}

	for _, report := range status.Etcd {
		// A member of unknown health may be the one that is restarting, after which etcd-manager stops the next.
		down := slices.ContainsFunc(report.Members, func(m topology.EtcdMember) bool { return m.Health == topology.MemberUnhealthy })
		if status.MayBeUpgrading(report) && !down && status.At.Before(until) {
			versions := strings.Join(report.Versions, " and ")
			return condition.Of(condition.EtcdUpgrades, "etcd", report.Name, "versions", versions).WithPeriod(time.Time{}, until)
		}
	}
	return condition.Condition{}
}

// canIgnoreNotReady reports whether another node that is not ready should not block the removal of the candidate. That is so if the
// other node's only problem is in Kubernetes, and the candidate is unhealthy.
//
// Say node a is broken, and the Kubernetes API has stopped answering because of it. Then b and c do not count as ready either,
// although their members vote and their targets are healthy. The repair of a would wait for b and c, and they for an API that only
// this repair restores.
func canIgnoreNotReady(status health.ControlPlane, other, candidate health.Node) bool {
	unhealthy := candidate.FirstSymptom().IsSet() || candidate.IsNotReadyInKubernetes()
	failsOnlyInKubernetes := len(other.FailedChecks) == 0 && len(status.MemberProblems(other)) == 0
	return failsOnlyInKubernetes && unhealthy
}

// applyDowntimePolicy returns the verdict for the only control-plane node: proceed if its manifest allows downtime, and
// otherwise refuse.
//
// This is the only place where the gate overrides the quorum rules. A single-member etcd cluster has no majority without that
// member, so the node could never be replaced. Its data is safe on its volume, and in a snapshot taken beforehand.
func applyDowntimePolicy(status health.ControlPlane, strict Verdict, node health.Node) Verdict {
	verdict := strict
	if status.Rolling[node.Group].AllowDowntime {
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
func addCause(status health.ControlPlane, verdict Verdict, group topology.Ref) Verdict {
	if verdict.Answer == Proceed {
		return verdict
	}
	other, found := status.FindUnreadyNode(group)
	if !found {
		return verdict
	}

	cause := "the node in " + other.Zone + " is not ready: " + other.NotReady[0].String()
	if verdict.Reason.Is(condition.ZoneInProgress) {
		verdict.Reason = verdict.Reason.Prefix(cause + "; ") // first, because a long commit status is truncated
	} else {
		verdict.Reason = verdict.Reason.Suffix("; " + cause)
	}
	return verdict
}

// checkQuorumWithout returns a condition unless every etcd cluster has a healthy majority on the other instances.
func checkQuorumWithout(status health.ControlPlane, instance string) condition.Condition {
	// An instance that is no longer a node hosts no current member. The zero node then selects none to take out.
	var node health.Node
	if i := slices.IndexFunc(status.Nodes, func(n health.Node) bool { return n.Instance == instance }); i >= 0 {
		node = status.Nodes[i]
	}

	if len(status.Etcd) == 0 {
		return condition.Of(condition.EtcdNotChecked)
	}
	for _, report := range status.Etcd {
		margin := decideWithout(report.EtcdCluster, node).Margin
		if margin.HealthyAfter < margin.Majority {
			return condition.Of(condition.QuorumUnproven, "etcd", report.Name, "healthy", margin.HealthyAfter, "voters", margin.Voters)
		}
	}
	return condition.Condition{}
}

// CheckScaledUp returns a [*condition.WaitError] while a control-plane group is scaled to several instances. The gate cannot
// tell which one Auto Scaling would terminate. By default it is the oldest, which has the etcd volumes.
func CheckScaledUp(status health.ControlPlane) error {
	for _, node := range status.Nodes {
		group := status.AWS.Groups[node.Group.Name]
		if count := len(group.ActiveInstances()); count > 1 && group.Desired >= count {
			reason := condition.Of(condition.ControlPlaneScaled, "count", count).Prefix(node.Zone + ": ")
			return &condition.WaitError{Reason: reason, Idle: true}
		}
	}
	return nil
}

// isRecovering reports whether some node is not ready because it is being replaced, or still has time to become ready after its
// launch.
func isRecovering(status health.ControlPlane) bool {
	return slices.ContainsFunc(status.Nodes, func(node health.Node) bool {
		isLeaving := !node.Leaving.IsZero()
		isBooting := status.At.Sub(node.Launched) < status.Rolling[node.Group].RecoveryLimit()
		return !node.Ready() && (isLeaving || isBooting)
	})
}

// CheckAll returns, for each etcd cluster, whether it has quorum as it is now, with the vote counts.
func CheckAll(status health.ControlPlane) []Verdict {
	var verdicts []Verdict
	for _, report := range status.Etcd {
		verdicts = append(verdicts, Decide(report.EtcdCluster, func(topology.EtcdMember) bool { return false }))
	}
	return verdicts
}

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
