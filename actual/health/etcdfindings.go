package health

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// checkEtcd adds a finding for each etcd cluster that has lost quorum, is out of space or cannot be checked.
func (a *assessment) checkEtcd() {
	for _, etcd := range a.Etcd {
		switch {
		case etcd.LostVolumes > 0 && !etcd.HasLeader:
			why := printable.Count(etcd.LostVolumes, "volume is", "volumes are") + " deleted, so only a restore helps"
			cluster := a.Groups[0].Tags[topology.TagCluster]
			a.addQuorumLoss(etcd, why, runFirst("quorate backups --cluster "+cluster))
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
