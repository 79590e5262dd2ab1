package etcdclient

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

// A behavior is how one member responds in the two probe rounds. The expected report is computed from the flags alone: in which
// rounds the member follows the real leader, whether it is healthy, and whether it is unresponsive, which the prober's own
// network path could cause.
type behavior struct {
	name                  string
	rounds                [2]func(*memberStatus)
	follows               [2]bool
	healthy, unresponsive bool
}

var behaviors = []behavior{
	{name: "healthy", follows: [2]bool{true, true}, healthy: true},
	{name: "wakes up", rounds: [2]func(*memberStatus){refuseConnection, nil}, follows: [2]bool{false, true}, unresponsive: true},
	{name: "falls silent", rounds: [2]func(*memberStatus){nil, refuseConnection}, follows: [2]bool{true, false}, unresponsive: true},
	{name: "partitioned", rounds: [2]func(*memberStatus){noLeader, noLeader}},
	{name: "stuck", rounds: [2]func(*memberStatus){stopApplying, stopApplying}, follows: [2]bool{true, true}},
}

// simulateRounds returns a cluster whose members have the given behaviors, and their responses in both rounds.
func simulateRounds(members []behavior) (etcdstatus.Cluster, [2]round) {
	c, rounds := etcdstatus.Cluster{Name: "main"}, [2]round{{}, {}}
	var list []memberEntry
	for i, b := range members {
		name := fmt.Sprint(b.name, " ", i)
		list = append(list, memberEntry{id: uint64(i + 1), name: name})
		c.Members = append(c.Members, etcdstatus.Member{Name: name, Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 1, byte(i)}), 4001)})
	}
	for i, b := range members {
		for n, change := range b.rounds {
			a := memberStatus{id: list[i].id, cluster: 1, leader: 1, index: 500, applied: 500, members: list}
			if change != nil {
				change(&a)
			}
			rounds[n][list[i].name] = a
		}
	}
	return c, rounds
}

// hasMajority reports whether more than half of the members follow the leader in round n.
func hasMajority(members []behavior, n int) bool {
	others := slices.DeleteFunc(slices.Clone(members), func(b behavior) bool { return b.follows[n] })
	return len(members)-len(others) > len(others)
}

func TestAMemberIsHealthyOrUnhealthyOnlyIfAMajorityAgreesInBothRounds(t *testing.T) {
	var try func([]behavior)
	try = func(members []behavior) {
		c, rounds := simulateRounds(members)
		r := buildReport(c, rounds[0], rounds[1], alarms{})
		known := hasMajority(members, 0) && hasMajority(members, 1)
		if (r.Leader != "") != known || (r.Listed != nil) != known {
			t.Fatalf("%v: leader %q and member list %v; a majority agrees: %t", r.Members, r.Leader, r.Listed, known)
		}
		for i, b := range members {
			want := topology.MemberUnknown
			switch {
			case known && b.healthy:
				want = topology.MemberHealthy
			case known:
				want = topology.MemberUnhealthy
			}
			if m := r.Members[i]; m.Health != want || r.Unresponsive[m.Name] != b.unresponsive || (r.Reasons[m.Name] == "") != (want == topology.MemberHealthy) {
				t.Fatalf("%v: want %q to be %s; unresponsive %t, reason %q", r.Members, m.Name, want, r.Unresponsive[m.Name], r.Reasons[m.Name])
			}
		}
		for _, b := range behaviors {
			if len(members) < 5 {
				try(append(slices.Clone(members), b))
			}
		}
	}
	try(nil)
}

func TestALearnerDoesNotCountTowardsTheMajority(t *testing.T) {
	c, rounds := simulateRounds([]behavior{behaviors[0], behaviors[2], behaviors[0]})
	learner := c.Members[2].Name
	rounds[0][learner].members[2].learner = true // all responses share the member list
	for n := range rounds {
		rounds[n] = rounds[n].with(learner, func(a *memberStatus) { a.learner, a.members = true, nil })
	}
	for name, h := range healthByMember(buildReport(c, rounds[0], rounds[1], alarms{})) {
		if h != topology.MemberUnknown {
			t.Errorf("member %q is %s, want unknown because only one of two voters responds", name, h)
		}
	}
}

func TestOnlyTheAlarmCorruptMarksDataAsDamaged(t *testing.T) {
	raised := alarms{byMember: map[uint64]string{0xb: "CORRUPT"}, noSpace: []uint64{0xb, 0xc}}
	if got := buildReport(threeMemberCluster(), healthyRound(500), healthyRound(510), raised).Corrupt; !slices.Equal(got, []string{"b"}) {
		t.Errorf("Corrupt = %v, want only b", got)
	}
}
