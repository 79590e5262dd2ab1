package planning

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/topology"
)

// A voter is a voting member of an etcd cluster, with the Auto Scaling group of its instance.
type voter struct {
	etcd    string
	group   topology.Ref
	healthy bool
}

// etcdVoters are the voters of all etcd clusters. source tells the user where the list comes from.
type etcdVoters struct {
	voters []voter
	source string
}

// observedVoters returns the voters that etcd reported. Learners are left out.
func observedVoters(seen health.ControlPlane) etcdVoters {
	all := etcdVoters{source: "members as etcd answered at " + seen.At.UTC().Format(time.TimeOnly) + " UTC"}
	for _, node := range seen.Nodes {
		for _, member := range node.Members {
			if !member.Learner {
				all.voters = append(all.voters, voter{
					etcd:    member.Etcd,
					group:   node.Group,
					healthy: member.Health == topology.MemberHealthy,
				})
			}
		}
	}
	return all
}

// desiredVoters returns the members that the manifests describe, and assumes that all are healthy.
func desiredVoters(want topology.Topology) etcdVoters {
	all := etcdVoters{source: "members as the manifest wants them, all taken for healthy: etcd was not asked"}
	unattached := func(topology.Volume) topology.Ref { return topology.Ref{} }
	for group, volumes := range topology.EtcdVolumesByGroup(want, unattached) {
		for _, volume := range volumes {
			all.voters = append(all.voters, voter{etcd: volume.EtcdCluster, group: group, healthy: true})
		}
	}
	return all
}

// marginsWithout returns the number of healthy voters in each etcd cluster before, during and after the replacement of the
// group's control-plane node. It assumes that all other voters are healthy, because the rollout waits for that.
func (all etcdVoters) marginsWithout(group topology.Ref) []render.Margin {
	voters := map[string]int{}
	for _, member := range all.voters {
		voters[member.etcd]++
	}

	var margins []render.Margin
	for _, member := range all.voters {
		if member.group != group {
			continue
		}

		n := voters[member.etcd]
		margin := render.Margin{
			Etcd:     member.etcd,
			Voters:   n,
			Majority: n/2 + 1,
			Before:   n,
			During:   n - 1,
			After:    n,
		}
		if !member.healthy {
			margin.Before--
		}
		margins = append(margins, margin)
	}

	slices.SortFunc(margins, func(a, b render.Margin) int { return cmp.Compare(a.Etcd, b.Etcd) })
	return margins
}
