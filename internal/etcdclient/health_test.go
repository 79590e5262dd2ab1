package etcdclient

import (
	"errors"
	"maps"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

var memberIDs = map[string]uint64{"a": 0xa, "b": 0xb, "c": 0xc}

// threeMemberCluster returns a desired etcd cluster whose three members have addresses.
func threeMemberCluster() etcdstatus.Cluster {
	c := etcdstatus.Cluster{Name: "main"}
	for i, name := range []string{"a", "b", "c"} {
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{172, 20, byte(i + 1), 5}), 4001)
		c.Members = append(c.Members, etcdstatus.Member{Name: name, Zone: "us-test-1" + name, Address: addr})
	}
	return c
}

// healthyRound returns a probe round in which all members are healthy, and member a is the leader.
func healthyRound(index uint64) round {
	list := []memberEntry{{id: 0xa, name: "a"}, {id: 0xb, name: "b"}, {id: 0xc, name: "c"}}
	r := round{}
	for name, id := range memberIDs {
		r[name] = memberStatus{id: id, cluster: 1, leader: 0xa, index: index, applied: index, members: list}
	}
	return r
}

func (r round) with(name string, change func(*memberStatus)) round {
	changed := maps.Clone(r)
	a := changed[name]
	change(&a)
	changed[name] = a
	return changed
}

func refuseConnection(a *memberStatus) { *a = memberStatus{err: errors.New("connection refused")} }

func refuseWithoutLeader(a *memberStatus) { *a = memberStatus{err: errNoLeader} }

func healthByMember(r etcdstatus.Report) map[string]topology.MemberHealth {
	found := map[string]topology.MemberHealth{}
	for _, m := range r.Members {
		found[m.Name] = m.Health
	}
	return found
}

func TestBuildReportFromTwoProbeRounds(t *testing.T) {
	const ok, bad, unknown = topology.MemberHealthy, topology.MemberUnhealthy, topology.MemberUnknown
	three := func(a, b, c topology.MemberHealth) map[string]topology.MemberHealth {
		return map[string]topology.MemberHealth{"a": a, "b": b, "c": c}
	}
	ledByB := func(r round) round {
		for name := range memberIDs {
			r = r.with(name, func(a *memberStatus) { a.leader = 0xb })
		}
		return r
	}
	noB := threeMemberCluster()
	noB.Members[1].Address = netip.AddrPort{}
	onlyA := threeMemberCluster()
	onlyA.Members[1].Address, onlyA.Members[2].Address = netip.AddrPort{}, netip.AddrPort{}
	alarm := func(id uint64) alarms { return alarms{byMember: map[uint64]string{id: "CORRUPT"}} }

	for _, tc := range []struct {
		name          string
		cluster       etcdstatus.Cluster
		first, second round
		alarms        alarms
		want          map[string]topology.MemberHealth
		reason        string // part of the reason for member b
	}{
		{"all is well", threeMemberCluster(), healthyRound(500), healthyRound(510), alarms{}, three(ok, ok, ok), ""},
		{"b is silent", threeMemberCluster(), healthyRound(500).with("b", refuseConnection), healthyRound(510).with("b", refuseConnection), alarms{}, three(ok, bad, ok), "does not answer: connection refused"},
		{
			name:    "b is cut off from the majority",
			cluster: threeMemberCluster(),
			first:   healthyRound(500).with("b", refuseWithoutLeader),
			second:  healthyRound(510).with("b", refuseWithoutLeader),
			want:    three(ok, bad, ok),
			reason:  "does not answer: it has no leader",
		},
		{"b falls silent", threeMemberCluster(), healthyRound(500), healthyRound(510).with("b", refuseConnection), alarms{}, three(ok, bad, ok), "does not answer"},
		{"b wakes up", threeMemberCluster(), healthyRound(500).with("b", refuseConnection), healthyRound(510), alarms{}, three(ok, bad, ok), "does not answer"},
		{"b and c are silent", threeMemberCluster(), healthyRound(500).with("b", refuseConnection).with("c", refuseConnection), healthyRound(510).with("b", refuseConnection).with("c", refuseConnection), alarms{}, three(unknown, unknown, unknown), "no majority"},
		{"all are silent", threeMemberCluster(), round{}.with("a", refuseConnection).with("b", refuseConnection).with("c", refuseConnection), round{}.with("a", refuseConnection).with("b", refuseConnection).with("c", refuseConnection), alarms{}, three(unknown, unknown, unknown), "no majority"},
		{"no instance carries b", noB, healthyRound(500), healthyRound(510), alarms{}, three(ok, bad, ok), "no running instance"},
		{"no instance carries b and c", onlyA, healthyRound(500).with("b", refuseConnection).with("c", refuseConnection), healthyRound(510).with("b", refuseConnection).with("c", refuseConnection), alarms{}, three(unknown, bad, bad), "no running instance"},
		{"an election in between", threeMemberCluster(), healthyRound(500), ledByB(healthyRound(510)), alarms{}, three(unknown, unknown, unknown), "leader changed"},
		{"no leader", threeMemberCluster(), healthyRound(500), healthyRound(510).with("a", noLeader).with("b", noLeader).with("c", noLeader), alarms{}, three(unknown, unknown, unknown), "no majority"},
		{"b sees another leader", threeMemberCluster(), healthyRound(500), healthyRound(510).with("b", func(a *memberStatus) { a.leader = 0xb }), alarms{}, three(ok, bad, ok), "does not agree"},
		{"b sees another member list", threeMemberCluster(), healthyRound(500), healthyRound(510).with("b", func(a *memberStatus) { a.members = a.members[:2] }), alarms{}, three(ok, bad, ok), "does not agree"},
		{"b is a cluster of its own", threeMemberCluster(), healthyRound(500).with("b", formOwnCluster), healthyRound(510).with("b", formOwnCluster), alarms{}, three(unknown, unknown, unknown), "no majority"},
		{"c answers at the address of b", threeMemberCluster(), healthyRound(500).with("b", respondAsC), healthyRound(510).with("b", respondAsC), alarms{}, three(ok, bad, ok), "another member answers at 172.20.2.5:4001"},
		{"b has stopped applying", threeMemberCluster(), healthyRound(500).with("b", stopApplying), healthyRound(510).with("b", stopApplying), alarms{}, three(ok, bad, ok), "has not applied"},
		{"b has raised an alarm", threeMemberCluster(), healthyRound(500), healthyRound(510), alarm(0xb), three(ok, bad, ok), "CORRUPT"},
		{"nobody knows about alarms", threeMemberCluster(), healthyRound(500), healthyRound(510), alarms{err: errors.New("timed out")}, three(unknown, unknown, unknown), "alarms are not known: timed out"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := buildReport(tc.cluster, tc.first, tc.second, tc.alarms)
			if diff := cmp.Diff(tc.want, healthByMember(r)); diff != "" {
				t.Error(diff)
			}
			if got := r.Reasons["b"]; !strings.Contains(got, tc.reason) || (tc.reason == "") != (got == "") {
				t.Errorf("reason for b = %q, want %q", got, tc.reason)
			}
		})
	}
}

func TestWhatTheOnlyMemberThatAnswersSaysOfQuorum(t *testing.T) {
	led := healthyRound(500).with("b", refuseConnection).with("c", refuseConnection)
	leaderless := led.with("a", noLeader)

	for name, tc := range map[string]struct {
		first, second   round
		wantLeaderNamed bool
		wantLeaderless  bool
	}{
		"it has a leader": {
			first:           led,
			second:          led,
			wantLeaderNamed: true,
		},
		"it has none": {
			first:          leaderless,
			second:         leaderless,
			wantLeaderless: true,
		},
		"it cannot serve the probe for lack of one": {
			first:          led.with("a", refuseWithoutLeader),
			second:         led.with("a", refuseWithoutLeader),
			wantLeaderless: true,
		},
		"it has just lost its leader": {
			first:  led,
			second: leaderless,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := buildReport(threeMemberCluster(), tc.first, tc.second, alarms{})

			if r.LeaderNamed != tc.wantLeaderNamed {
				t.Errorf("LeaderNamed = %t, want %t", r.LeaderNamed, tc.wantLeaderNamed)
			}
			if r.Leaderless != tc.wantLeaderless {
				t.Errorf("Leaderless = %t, want %t", r.Leaderless, tc.wantLeaderless)
			}
		})
	}
}

func TestLagOfABusyMember(t *testing.T) {
	const committedAtFirst = 10_000

	for _, tc := range []struct {
		name string
		// These are from the second round: the others' commit index, and what b reports.
		committed, received, applied uint64
		reason                       string // empty if b is healthy
	}{
		{
			name:      "a member that answers before the others is healthy",
			committed: 12_000,
			received:  11_500,
			applied:   11_500,
		},
		{
			name:      "a member that is applying a burst is healthy",
			committed: 12_000,
			received:  12_000,
			applied:   11_500,
		},
		{
			name:      "a member that lacks one entry from the first round is behind",
			committed: 10_010,
			received:  10_010,
			applied:   9_999,
			reason:    "has not applied",
		},
		{
			name:      "a member that has applied all that it has, but receives too slowly, is behind",
			committed: 12_000,
			received:  9_999,
			applied:   9_999,
			reason:    "has not applied",
		},
		{
			name:      "a member at etcd's own limit is healthy",
			committed: 20_000,
			received:  20_000,
			applied:   15_000,
		},
		{
			name:      "a member beyond etcd's own limit is behind, although it makes progress",
			committed: 20_000,
			received:  20_000,
			applied:   14_999,
			reason:    "5001 log entries behind",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			first := healthyRound(committedAtFirst).with("b", reportIndexes(9_000, 9_000))
			second := healthyRound(tc.committed).with("b", reportIndexes(tc.received, tc.applied))

			report := buildReport(threeMemberCluster(), first, second, alarms{})
			if got := healthByMember(report)["b"]; (got == topology.MemberHealthy) != (tc.reason == "") {
				t.Errorf("b is %s: %s", got, report.Reasons["b"])
			}
			if got := report.Reasons["b"]; !strings.Contains(got, tc.reason) {
				t.Errorf("reason for b = %q, want %q", got, tc.reason)
			}
		})
	}
}

func reportIndexes(committed, applied uint64) func(*memberStatus) {
	return func(a *memberStatus) { a.index, a.applied = committed, applied }
}

func TestReportIncludesRaftLag(t *testing.T) {
	second := healthyRound(1000).with("b", func(a *memberStatus) { a.applied = 990 }).with("c", refuseConnection)
	if d := cmp.Diff(map[string]uint64{"a": 0, "b": 10}, buildReport(threeMemberCluster(), healthyRound(500), second, alarms{}).RaftLag); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func noLeader(a *memberStatus)     { a.leader = 0 }
func respondAsC(a *memberStatus)   { a.id = 0xc }
func stopApplying(a *memberStatus) { a.applied = 499 }

// formOwnCluster makes a member report a cluster of which it is the only member.
func formOwnCluster(a *memberStatus) {
	a.cluster, a.leader, a.members = 2, a.id, []memberEntry{{id: a.id, name: "b"}}
}

func TestLearnersAreMarkedAndCheckedLikeVoters(t *testing.T) {
	withLearner := func(r round) round {
		list := []memberEntry{{id: 0xa, name: "a"}, {id: 0xb, name: "b"}, {id: 0xc, name: "c", learner: true}}
		return r.with("a", func(a *memberStatus) { a.members = list }).with("b", func(a *memberStatus) { a.members = list }).
			with("c", func(a *memberStatus) { a.learner, a.members = true, nil })
	}
	r := buildReport(threeMemberCluster(), withLearner(healthyRound(500)), withLearner(healthyRound(510)), alarms{})
	want := []topology.EtcdMember{
		{Name: "a", Zone: "us-test-1a", Health: topology.MemberHealthy},
		{Name: "b", Zone: "us-test-1b", Health: topology.MemberHealthy},
		{Name: "c", Zone: "us-test-1c", Health: topology.MemberHealthy, Learner: true},
	}
	if diff := cmp.Diff(want, r.Members); diff != "" {
		t.Error(diff)
	}
	lagging := withLearner(healthyRound(510)).with("c", func(a *memberStatus) { a.applied = 1 })
	if r := buildReport(threeMemberCluster(), withLearner(healthyRound(500)), lagging, alarms{}); r.Members[2].Health != topology.MemberUnhealthy {
		t.Errorf("lagging learner = %+v, want it unhealthy", r.Members[2])
	}
}

func TestUnexpectedMembersAreListedAsUnknown(t *testing.T) {
	withExtraMembers := func(r round) round {
		for name := range memberIDs {
			r = r.with(name, func(a *memberStatus) {
				a.members = append(a.members[:3:3], memberEntry{id: 0xd, name: "d"}, memberEntry{id: 0xe, learner: true})
			})
		}
		return r
	}
	r := buildReport(threeMemberCluster(), withExtraMembers(healthyRound(500)), withExtraMembers(healthyRound(510)), alarms{})
	want := []topology.EtcdMember{{Name: "d"}, {Name: "e", Learner: true}}
	if diff := cmp.Diff(want, r.Members[3:]); diff != "" {
		t.Error(diff)
	}
}

func TestMemberWithAnotherNameIsNotMistakenForTheExpectedOne(t *testing.T) {
	renamed := func(r round) round {
		for name := range memberIDs {
			r = r.with(name, func(a *memberStatus) {
				a.members = []memberEntry{{id: 0xa, name: "a"}, {id: 0xb, name: "x"}, {id: 0xc, name: "c"}}
			})
		}
		return r
	}
	r := buildReport(threeMemberCluster(), renamed(healthyRound(500)), renamed(healthyRound(510)), alarms{})
	want := map[string]topology.MemberHealth{"a": topology.MemberHealthy, "b": topology.MemberUnhealthy, "c": topology.MemberHealthy, "x": topology.MemberUnknown}
	if diff := cmp.Diff(want, healthByMember(r)); diff != "" || !r.Unresponsive["b"] || !strings.HasSuffix(r.Reasons["b"], "another member answers at 172.20.2.5:4001: x") {
		t.Errorf("want b unresponsive because member x answers; health (-want +got):\n%s\nreason: %s", diff, r.Reasons["b"])
	}
}

func TestFindTransferees(t *testing.T) {
	for _, tc := range []struct {
		name string
		in   round
		want string
	}{
		{"both, in an order that progress does not change", healthyRound(500).with("c", func(a *memberStatus) { a.applied = 501 }), "b c"},
		{"not the silent one", healthyRound(500).with("b", refuseConnection), "c"},
		{"not the one far behind", healthyRound(500).with("b", func(a *memberStatus) { a.applied = 1 }), "c"},
		{
			name: "also one that has only answered before the others",
			in:   healthyRound(1000).with("b", reportIndexes(500, 500)),
			want: "b c",
		},
		{
			name: "not one that is far from having received the log",
			in:   healthyRound(6000).with("b", reportIndexes(500, 500)),
			want: "c",
		},
		{"not one that disagrees", healthyRound(500).with("b", func(a *memberStatus) { a.leader = 0xb }), "c"},
		{"nobody is fit", healthyRound(500).with("b", func(a *memberStatus) { a.applied = 1 }).with("c", func(a *memberStatus) { a.applied = 1 }), ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := strings.Join(findTransferees(threeMemberCluster(), "a", findConsensus(tc.in), tc.in), " "); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
