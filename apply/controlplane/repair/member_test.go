package repair

import (
	"testing"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

func TestNextActionForAMemberThatDoesNotStart(t *testing.T) {
	now := time.Date(2026, 11, 21, 4, 0, 0, 0, time.UTC)
	long, short := now.Add(-2*topology.DefaultReadyWithin), now.Add(-time.Minute)
	events, main := Member{Etcd: "events", Name: "b"}, Member{Etcd: "main", Name: "b"}
	corrupt := Member{Etcd: "main", Name: "b", Corrupt: true}
	unhealthy := func(at time.Time) Marks { return Marks{Unhealthy: Mark{At: at, Instance: "i-2"}} }
	afterTermination := Marks{Terminated: Mark{At: long, Instance: "i-1"}}

	for _, tc := range []struct {
		name         string
		failing      []Member
		waitsToJoin  bool
		lacksVolumes bool // the instance does not have its volumes
		launched     time.Time
		marks        Marks
		want         Verb
		who          condition.Actor
	}{
		{"corrupt, at once", []Member{corrupt}, false, false, short, Marks{}, Wait, condition.Operator},
		{"one of two, in its time", []Member{main}, false, false, long, unhealthy(short), Wait, condition.AWS},
		{"one of two, after its time", []Member{main}, false, false, long, unhealthy(long), Wait, condition.Operator},
		{"both, after their time: it may be the instance", []Member{events, main}, false, false, long, unhealthy(long), Terminate, condition.Service},
		{"both, on the second instance, which boots", []Member{events, main}, false, false, short, afterTermination, "", ""},
		{"both, on the second instance too", []Member{events, main}, false, false, long, afterTermination, Wait, condition.Operator},
		{"a volume that is not there is no matter of data", []Member{main}, false, true, long, unhealthy(long), Terminate, condition.Service},
		{"to be taken in by etcd-manager, however long that takes", nil, true, false, long, unhealthy(long), "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := Node{
				Group: Group{Now: now, Desired: 1, Pinned: "1", Marks: tc.marks}, Zone: "us-test-1b", Problems: []condition.Condition{condition.Of(condition.RequestFailed, "why", "member b is not well")},
				Instances: []Instance{{ID: "i-2", Version: "1", Launched: tc.launched}}, HasVolumes: !tc.lacksVolumes, Members: 2, Unhealthy: tc.failing, WaitsToJoin: tc.waitsToJoin,
				HealthChecks: []HealthCheck{{Name: "etcd", Result: Unhealthy}, {Name: "node", Result: Unhealthy}},
			}
			if got := m.NextAction(); got.Verb != tc.want || got.Reason.Who != tc.who {
				t.Errorf("got verb %q for actor %q: %s; want %q for %q", got.Verb, got.Reason.Who, got.Reason, tc.want, tc.who)
			}
		})
	}
}
