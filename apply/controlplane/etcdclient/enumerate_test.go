package etcdclient

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/quorate/quorate/apply/quorum"
)

// A behaviour is how one member answers in the two rounds. The second judge reads only the flags: in which rounds the
// member follows the true leader, whether it is healthy, and whether our own route to it could be the cause.
type behaviour struct {
	name             string
	rounds           [2]func(*memberStatus)
	follows          [2]bool
	healthy, unheard bool
}

var behaviours = []behaviour{
	{name: "healthy", follows: [2]bool{true, true}, healthy: true},
	{name: "wakes up", rounds: [2]func(*memberStatus){silent, nil}, follows: [2]bool{false, true}, unheard: true},
	{name: "falls silent", rounds: [2]func(*memberStatus){nil, silent}, follows: [2]bool{true, false}, unheard: true},
	{name: "partitioned", rounds: [2]func(*memberStatus){noLeader, noLeader}},
	{name: "stuck", rounds: [2]func(*memberStatus){stuck, stuck}, follows: [2]bool{true, true}},
}

// answering is a cluster whose members behave so, and what they answer.
func answering(members []behaviour) (Cluster, [2]round) {
	c, rounds := Cluster{Name: "main"}, [2]round{{}, {}}
	var list []memberEntry
	for i, b := range members {
		name := fmt.Sprint(b.name, " ", i)
		list = append(list, memberEntry{id: uint64(i + 1), name: name})
		c.Members = append(c.Members, Member{Name: name, Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 1, byte(i)}), 4001)})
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

// outnumber reports that in the round more members follow the leader than do not.
func outnumber(members []behaviour, n int) bool {
	others := slices.DeleteFunc(slices.Clone(members), func(b behaviour) bool { return b.follows[n] })
	return len(members)-len(others) > len(others)
}

func TestAMemberIsHealthyOrUnhealthyOnlyIfAMajorityAgreesInBothRounds(t *testing.T) {
	var try func([]behaviour)
	try = func(members []behaviour) {
		c, rounds := answering(members)
		r := buildReport(c, rounds[0], rounds[1], alarms{})
		known := outnumber(members, 0) && outnumber(members, 1)
		if (r.Leader != "") != known || (r.Listed != nil) != known {
			t.Fatalf("%v: leader %q and member list %v; a majority agrees: %t", r.Members, r.Leader, r.Listed, known)
		}
		for i, b := range members {
			want := quorum.Unknown
			switch {
			case known && b.healthy:
				want = quorum.Healthy
			case known:
				want = quorum.Unhealthy
			}
			if m := r.Members[i]; m.Health != want || r.Unresponsive[m.Name] != b.unheard || (r.Reasons[m.Name] == "") != (want == quorum.Healthy) {
				t.Fatalf("%v: want %q to be %s; silent %t, reason %q", r.Members, m.Name, want, r.Unresponsive[m.Name], r.Reasons[m.Name])
			}
		}
		for _, b := range behaviours {
			if len(members) < 5 {
				try(append(slices.Clone(members), b))
			}
		}
	}
	try(nil)
}

func TestALearnerDoesNotCountTowardsTheMajority(t *testing.T) {
	c, rounds := answering([]behaviour{behaviours[0], behaviours[2], behaviours[0]})
	learner := c.Members[2].Name
	rounds[0][learner].members[2].learner = true // all answers share the list
	for n := range rounds {
		rounds[n] = rounds[n].with(learner, func(a *memberStatus) { a.learner, a.members = true, nil })
	}
	for name, h := range healths(buildReport(c, rounds[0], rounds[1], alarms{})) {
		if h != quorum.Unknown {
			t.Errorf("%q is %s on the word of one voter of two", name, h)
		}
	}
}

func TestOnlyTheAlarmCorruptMarksDataAsDamaged(t *testing.T) {
	raised := alarms{byMember: map[uint64]string{0xb: "CORRUPT"}, noSpace: []uint64{0xb, 0xc}}
	if got := buildReport(wanted(), fine(500), fine(510), raised).Corrupt; !slices.Equal(got, []string{"b"}) {
		t.Errorf("corrupt: %v", got)
	}
}
