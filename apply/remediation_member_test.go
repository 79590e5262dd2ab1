package apply_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func TestNextActionForAMemberThatDoesNotStart(t *testing.T) {
	now := time.Date(2026, 11, 21, 4, 0, 0, 0, time.UTC)
	long, short := now.Add(-2*topology.DefaultReadyWithin), now.Add(-time.Minute)
	events, main := health.UnhealthyMember{Etcd: "events", Name: "b"}, health.UnhealthyMember{Etcd: "main", Name: "b"}
	corrupt := health.UnhealthyMember{Etcd: "main", Name: "b", Corrupt: true}
	unhealthy := func(at time.Time) groupstatus.Marks {
		return groupstatus.Marks{Unhealthy: groupstatus.UnhealthyInstance{At: at, Instance: "i-2"}}
	}
	afterTermination := groupstatus.Marks{Terminated: groupstatus.Termination{At: long, Instance: "i-1"}}

	for _, tc := range []struct {
		name         string
		failing      []health.UnhealthyMember
		waitsToJoin  bool
		lacksVolumes bool // the instance does not have its volumes
		launched     time.Time
		marks        groupstatus.Marks
		want         action.Verb
		who          condition.Actor
	}{
		{"corrupt, at once", []health.UnhealthyMember{corrupt}, false, false, short, groupstatus.Marks{}, action.VerbWait, condition.Operator},
		{"one of two, in its time", []health.UnhealthyMember{main}, false, false, long, unhealthy(short), action.VerbWait, condition.AWS},
		{"one of two, after its time", []health.UnhealthyMember{main}, false, false, long, unhealthy(long), action.VerbWait, condition.Operator},
		{"both, after their time: it may be the instance", []health.UnhealthyMember{events, main}, false, false, long, unhealthy(long), action.VerbTerminate, condition.Service},
		{"both, on the second instance, which boots", []health.UnhealthyMember{events, main}, false, false, short, afterTermination, "", ""},
		{"both, on the second instance too", []health.UnhealthyMember{events, main}, false, false, long, afterTermination, action.VerbWait, condition.Operator},
		{"a volume that is not there is no matter of data", []health.UnhealthyMember{main}, false, true, long, unhealthy(long), action.VerbTerminate, condition.Service},
		{"to be taken in by etcd-manager, however long that takes", nil, true, false, long, unhealthy(long), "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := input.ControlPlaneGroup{
				Group: input.Group{Now: now, Desired: 1, Version: "1", Marks: tc.marks}, Zone: "us-test-1b", Problems: []condition.Condition{condition.Of(condition.RequestFailed, "why", "member b is not well")},
				Instances: []actual.Instance{{ID: "i-2", Version: "1", Launched: tc.launched}}, HasVolumes: !tc.lacksVolumes, Members: 2, Unhealthy: tc.failing, WaitsToJoin: tc.waitsToJoin,
				HealthChecks: []health.Check{{Name: "etcd", Result: health.CheckFailed}, {Name: "node", Result: health.CheckFailed}},
			}
			if got := apply.Remediate(m); got.Verb != tc.want || got.Reason.Who != tc.who {
				t.Errorf("got verb %q for actor %q: %s; want %q for %q", got.Verb, got.Reason.Who, got.Reason, tc.want, tc.who)
			}
		})
	}
}
