package controlplane

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// MayGo is the gate: may the instance of this group be taken out now? Any other node that is not ready stops it, in its own
// zone too; then both etcd clusters must agree.
func (s Status) MayGo(group topology.Ref) quorum.Verdict {
	mine := s.node(group) // before all others, whose order says nothing
	var inProgress []string
	for _, n := range s.Nodes {
		if n.Group != group && !n.Ready() && !s.onlyUnjoined(n, mine) {
			if n.Zone == mine.Zone {
				return quorum.Verdict{Answer: quorum.Wait, Reason: condition.Of(condition.ZoneNotRecovered, "zone", n.Zone, "why", n.NotReady[0])}
			}
			inProgress = append(inProgress, n.Zone)
		}
	}
	if len(mine.Members) == 0 {
		return quorum.Verdict{Answer: quorum.Refuse, Reason: condition.Of(condition.EtcdVolumeUnknown, "group", group)}
	}
	verdicts := make([]quorum.Verdict, 0, len(s.Etcd))
	for _, r := range s.Etcd {
		r.InProgress = inProgress
		verdicts = append(verdicts, quorum.Decide(r.Cluster, func(m quorum.Member) bool { return mine.carries(r.Name, m.Name) }))
	}
	verdict := quorum.All(verdicts...)
	if verdict.Answer != quorum.Proceed && s.alone(mine) {
		return s.downtime(verdict, mine)
	}
	if reason := s.upgrading(); verdict.Answer == quorum.Proceed && reason.Code != "" {
		verdict.Answer = quorum.Wait
		verdict.Reason = reason
	}
	return s.explained(verdict, group)
}

// upgrading is set while etcd-manager restarts one member after the other with another version. It begins that when a node has
// booted, and goes on only while all members are healthy. After that node's limit it is taken to be stuck: an old node may lack the
// new etcd, and then only its replacement helps.
func (s Status) upgrading() condition.Condition {
	var until time.Time
	for _, n := range s.Nodes {
		if end := n.Launched.Add(s.rolling[n.Group].RecoveryLimit()); end.After(until) {
			until = end
		}
	}
	for _, r := range s.Etcd {
		down := slices.ContainsFunc(r.Members, func(m quorum.Member) bool { return m.Health != quorum.Healthy })
		if len(r.Versions) > 1 && !down && s.At.Before(until) {
			return condition.Of(condition.EtcdUpgrades, "etcd", r.Name, "versions", strings.Join(r.Versions, " and ")).Lasting(time.Time{}, until)
		}
	}
	return condition.Condition{}
}

// onlyUnjoined reports that another node lacks nothing but its being ready in Kubernetes, while mine is unhealthy: etcd and
// the load balancers do not need that, and my instance may be why Kubernetes does not answer.
func (s Status) onlyUnjoined(other, mine Node) bool {
	unhealthy := len(mine.Faults) > 0 || mine.isNotReadyInKubernetes()
	return len(other.Missing)+len(s.membersMissing(other)) == 0 && unhealthy
}

// alone reports that the node carries all there is of every etcd cluster: it is the only one.
func (s Status) alone(n Node) bool {
	for _, r := range s.Etcd {
		if len(r.Members) != 1 || !n.carries(r.Name, r.Members[0].Name) {
			return false
		}
	}
	return len(s.Nodes) == 1 && len(s.Etcd) > 0
}

// downtime is the one place where the rules of quorum are overruled. An etcd cluster of one member never has a majority
// without it, so such a node could not be replaced at all; its manifest may say that the cluster can be away meanwhile.
// What it holds is on its volume, and in a snapshot that was taken before.
func (s Status) downtime(strict quorum.Verdict, n Node) quorum.Verdict {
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

// explained adds what is missing in the zone that a verdict waits for: "in progress" alone does not help an operator who checks
// a status at night.
func (s Status) explained(v quorum.Verdict, group topology.Ref) quorum.Verdict {
	if v.Answer == quorum.Proceed {
		return v
	}
	other, found := s.unready(group)
	if !found {
		return v
	}
	if cause := other.Zone + ": " + other.NotReady[0].String(); v.Reason.Code == condition.ZoneInProgress {
		v.Reason = v.Reason.Prefix(cause + "; ") // a commit status is cut at its end
	} else {
		v.Reason = v.Reason.Suffix(" (" + cause + ")")
	}
	return v
}

// unready is the first node besides that of the group that is not ready.
func (s Status) unready(besides topology.Ref) (Node, bool) {
	i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Group != besides && !n.Ready() })
	if i < 0 {
		return Node{}, false
	}
	return s.Nodes[i], true
}

// otherBroken says which other node is unhealthy, and of what.
func (s Status) otherBroken(group topology.Ref) string {
	for _, n := range s.Nodes {
		if n.Group != group && len(n.Faults) > 0 {
			return n.Zone + ": " + n.Faults[0].String()
		}
	}
	return ""
}

// WorkersWait is what keeps other groups from rolling: they follow when the whole control plane has recovered.
func (s Status) WorkersWait(now time.Time) error {
	if s.ReadOnly() {
		return condition.Wait(condition.Of(condition.EtcdReadOnly))
	}
	n, found := s.unready(topology.Ref{})
	if !found {
		return nil
	}
	return condition.Wait(s.lasts(condition.Of(condition.WorkersFollow, "zone", n.Zone, "why", n.NotReady[0]), n, now))
}

// Recovering are the nodes that are not ready, each with all that it lacks and for how long it has been trying.
func (s Status) Recovering(now time.Time) []condition.Condition {
	var reasons []condition.Condition
	for _, n := range s.Nodes {
		if n.Ready() {
			continue
		}
		since := "" // or AWS's clock is not ours
		if !n.Launched.IsZero() && !now.Before(n.Launched) {
			since = " for " + printable.Duration(now.Sub(n.Launched))
		}
		reasons = append(reasons, condition.Of(condition.ControlPlaneRecovers, "zone", n.Zone, "since", since, "missing", condition.Join(n.NotReady)).On(n.Group))
	}
	return reasons
}

// waitsFor adds to a wait what is known of the other node that a group waits for: since when, and how long it may take.
func (s Status) waitsFor(reason condition.Condition, group topology.Ref, now time.Time) condition.Condition {
	if other, found := s.unready(group); found {
		return s.lasts(reason, other, now)
	}
	return reason
}

// lasts says how long an instance has been coming, and how long it may.
func (s Status) lasts(reason condition.Condition, n Node, now time.Time) condition.Condition {
	if n.Launched.IsZero() || now.Before(n.Launched) {
		return reason
	}
	if !n.Leaving.IsZero() { // it may be drained for as long as its group allows
		return reason.Begun(n.Leaving).Suffix(", for " + printable.Duration(now.Sub(n.Leaving)))
	}
	lasted := now.Sub(n.Launched).Round(time.Second)
	limit := s.rolling[n.Group].RecoveryLimit()
	reason = reason.Lasting(n.Launched, n.Launched.Add(limit)).Suffix(", for " + printable.Duration(lasted))
	if lasted <= limit {
		return reason.Suffix(" of at most " + printable.Duration(limit))
	}
	return reason
}
