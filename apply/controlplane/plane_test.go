package controlplane

import (
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// healthyStatus returns a control plane with one ready node for each of the zones. Changes to the status take effect when
// deriveReadiness is called.
func healthyStatus(zones ...string) Status {
	s := Status{facts: Facts{Volumes: map[topology.Ref]Volume{}, Targets: map[topology.Ref]map[string]TargetState{}}}
	for _, etcd := range []string{"events", "main"} {
		s.Etcd = append(s.Etcd, etcdclient.Report{Cluster: quorum.Cluster{Name: etcd}, Reasons: map[string]string{}, Unresponsive: map[string]bool{}})
	}
	for i, zone := range zones {
		name := string(rune('a' + i))
		group := topology.AutoScalingGroup{Name: "master-" + name, Role: topology.ControlPlane, Zones: []string{zone}}
		n := Node{Zone: zone, Group: group.Ref(), wanted: group}
		for j := range s.Etcd {
			volume := topology.Ref{Kind: topology.KindVolume, Name: name + "." + s.Etcd[j].Name}
			s.facts.Volumes[volume] = Volume{ID: "vol-" + volume.Name}
			n.Members = append(n.Members, Member{Etcd: s.Etcd[j].Name, Name: name, Volume: volume})
			s.Etcd[j].Members = append(s.Etcd[j].Members, quorum.Member{Name: name, Zone: zone, Health: quorum.Healthy})
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}

// withHealth sets the health of a member of one etcd cluster: 0 is events, and 1 is main.
func (s Status) withHealth(etcd int, member string, h quorum.Health) Status {
	for i := range s.Etcd[etcd].Members {
		if s.Etcd[etcd].Members[i].Name == member {
			s.Etcd[etcd].Members[i].Health = h
		}
	}
	return s
}

// withEtcdUpgrade returns a status whose first node was launched d ago, and whose main etcd runs two versions.
func (s Status) withEtcdUpgrade(d time.Duration) Status {
	s.Nodes[0].Launched = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	s.At, s.Etcd[1].Versions = s.Nodes[0].Launched.Add(d), []string{"3.5.31", "3.6.12"}
	return s
}

// reasonWithText returns a condition in which only the text matters.
func reasonWithText(text string) condition.Condition {
	return condition.Of(condition.RequestFailed, "why", text)
}

func (s Status) withAWSProblem(member, text string) Status {
	for i := range s.Nodes {
		if s.Nodes[i].Group.Name == "master-"+member {
			s.Nodes[i].awsProblems = append(s.Nodes[i].awsProblems, reasonWithText(text))
		}
	}
	return s
}

// withProblem returns a status in which the node of the member has the given problem.
func (s Status) withProblem(member string, p problem) Status {
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Group.Name == "master-"+member {
			switch p {
			case volumeDetached:
				n.awsProblems = []condition.Condition{reasonWithText("a volume is not attached")}
			case leavingService:
				n.removalEffects = []condition.Condition{condition.Of(condition.InstanceGoes, "instance", "i-"+member)}
			case nodeNotReady:
				n.kubeProblem = reasonWithText("node " + member + " is not ready")
			case noProblem:
			}
		}
	}
	return s
}

// A problem is a reason for a node not to be ready, other than its etcd members.
type problem int

const (
	noProblem problem = iota
	volumeDetached
	leavingService // the node is being taken out of service
	nodeNotReady
	numProblems // the number of values above
)
