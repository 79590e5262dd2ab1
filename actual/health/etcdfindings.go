package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// etcdEvidence is the observed state of one etcd cluster: main, events or cilium.
type etcdEvidence struct {
	Quorum
	// LostVolumes counts the deleted volumes. It is zero while the others can form a quorum.
	LostVolumes int
	// Down counts the voters that are known to be unhealthy.
	Down int
	// Silent counts the voters that do not answer, although they may be running.
	Silent int
	// Unjoined counts those of the wanted voters that cannot have joined yet. They are not down, and etcd needs none of their votes.
	Unjoined int
	// AbsentZones are the zones of the voters that do not answer, or have no volume. Without quorum the others are unhealthy too,
	// but only as a consequence.
	AbsentZones []string
	// Unreachable is the reason why a member's health is unknown. It is empty if the health of all members is known.
	Unreachable string
	// HasLeader is set if a majority agrees on a leader. This is stronger evidence of quorum than the counts, in which members
	// that have not been added yet count as voters.
	HasLeader bool
	// Leaderless is set if the members that answer have no leader. NoSpace is etcd's alarm of that name.
	Leaderless, NoSpace bool
	// OldestVersion is that of the members that answered, such as 3.6.12, or empty.
	OldestVersion string
}

// hasLostQuorum reports whether any etcd cluster is known to have lost quorum.
func hasLostQuorum(clusters []etcdEvidence) bool {
	return slices.ContainsFunc(clusters, etcdEvidence.hasLostQuorum)
}

// hasLostQuorum reports whether no majority can have a leader. It is not enough that the members which answer have none: if member a
// is cut off together with Quorate, b and c work on without it.
func (e etcdEvidence) hasLostQuorum() bool {
	return (e.Leaderless && e.Silent < e.Majority) || e.hasLostMajority()
}

// hasQuorum is not the opposite of hasLostQuorum: both are false for a cluster that cannot be reached.
func (e etcdEvidence) hasQuorum() bool { return e.HasLeader || e.Margin() >= 0 }

// hasLostMajority reports whether there is no leader and too many voters are known to be down to form a majority.
func (e etcdEvidence) hasLostMajority() bool {
	joined := e.Voters - e.Unjoined
	majority := joined/2 + 1
	return !e.HasLeader && joined-e.Down < majority
}

// HasLostQuorum reports whether any etcd cluster is known to have lost quorum.
func (cp ControlPlane) HasLostQuorum() bool {
	return hasLostQuorum(cp.summarizeAllEtcd())
}

// summarizeAllEtcd summarizes each etcd cluster. It puts main first, because its findings matter most.
func (cp ControlPlane) summarizeAllEtcd() (all []etcdEvidence) {
	for _, report := range cp.Etcd {
		all = append(all, cp.summarizeEtcd(report))
	}

	if i := slices.IndexFunc(all, func(e etcdEvidence) bool { return e.Name == "main" }); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	return all
}

// summarizeEtcd counts the healthy and down voters of an etcd cluster. A member of unknown health counts as down only if its
// volume is not attached.
func (cp ControlPlane) summarizeEtcd(report etcdstatus.Report) etcdEvidence {
	etcd := etcdEvidence{
		Quorum:        Quorum{Name: report.Name},
		HasLeader:     report.ClusterID != 0,
		Leaderless:    report.Leaderless,
		NoSpace:       len(report.NoSpace) > 0,
		OldestVersion: findOldestVersion(report.Versions),
	}

	for _, member := range report.Members {
		if member.Learner {
			continue
		}

		etcd.Voters++

		// Between two reads of AWS, only etcd shows that a member has joined.
		if member.Health != topology.MemberHealthy && cp.isUnjoined(report.Name, member.Name) {
			etcd.Unjoined++
			continue
		}

		isAbsent := report.Unresponsive[member.Name] || cp.lacksVolume(report.Name, member.Name)
		if isAbsent && member.Zone != "" && !slices.Contains(etcd.AbsentZones, member.Zone) {
			etcd.AbsentZones = append(etcd.AbsentZones, member.Zone)
		}

		if report.Unresponsive[member.Name] && !cp.lacksVolume(report.Name, member.Name) {
			etcd.Silent++
		}

		switch member.Health {
		case topology.MemberHealthy:
			etcd.Healthy++
		case topology.MemberUnhealthy:
			etcd.Down++
		case topology.MemberUnknown:
			if cp.lacksVolume(report.Name, member.Name) {
				etcd.Down++
				continue
			}
			etcd.Unreachable = cmp.Or(etcd.Unreachable, report.Reasons[member.Name], "member "+member.Name+" does not answer")
		}
	}

	etcd.Majority = etcd.Voters/2 + 1
	return etcd
}

// isUnjoined reports whether AWS shows that a member is being added, and cannot have joined yet.
func (cp ControlPlane) isUnjoined(etcd, name string) bool {
	for _, host := range cp.Hosts {
		for _, volume := range host.Volumes {
			if volume.EtcdCluster == etcd && volume.Member == name {
				return slices.Contains(host.Unjoined, volume.Ref())
			}
		}
	}
	return false
}

// lacksVolume reports whether the member's volume is not attached to its node's instance, so that the member cannot be running.
func (cp ControlPlane) lacksVolume(etcd, name string) bool {
	isDetached := func(m Member) bool { return m.Etcd == etcd && m.Name == name && !m.Attached }
	return slices.ContainsFunc(cp.Nodes, func(n Node) bool { return slices.ContainsFunc(n.Members, isDetached) })
}

// findSilentMember returns the name of an etcd cluster that has quorum, but whose member on the node does not answer, or "".
func (cp ControlPlane) findSilentMember(node Node) string {
	for _, report := range cp.Etcd {
		isSilent := func(m Member) bool { return m.Etcd == report.Name && report.Unresponsive[m.Name] }
		if cp.summarizeEtcd(report).Margin() >= 0 && slices.ContainsFunc(node.Members, isSilent) {
			return report.Name
		}
	}
	return ""
}

// checkEtcd adds a finding for each etcd cluster that has lost quorum, is out of space or cannot be checked.
func (a *assessment) checkEtcd() {
	for _, etcd := range a.Etcd {
		switch {
		case etcd.LostVolumes > 0 && !etcd.HasLeader:
			why := printable.Count(etcd.LostVolumes, "volume is", "volumes are") + " deleted, so only a restore helps"
			cluster := a.Groups[0].Tags[topology.TagCluster]
			a.addQuorumLoss(etcd, why, RunFirst("quorate backups --cluster "+cluster))
		case etcd.hasLostQuorum():
			suspect := a.findSuspect()
			a.addQuorumLoss(etcd, a.explainQuorumLoss(etcd)+a.noteAge(suspect), suspect.suggestCommand())
		case etcd.Leaderless && a.IsAPIDown:
			finding := condition.Of(condition.QuorumInDoubt, "etcd", etcd.Name, "zones", printable.JoinWithAnd(etcd.AbsentZones),
				"first", a.findSuspect().suggestCommand())
			a.addFinding(Down, finding.WithSubject(subject(etcd.Name)))
		case etcd.NoSpace:
			a.addFinding(Down, condition.Of(condition.EtcdRejectsWrites, "etcd", etcd.Name).WithSubject(subject(etcd.Name)))
		case etcd.Unreachable != "" && !a.isSilenceExplained(etcd):
			finding := condition.Of(condition.ClusterUnreachable, "what", "etcd "+etcd.Name, "why", etcd.Unreachable)
			a.addFinding(Unknown, finding.WithSubject(subject(etcd.Name)))
		}
	}

	if a.NoEtcdAccess {
		a.addFinding(Unknown, noAccessFinding("etcd"))
	}
}

// explainQuorumLoss returns the most specific cause that is known. The zones come early, because a commit status is truncated.
func (a *assessment) explainQuorumLoss(etcd etcdEvidence) string {
	downZones := slices.DeleteFunc(slices.Clone(etcd.AbsentZones), func(zone string) bool { return !slices.Contains(a.DownZones, zone) })

	switch {
	case len(downZones) > 0 && len(downZones) == len(etcd.AbsentZones):
		return "AWS reports an outage in " + printable.JoinWithAnd(downZones)
	case len(downZones) > 0:
		return fmt.Sprintf("members are down in %s, and AWS reports an outage in %s",
			printable.JoinWithAnd(etcd.AbsentZones), printable.JoinWithAnd(downZones))
	case len(etcd.AbsentZones) > 0:
		return "members are down in " + printable.JoinWithAnd(etcd.AbsentZones)
	case etcd.hasLostMajority():
		return fmt.Sprintf("%d of %s down", etcd.Down, printable.Count(etcd.Voters-etcd.Unjoined, "member is", "members are"))
	}
	return "its members have no leader"
}

func (a *assessment) addQuorumLoss(etcd etcdEvidence, why string, firstStep condition.Long) {
	finding := condition.Of(condition.QuorumLost, "etcd", etcd.Name, "why", why, "first", firstStep)
	a.addFinding(Down, finding.WithSubject(subject(etcd.Name)))
}

// isSilenceExplained reports whether another finding already says why members of an etcd cluster do not answer.
func (a *assessment) isSilenceExplained(etcd etcdEvidence) bool {
	// checkControlPlaneNodes reports the node of a silent member, if the others have quorum.
	isNodeDown := etcd.Margin() >= 0 && slices.ContainsFunc(a.ControlPlane, hasUnresponsiveMember)
	// etcd is reached through the Kubernetes API, whose failure checkKubernetesAPI reports.
	isAPIUnreachable := a.KubernetesError != "" && a.hasWorkingNode()

	return a.NoEtcdAccess || isNodeDown || isAPIUnreachable
}

// findSuspect returns the node that is most likely a cause of the lost quorum. All others fail too, as a consequence.
func (a *assessment) findSuspect() nodeEvidence {
	strongestSignsFirst := []func(nodeEvidence) bool{
		func(n nodeEvidence) bool { return n.Instance == "" },
		func(n nodeEvidence) bool { return !n.HasVolumes },
		hasUnresponsiveMember,
	}

	for _, isSuspect := range strongestSignsFirst {
		if i := slices.IndexFunc(a.ControlPlane, isSuspect); i >= 0 {
			return a.ControlPlane[i]
		}
	}
	return a.ControlPlane[0]
}
