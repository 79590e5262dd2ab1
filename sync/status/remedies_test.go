package status

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
)

func TestRemediesNameTheClusterAndItsStateStore(t *testing.T) {
	in := Input{Plan: rollPlan, Pause: condition.Of(condition.Paused, "cluster", "ha.example.com")}
	in.Cluster.Name, in.Cluster.ConfigBase = "ha.example.com", "s3://state/kops/ha.example.com"
	s := Build(in)
	if got := s.SyncReason().Remedy(); got != "run quorate resume ha.example.com --state-store s3://state/kops" {
		t.Errorf("the remedy of the pause is %q", got)
	}

	probed := s.WithHealth(health.Report{State: health.Down, Findings: []condition.Condition{condition.Of(condition.DriftForbidden)}})
	if got := probed.Health.WorstFinding().Remedy(); !strings.HasPrefix(got, "run quorate plan ha.example.com,") {
		t.Errorf("the remedy of a probe's finding is %q", got)
	}
}

func TestARecoveryDoesNotRepeatAConfirmedWait(t *testing.T) {
	var incidents Incidents
	now := time.Now()
	incidents.Observe(Status{Sync: Blocked, Conditions: []condition.Condition{condition.Of(condition.RotationUnconfirmed, "step", "promote")}}, now)

	events := incidents.Observe(Build(Input{}), now.Add(time.Hour))
	if len(events) != 1 || events[0].Code != condition.CodeRotationUnfinished || strings.Contains(events[0].Cause, "waits") {
		t.Errorf("events = %+v, want a recovery with the code, which does not say that the rotation waits", events)
	}
}

func TestAHaltRecoversWhileOtherCommitsWait(t *testing.T) {
	var incidents Incidents
	now := time.Now()
	incidents.Observe(Status{Sync: Blocked, Operation: Operation{Halted: true, Halt: haltOf("web")}}, now)

	reverted := Status{Sync: Waiting, Reconcile: Reconcile{Change: Change{Waiting: []string{"frozen"}, AdmittedDone: true}}}
	if events := incidents.Observe(reverted, now.Add(time.Minute)); len(events) != 1 || events[0].Kind != EventRecovered {
		t.Errorf("events = %+v, want a recovery", events)
	}
}
