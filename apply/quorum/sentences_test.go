package quorum

import (
	"testing"

	"github.com/quorate/quorate/internal/topology"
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
			"member b (us-test-1b) of etcd main can safely go down: 2 of 3 members stay healthy, and quorum takes 2"},
		{"nobody", threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberHealthy), selectNone, Proceed,
			"3 of 3 members of etcd main are healthy, and quorum takes 2"},
		{"unknown", threeMembers(topology.MemberUnknown, topology.MemberUnknown, topology.MemberUnknown), selectByName("b"), Wait,
			"the health of members a (us-test-1a) and c (us-test-1c) of etcd main is unknown"},
		{"unwanted", unwanted, selectNone, Wait, "the health of member d of etcd main is unknown"},
		{"learner", learner, selectByName("b"), Wait,
			"member c (us-test-1c) of etcd main must catch up and become a voter first"},
		{"in progress", inProgress, selectByName("a"), Wait,
			"work in us-test-1b and us-test-1c is not finished, and etcd main must not lose two zones at a time"},
		{"several zones", threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberHealthy), func(m topology.EtcdMember) bool { return m.Name != "a" }, Refuse,
			"members b (us-test-1b) and c (us-test-1c) of etcd main are in different zones, and only one zone at a time may be down"},
		{"never", pair, selectByName("a"), Refuse,
			"without member a (us-test-1a), etcd events would have 1 of 2 members left, and quorum takes 2"},
		{"no voters", topology.EtcdCluster{Name: "main"}, selectNone, Refuse, "etcd main has no voting members"},
		{"too few", threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberUnhealthy), selectByName("a"), Wait,
			"without member a (us-test-1a), only 1 of 3 members of etcd main would stay healthy, and quorum takes 2; member c (us-test-1c) must recover first"},
		{"too few as it is", threeMembers(topology.MemberHealthy, topology.MemberUnhealthy, topology.MemberUnhealthy), selectNone, Wait,
			"only 1 of 3 members of etcd main are healthy, and quorum takes 2; members b (us-test-1b) and c (us-test-1c) must recover first"},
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
