package controlplane

import (
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// plane is a control plane of one node for each of the zones, all of them ready. What is changed about it counts when
// conclude was called.
func plane(zones ...string) Status {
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

// being changes the health of a member of one etcd cluster.
func (s Status) being(etcd int, member string, h quorum.Health) Status {
	for i := range s.Etcd[etcd].Members {
		if s.Etcd[etcd].Members[i].Name == member {
			s.Etcd[etcd].Members[i].Health = h
		}
	}
	return s
}

// upgradedFor is a plane whose first node was launched so long ago, and runs a newer etcd than the others.
func (s Status) upgradedFor(d time.Duration) Status {
	s.Nodes[0].Launched = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	s.At, s.Etcd[1].Versions = s.Nodes[0].Launched.Add(d), []string{"3.5.31", "3.6.12"}
	return s
}

// worded is a reason that only has words.
func worded(sentence string) condition.Condition {
	return condition.Of(condition.RequestFailed, "why", sentence)
}

func (s Status) missing(member, sentence string) Status {
	for i := range s.Nodes {
		if s.Nodes[i].Group.Name == "master-"+member {
			s.Nodes[i].awsProblems = append(s.Nodes[i].awsProblems, worded(sentence))
		}
	}
	return s
}

// without is a plane in which one node lacks something in one of the ways in which one can.
func (s Status) without(member string, lack lack) Status {
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Group.Name == "master-"+member {
			switch lack {
			case attachment:
				n.awsProblems = []condition.Condition{worded("a volume is not attached")}
			case service:
				n.removalEffects = []condition.Condition{condition.Of(condition.InstanceGoes, "instance", "i-"+member)}
			case node:
				n.kubeProblem = worded("node " + member + " is not ready")
			case nothing:
			}
		}
	}
	return s
}

// A lack is what keeps a node from being ready, besides its members.
type lack int

const (
	nothing lack = iota
	attachment
	service // it is being taken out
	node
	lacks // how many there are
)
