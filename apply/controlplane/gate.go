package controlplane

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// CheckRemoval is the quorum gate: it decides whether the instance of a group may be taken out of service now. Every other
// control-plane node must be ready, including those in the same zone, and every etcd cluster must keep a healthy majority without
// the node.
func (s Status) CheckRemoval(group topology.Ref) quorum.Verdict {
	candidate := s.findNode(group)
	var inProgress []string
	for _, n := range s.Nodes {
		if n.Group != group && !n.Ready() && !s.canIgnoreNotReady(n, candidate) {
			if n.Zone == candidate.Zone {
				return quorum.Verdict{Answer: quorum.Wait, Reason: condition.Of(condition.ZoneNotRecovered, "zone", n.Zone, "why", n.NotReady[0])}
			}
			inProgress = append(inProgress, n.Zone)
		}
	}
	if len(candidate.Members) == 0 {
		return quorum.Verdict{Answer: quorum.Refuse, Reason: condition.Of(condition.EtcdVolumeUnknown, "group", group)}
	}
	verdicts := make([]quorum.Verdict, 0, len(s.Etcd))
	for _, r := range s.Etcd {
		r.InProgress = inProgress
		verdicts = append(verdicts, quorum.Decide(r.Cluster, func(m quorum.Member) bool { return candidate.hostsMember(r.Name, m.Name) }))
	}
	verdict := quorum.Strictest(verdicts...)
	if verdict.Answer != quorum.Proceed && s.isOnlyNode(candidate) {
		return s.applyDowntimePolicy(verdict, candidate)
	}
	if reason := s.etcdUpgradeInProgress(); verdict.Answer == quorum.Proceed && reason.Code != "" {
		verdict.Answer = quorum.Wait
		verdict.Reason = reason
	}
	return s.addCause(verdict, group)
}

// etcdUpgradeInProgress returns a condition while etcd-manager restarts the members one by one with another etcd version.
// etcd-manager begins that when a node has booted, and continues only while all members are healthy.
//
// Once the newest node's time to become ready (quorate.dev/ready-within) is over, the upgrade counts as stuck, and no longer
// blocks: an old node may lack the new etcd binary, and then only its replacement helps.
func (s Status) etcdUpgradeInProgress() condition.Condition {
	var until time.Time
	for _, n := range s.Nodes {
		if end := n.Launched.Add(s.rolling[n.Group].RecoveryLimit()); end.After(until) {
			until = end
		}
	}
	for _, r := range s.Etcd {
		down := slices.ContainsFunc(r.Members, func(m quorum.Member) bool { return m.Health != quorum.Healthy })
		if len(r.Versions) > 1 && !down && s.At.Before(until) {
			return condition.Of(condition.EtcdUpgrades, "etcd", r.Name, "versions", strings.Join(r.Versions, " and ")).WithPeriod(time.Time{}, until)
		}
	}
	return condition.Condition{}
}

// canIgnoreNotReady reports whether another node that is not ready should not block the removal of the candidate. That is so if
// the other node's only problem is in Kubernetes, and the candidate is unhealthy. etcd and the load balancers do not depend on
// Kubernetes readiness, and the candidate may be why Kubernetes does not answer.
func (s Status) canIgnoreNotReady(other, candidate Node) bool {
	unhealthy := len(candidate.Faults) > 0 || candidate.isNotReadyInKubernetes()
	return len(other.FailedChecks)+len(s.memberProblems(other)) == 0 && unhealthy
}

// isOnlyNode reports whether n is the only control-plane node, and hosts the only member of every etcd cluster.
func (s Status) isOnlyNode(n Node) bool {
	for _, r := range s.Etcd {
		if len(r.Members) != 1 || !n.hostsMember(r.Name, r.Members[0].Name) {
			return false
		}
	}
	return len(s.Nodes) == 1 && len(s.Etcd) > 0
}

// applyDowntimePolicy returns the verdict for the only control-plane node: proceed if its manifest allows downtime, and
// otherwise refuse.
//
// This is the only place where the gate overrides the quorum rules. A single-member etcd cluster has no majority without that
// member, so the node could never be replaced. Its data is safe on its volume, and in a snapshot taken beforehand.
func (s Status) applyDowntimePolicy(strict quorum.Verdict, n Node) quorum.Verdict {
	verdict := strict
	if s.rolling[n.Group].AllowDowntime {
		verdict.Answer = quorum.Proceed
		verdict.Reason = condition.Of(condition.DowntimeAllowed, "etcd", strict.Cluster)
		return verdict
	}
	verdict.Answer = quorum.Refuse
	verdict.Reason = condition.Of(condition.OnlyControlPlaneNode, "why", strict.Reason)
	return verdict
}

// addCause adds the first problem of another unready node to a verdict that blocks. "In progress" alone does not tell an
// operator what to check.
func (s Status) addCause(v quorum.Verdict, group topology.Ref) quorum.Verdict {
	if v.Answer == quorum.Proceed {
		return v
	}
	other, found := s.findUnreadyNode(group)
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

// findUnreadyNode returns the first node that is not ready, ignoring the given group.
func (s Status) findUnreadyNode(except topology.Ref) (Node, bool) {
	i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Group != except && !n.Ready() })
	if i < 0 {
		return Node{}, false
	}
	return s.Nodes[i], true
}

// describeOtherFault returns the zone and first fault of a node outside the given group, or "" if there is none. A fault is an
// unhealthy etcd member, or a problem in AWS that Quorate did not cause.
func (s Status) describeOtherFault(group topology.Ref) string {
	for _, n := range s.Nodes {
		if n.Group != group && len(n.Faults) > 0 {
			return n.Zone + ": " + n.Faults[0].String()
		}
	}
	return ""
}

// CheckWorkersMayRoll returns a [*condition.WaitError] until the whole control plane is ready. Worker groups roll only after that.
func (s Status) CheckWorkersMayRoll(now time.Time) error {
	if s.ReadOnly() {
		return condition.Wait(condition.Of(condition.EtcdReadOnly))
	}
	n, found := s.findUnreadyNode(topology.Ref{})
	if !found {
		return nil
	}
	return condition.Wait(s.addTiming(condition.Of(condition.WorkersFollow, "zone", n.Zone, "why", n.NotReady[0]), n, now))
}

// NotReadyConditions returns a condition for each node that is not ready, with all its problems and the age of its instance.
func (s Status) NotReadyConditions(now time.Time) []condition.Condition {
	var reasons []condition.Condition
	for _, n := range s.Nodes {
		if n.Ready() {
			continue
		}
		since := "" // stays empty if the launch time is unknown, or in the future because of clock skew
		if !n.Launched.IsZero() && !now.Before(n.Launched) {
			since = " for " + printable.Duration(now.Sub(n.Launched))
		}
		reasons = append(reasons, condition.Of(condition.ControlPlaneRecovers, "zone", n.Zone, "since", since, "missing", condition.Join(n.NotReady)).WithSubject(n.Group))
	}
	return reasons
}

// addOtherNodeTiming adds to a wait reason how long the first other unready node has been recovering, and how long it may take.
func (s Status) addOtherNodeTiming(reason condition.Condition, group topology.Ref, now time.Time) condition.Condition {
	if other, found := s.findUnreadyNode(group); found {
		return s.addTiming(reason, other, now)
	}
	return reason
}

// addTiming adds to a reason how long the node has been draining or booting, and the time limit for booting.
func (s Status) addTiming(reason condition.Condition, n Node, now time.Time) condition.Condition {
	if n.Launched.IsZero() || now.Before(n.Launched) {
		return reason
	}
	if !n.Leaving.IsZero() { // no limit is shown: the group's settings bound the drain
		return reason.WithSince(n.Leaving).Suffix(", for " + printable.Duration(now.Sub(n.Leaving)))
	}
	elapsed := now.Sub(n.Launched).Round(time.Second)
	limit := s.rolling[n.Group].RecoveryLimit()
	reason = reason.WithPeriod(n.Launched, n.Launched.Add(limit)).Suffix(", for " + printable.Duration(elapsed))
	if elapsed <= limit {
		return reason.Suffix(" of at most " + printable.Duration(limit))
	}
	return reason
}
