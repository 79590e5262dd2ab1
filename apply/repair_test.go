package apply

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

// wantAdvice runs one more repair step, and expects exactly one repair, with the given code.
func (s *scenario) wantAdvice(code condition.MessageID) Repair {
	s.t.Helper()
	got := s.repairs(s.nextRun())
	if len(got) != 1 || got[0].Reason.MessageID != code {
		s.t.Fatalf("repairs = %+v, want one with %s", got, code)
	}
	return got[0]
}

func TestAHealthyControlPlaneIsObservedOnceAndNotChanged(t *testing.T) {
	s, observed := newScenario(t, "1"), 0
	s.aws = func(*actual.Resources) { observed++ }
	s.failingCalls = []string{"ZoneDown", "LastLaunch", "DescribeState", "Backups"}
	s.intercept = func(func()) error { t.Error("a healthy control plane was changed"); return nil }
	if got := s.repairs(s.nextRun()); len(got) > 0 || observed != 1 {
		t.Errorf("got %d observations and repairs %+v, want 1 observation and no repairs", observed, got)
	}
}

func TestARepairTerminatesOneInstanceWhicheverCallFails(t *testing.T) {
	injectAtEveryChange(t, "1", callFailures, func(s *scenario) {
		s.zones["c"].dead = true // the leader
		s.runUntil(s.convergedTo("1"))
		s.wantTerminated("i-3c")
	})
}

func TestFailedReplacementIsNotRepairedUntilTheNextCommit(t *testing.T) {
	injectAtEveryChange(t, "1", callFailures, func(s *scenario) {
		s.zones["b"].dead = true
		s.runUntil(s.anyTerminated)
		s.zones["b"].dead = true
		s.runMinutes(14)
		s.wantTerminated("i-2b")
		s.wantAdvice(condition.ReplacementsFailing)

		s.digest = "second"
		s.runUntil(s.convergedTo("1"))
		s.wantTerminated("i-2b", "i-4b")
	})
}

func TestOneFailedHealthCheckNeverTerminatesANode(t *testing.T) {
	for name, fault := range map[string]faults{
		"the route to its members is cut": {etcd: func(r *etcdstatus.Report) { r.Members[1].Health, r.Unresponsive["b"] = topology.MemberUnhealthy, true }},
		"its members report an error":     {etcd: func(r *etcdstatus.Report) { r.Members[1].Health = topology.MemberUnhealthy }},
		"the load balancer misses it":     {aws: func(f *actual.Resources) { f.Targets[api]["i-2b"] = actual.TargetUnhealthy }},
		"AWS lists no volumes":            {aws: func(f *actual.Resources) { clear(f.Volumes) }},
		"AWS lists no instances":          {aws: func(f *actual.Resources) { clear(f.Instances) }},
		"its kubelet is silent":           {kubernetesFaults: kubernetesFaults{silentKubelet: "i-2b"}},
		"Kubernetes does not answer":      {failingCalls: []string{"Nodes"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "1")
			s.faults = fault
			s.runMinutes(25)
			s.wantInService(zoneLetters...)
			if len(s.repairs(s.nextRun())) == 0 {
				t.Error("got no repairs, want one that reports the failed check")
			}
			s.faults = faults{}
			s.runUntil(s.convergedTo("1"))
			s.wantTerminated()
		})
	}
}

func TestDeadNodeIsKeptWhileTerminationIsUnsafeOrUseless(t *testing.T) {
	for name, c := range map[string]struct {
		faults
		wantCode condition.MessageID
	}{
		"its zone is down":                 {faults{zoneDown: true}, condition.ZoneDown},
		"the state of its zone is unknown": {faults{failingCalls: []string{"ZoneDown"}}, condition.GroupNotJudged},
		"its data is corrupt":              {faults{etcd: func(r *etcdstatus.Report) { r.Corrupt = []string{"b"} }}, condition.MemberDamaged},
		"one of its members works":         {faults{etcd: setMemberHealth("events", "b", topology.MemberHealthy)}, condition.MemberDamaged},
		"no snapshot can be taken":         {faults{failingCalls: []string{"BackUp"}}, condition.NodeEnded},
		"another member is unknown":        {faults{etcd: setMemberHealth("main", "c", topology.MemberUnknown)}, condition.ZoneInProgress},
		"another member is down":           {faults{etcd: setMemberHealth("events", "c", topology.MemberUnhealthy)}, condition.ZoneInProgress},
		"another member is a learner":      {faults{etcd: func(r *etcdstatus.Report) { r.Members[2].Learner = true }}, condition.EtcdLearnerPresent},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "1")
			s.faults, s.zones["b"].dead = c.faults, true
			s.runMinutes(25)
			got := s.repairs(s.nextRun())
			if len(got) == 0 || got[0].Reason.MessageID != c.wantCode || errors.Is(got[0].Err, errRefused) != (len(c.failingCalls) > 0) {
				t.Errorf("repairs = %+v, want %s first", got, c.wantCode)
			}
			s.wantTerminated()
			s.wantInService(zoneLetters...)
			s.faults = faults{}
			s.runUntil(s.convergedTo("1"))
			s.wantTerminated("i-2b")
		})
	}
}

func TestANodeThatEtcdManagerHasNotAddedYetIsNotBroken(t *testing.T) {
	s := newScenario(t, "1")
	s.zones["b"].dead = true
	s.etcd = func(r *etcdstatus.Report) { r.Listed = []string{"a", "c"} }
	s.runMinutes(25)
	s.wantTerminated()
}

func TestEachOutageRestartsTheGracePeriod(t *testing.T) {
	for _, limit := range []time.Duration{5 * time.Minute, 40 * time.Minute} {
		s := newScenario(t, "1")
		s.rollingUpdate.ReadyWithin = limit
		s.zones["b"].dead = true
		s.runMinutes(int(limit.Minutes()) - 1)
		s.zones["b"].dead = false
		s.runMinutes(1)
		s.zones["b"].dead = true
		// One reconcile notices the outage, and one waits for the snapshots.
		if took := s.runUntil(s.anyTerminated); took < limit || took > limit+2*time.Minute {
			t.Errorf("with a limit of %s the instance was terminated after %s, want within 2 minutes after the limit", limit, took)
		}
	}
}

func TestNodeThatRecoversJustBeforeTerminationIsKept(t *testing.T) {
	s := newScenario(t, "1")
	b := s.zones["b"]
	b.dead = true
	s.intercept = func(change func()) error {
		change()
		b.dead = b.dead && b.leaving == ""
		return nil
	}
	s.runUntil(s.convergedTo("1"))
	s.wantTerminated()
	s.wantInService("b")
}

func TestRepairDuringAPauseUsesTheOldTemplate(t *testing.T) {
	s := newScenario(t, "2")
	s.paused, s.zones["b"].dead = "freeze", true
	s.runUntil(s.convergedTo("1"))
	if err := s.runMinutes(30); !condition.WaitReason(err).Is(condition.Paused) {
		t.Errorf("reconcile returned %v, want a wait with Paused", err)
	}
	s.wantTerminated("i-2b")
}

func TestNothingRollsInTheReconcileThatTerminatesABrokenNode(t *testing.T) {
	s := newScenario(t, "1")
	s.zones["b"].dead = true
	s.runUntil(func() bool { return len(s.backups) > 0 })
	r := s.nextRun()
	if got := s.repairs(r); len(got) != 1 || got[0].Verb != action.VerbTerminate || !got[0].Acted {
		t.Errorf("repairs = %+v, want one completed termination", got)
	}
	s.wantTerminated("i-2b")
	if err := condition.WaitIdle(r.plan.blocked); err == nil || r.Halt().IsSet() {
		t.Errorf("CheckRolloutAllowed() = %v, Halted() = %t; want a wait and no halt", err, r.Halt().IsSet())
	}
	if got := s.status(r).Nodes[1].Instance; got != "i-4b" {
		t.Errorf("later steps see instance %s, want i-4b", got)
	}
}

func TestVolumeIsDetachedOnlyFromAnInstanceThatCannotWrite(t *testing.T) {
	for name, c := range map[string]struct {
		faults
		inGroup bool
		want    []action.Verb
	}{
		"terminated":               {faults{oldInstanceState: "terminated"}, false, []action.Verb{action.VerbDetach, action.VerbForceDetach}},
		"shutting down":            {faults{oldInstanceState: "shutting-down"}, false, []action.Verb{action.VerbDetach}},
		"running":                  {faults{oldInstanceState: "running"}, false, nil},
		"EC2 fails to answer":      {faults{oldInstanceState: "terminated", failingCalls: []string{"DescribeState"}}, false, nil},
		"its group is removing it": {faults{oldInstanceState: "shutting-down"}, true, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "1")
			s.launch("b")
			s.faults, s.zones["b"].dead = c.faults, true
			s.aws = func(f *actual.Resources) {
				f.Volumes[mainVolume("b")].Attachments[0].Instance = "i-2b"
				if c.inGroup {
					modifyGroup("b", func(g *actual.Group) {
						g.Instances = append(g.Instances, actual.GroupInstance{ID: "i-2b", Lifecycle: "Terminating"})
					})(f)
				}
			}
			s.runMinutes(14)
			var verbs []action.Verb
			for _, a := range s.detached {
				if verbs = append(verbs, map[bool]action.Verb{false: action.VerbDetach, true: action.VerbForceDetach}[a.Force]); a.Volume != "vol-bmain" || a.Instance != "i-2b" {
					t.Errorf("detached %s from %s, want vol-bmain from i-2b", a.Volume, a.Instance)
				}
			}
			if verbs = slices.Compact(verbs); !slices.Equal(verbs, c.want) {
				t.Errorf("got %v, want %v", verbs, c.want)
			}
		})
	}
}

func TestEmptyGroupReportsTheCause(t *testing.T) {
	for code, cause := range map[condition.MessageID]func(*scenario, *actual.Group){
		condition.GroupLaunches:     func(*scenario, *actual.Group) {},
		condition.GroupWantsNone:    func(_ *scenario, g *actual.Group) { g.Desired = 0 },
		condition.GroupSuspended:    func(_ *scenario, g *actual.Group) { g.Suspended = true },
		condition.GroupCannotLaunch: func(s *scenario, _ *actual.Group) { s.lastLaunch = actual.Launch{Failure: "no capacity", Since: noon} },
		condition.GroupNotJudged:    func(s *scenario, _ *actual.Group) { s.failingCalls = []string{"LastLaunch"} },
	} {
		s := newScenario(t, "1")
		empty := actual.Group{Desired: 1}
		cause(s, &empty) // not in the s.aws hook, because AWS and Kubernetes are queried concurrently
		s.aws = modifyGroup("b", func(g *actual.Group) { g.Instances, g.Desired, g.Suspended = nil, empty.Desired, empty.Suspended })
		if got := s.wantAdvice(code); got.Acted || got.Group != groupIn("b") {
			t.Errorf("%s: repair = %+v, want a report about group b and no action", code, got)
		}
	}
}

func TestWaitsAndExpiredPermitsDoNotFailARepair(t *testing.T) {
	for wantText, c := range map[string]struct{ err, want error }{
		"snapshot pending": {condition.Wait(reasonWithText("snapshot pending")), nil},
		"DetachVolume":     {&awscall.ExpiredPermitError{Operation: "DetachVolume"}, nil},
		"access denied":    {errRefused, errRefused},
	} {
		got := Repair{Remediation: action.Remediation{Reason: reasonWithText("b is down")}}.withError(c.err)
		if text := got.Reason.String(); !errors.Is(got.Err, c.want) || !strings.Contains(text, "b is down") || !strings.Contains(text, wantText) {
			t.Errorf("withError(%q): error %v, reason %q; want both texts in the reason, and an error only for errRefused", c.err, got.Err, text)
		}
	}
}

func TestNothingIsTerminatedAfterQuorumIsLost(t *testing.T) {
	for _, version := range []string{"1", "2"} {
		for _, dead := range [][]string{{"a", "b"}, {"b", "c"}, zoneLetters} {
			s := newScenario(t, version)
			for _, l := range dead {
				s.zones[l].dead = true
			}
			s.runMinutes(25)
			s.wantTerminated()
			s.wantInService(zoneLetters...)
		}
	}
}

func TestNothingIsRepairedIfObservingAWSFails(t *testing.T) {
	s := newScenario(t, "1")
	s.zones["b"].dead = true
	s.runUntil(func() bool { return len(s.backups) > 0 })
	s.failingCalls = []string{"Facts"}
	if err := s.runMinutes(5); !errors.Is(err, errRefused) {
		t.Errorf("reconcile returned %v, want errRefused", err)
	}
	s.wantTerminated()
}

func TestInstanceStateIsRecheckedBeforeDetachingAVolume(t *testing.T) {
	for _, c := range []struct {
		state string
		verb  action.Verb
		want  int
	}{
		{"running", action.VerbDetach, 0}, {"running", action.VerbForceDetach, 0}, {"pending", action.VerbForceDetach, 0},
		{"shutting-down", action.VerbForceDetach, 0}, {"shutting-down", action.VerbDetach, 1},
		{"terminated", action.VerbForceDetach, 1}, {"stopped", action.VerbForceDetach, 1},
	} {
		s := newScenario(t, "1")
		s.oldInstanceState = c.state
		err := s.nextRun().start().detachVolume(t.Context(), action.Remediation{Verb: c.verb, Volume: "vol-1", Instance: "i-1"}, &Outcome{})
		if len(s.detached) != c.want || (err == nil) != (c.want == 1) {
			t.Errorf("%s from an instance that is %s: detached %d times, want %d (%v)", c.verb, c.state, len(s.detached), c.want, err)
		}
	}
}
