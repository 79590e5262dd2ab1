package quorum

import (
	"testing"

	"github.com/quorate/quorate/topology"
)

func TestVerdictReasons(t *testing.T) {
	learner := threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberHealthy)
	learner.Members[2].Learner = true
	inProgress := threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberHealthy)
	inProgress.InProgress = []string{"us-test-1c", "us-test-1b", "us-test-1b"}
	pair := topology.EtcdCluster{Name: "events", Members: []topology.EtcdMember{
		{Name: "a", Zone: "us-test-1a", Health: topology.MemberHealthy}, {Name: "b", Zone: "us-test-1a", Health: topology.MemberHealthy},
	}}
	unwanted := threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberHealthy)
	unwanted.Members = append(unwanted.Members, topology.EtcdMember{Name: "d"})
	for _, tc := range []struct {
		name   string
		in     topology.EtcdCluster
		out    func(topology.EtcdMember) bool
		answer Answer
		want   string
	}{
		{"one of three", threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberHealthy), selectByName("b"), Proceed,
			"main: b (us-test-1b) may be down: 2 of 3 voters stay healthy, and a majority is 2."},
		{"nobody", threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberHealthy), selectNone, Proceed,
			"main: 3 of 3 voters are healthy, and a majority is 2."},
		{"unknown", threeMembers(topology.MemberUnknown, topology.MemberUnknown, topology.MemberUnknown), selectByName("b"), Wait,
			"main: the health of a (us-test-1a) and c (us-test-1c) is unknown."},
		{"unwanted", unwanted, selectNone, Wait, "main: the health of d is unknown."},
		{"learner", learner, selectByName("b"), Wait,
			"main: c (us-test-1c) must catch up and become a voter first."},
		{"in progress", inProgress, selectByName("a"), Wait,
			"main: work in us-test-1b and us-test-1c is not finished, and only one zone at a time may be down."},
		{"several zones", threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberHealthy), func(m topology.EtcdMember) bool { return m.Name != "a" }, Refuse,
			"main: b (us-test-1b) and c (us-test-1c) are in different zones, and only one zone at a time may be down."},
		{"never", pair, selectByName("a"), Refuse,
			"events: without a (us-test-1a) only 1 of 2 voters would be left, and a majority is 2."},
		{"no voters", topology.EtcdCluster{Name: "main"}, selectNone, Refuse, "main: it has no voting members."},
		{"too few", threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberUnhealthy), selectByName("a"), Wait,
			"main: without a (us-test-1a) only 1 of 3 voters would stay healthy, and a majority is 2; c (us-test-1c) must recover first."},
		{"too few as it is", threeMembers(topology.MemberHealthy, topology.MemberUnhealthy, topology.MemberUnhealthy), selectNone, Wait,
			"main: only 1 of 3 voters are healthy, and a majority is 2; b (us-test-1b) and c (us-test-1c) must recover first."},
	} {
		t.Run(tc.name, func(t *testing.T) {
			v := Decide(tc.in, tc.out)
			if v.Answer != tc.answer || v.Reason.String() != tc.want {
				t.Errorf("got  %v: %s\nwant %v: %s", v.Answer, v.Reason, tc.answer, tc.want)
			}
		})
	}
}

func TestMarginCountsVotersOnly(t *testing.T) {
	c := threeMembers(topology.MemberHealthy, topology.MemberUnhealthy, topology.MemberHealthy)
	c.Members = append(c.Members, topology.EtcdMember{Name: "d", Zone: "us-test-1a", Health: topology.MemberHealthy, Learner: true})
	want := Margin{Voters: 3, HealthyNow: 2, HealthyAfter: 1, Majority: 2}
	if got := Decide(c, selectByName("a")).Margin; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
