package apply

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sim/testsize"
	"github.com/quorate/quorate/topology"
)

// runUntilHalted rolls out a broken template until the group in zone a has the halt tag.
func (s *scenario) runUntilHalted() {
	s.t.Helper()
	s.goodVersions["2"] = false
	s.runUntil(func() bool { return s.marks("a").Halt.IsSet() })
}

func (s *scenario) wantVersions(a, b, c string) {
	s.t.Helper()
	for i, want := range []string{a, b, c} {
		if site := s.zones[zoneLetters[i]]; site.version != want || site.pinned != want || !s.isUp(zoneLetters[i]) {
			s.t.Errorf("%s does not run version %s:\n%s", zoneLetters[i], want, s.world)
		}
	}
	s.wantInService(zoneLetters...)
}

func TestHaltRollsBackOnceWhicheverCallFails(t *testing.T) {
	testsize.Large(t)
	injectAtEveryChange(t, "2", callFailures, func(s *scenario) {
		s.runUntilHalted()
		s.runMinutes(12)
		s.wantVersions("1", "1", "1")
		s.wantTerminated("i-1a", "i-4a")
	})
}

func TestHaltIsRecordedAtTheDeadlineAndBeforeTheRollback(t *testing.T) {
	for setting, limit := range map[time.Duration]time.Duration{0: 15 * time.Minute, time.Hour: time.Hour} {
		s := newScenario(t, "2")
		s.rollingUpdate.ReadyWithin = setting
		s.runUntilHalted()
		a := s.zones["a"]
		want := topology.Mark{At: a.launched.Add(limit), Instance: "i-4a", Version: "2", LastGoodVersion: "1", Image: "ami-2"}
		if got := s.marks("a").Halt; got.String() != want.String() || a.pinned != "2" {
			t.Errorf("halt tag = %q with version %s pinned, want %q with version 2", got, a.pinned, want)
		}
		s.wantTerminated("i-1a")
	}
}

func TestZonesThatRolledBeforeAHaltKeepTheNewVersion(t *testing.T) {
	s := newScenario(t, "2")
	s.runUntil(func() bool { return len(s.terminated) == 2 })
	s.zones["b"].dead = true
	s.runMinutes(90)
	s.wantVersions("2", "1", "1")
	s.wantTerminated("i-1a", "i-2b", "i-5b")
}

func TestHaltPersistsOverTimeAndAcrossUnrelatedCommits(t *testing.T) {
	s := newScenario(t, "2")
	s.runUntilHalted()
	s.runUntil(s.ready)
	s.goodVersions["2"] = true
	s.digest = "second"
	if err := s.runMinutes(120); !condition.WaitReason(err).Is(condition.RollHalted) {
		t.Errorf("reconcile returned %v, want a wait with RollHalted", err)
	}
	s.wantVersions("1", "1", "1")
	r := s.nextRun()
	if s.repairs(r); !r.plan.halted {
		t.Error("Halted() = false, want true")
	}
	s.endHalt()
	s.runUntil(s.convergedTo("2"))
}

func TestARetryThatFixesNothingHaltsAgain(t *testing.T) {
	s := newScenario(t, "2")
	for range 2 {
		s.runUntilHalted()
		s.runMinutes(30)
		s.wantVersions("1", "1", "1")
		s.endHalt()
	}
	s.wantTerminated("i-1a", "i-4a", "i-5a", "i-6a")
}

func TestARevertRemovesTheTagsOfAHaltAndReplacesNothingMore(t *testing.T) {
	s := newScenario(t, "2")
	s.runUntilHalted()
	s.runUntil(s.ready)
	s.version = "1"
	s.endHalt()
	s.runUntil(s.convergedTo("1"))
	s.wantTerminated("i-1a", "i-4a")
}

func TestRollbackWaitsForTheQuorumGate(t *testing.T) {
	s := newScenario(t, "2")
	s.runUntilHalted()
	s.zones["c"].dead = true
	s.runMinutes(10)
	s.wantTerminated("i-1a")
	s.zones["c"].dead = false
	s.runUntil(s.ready)
	s.wantVersions("1", "1", "1")
}

// The plan would replace the dead instance too, but a halted rollout never reaches it.
func TestADeadNodeIsRepairedWhicheverGroupHaltedTheRoll(t *testing.T) {
	for _, halted := range []string{"a", "c", "workers"} {
		t.Run(halted, func(t *testing.T) {
			s := newScenario(t, "2")
			tags := topology.Tags{topology.TagHalted: topology.Mark{Digest: s.digest, At: noon, Version: "2", LastGoodVersion: "1"}.String()}
			if site, found := s.zones[halted]; found {
				site.marks = tags
			}
			s.zones["b"].dead = true
			for range 30 {
				s.reconcile("2", s.configureRun, func(r *run) { r.Facts.Marks[groupIn(halted)] = tags })
			}
			s.wantTerminated("i-2b")
			s.wantVersions("1", "1", "1")
		})
	}
}

func TestANodeThatFailsValidationStopsTheRolloutAtItsZone(t *testing.T) {
	s := newScenario(t, "2")
	s.kubernetes.SetFaults(kubesim.Faults{CrashControllerManager: []string{"i-4a"}}) // the first new node, whose etcd members are healthy
	var record rollout.Record
	s.adjust = func(r *run) {
		r.record = &record
		if s.marks("a").Halt.IsSet() {
			r.Plan.Changes = nil // in a real plan, the other zones wait behind the halted group's own step
		}
	}
	s.runMinutes(14)
	s.wantVersions("2", "1", "1")
	s.runMinutes(20)
	s.wantVersions("1", "1", "1")
	s.wantTerminated("i-1a", "i-4a")
	s.wantInService("b", "c")
	if got, want := describeHalts(s.halts), "master-a validation-failed i-4a 2\n"; got != want {
		t.Errorf("halts = %q, want %q", got, want)
	}
}

func describeHalts(halts []Halt) (text string) {
	for _, halt := range halts {
		text += strings.Join(strings.Fields(fmt.Sprintln(halt.Group.Name, halt.Rule, halt.Instance, halt.Version)), " ") + "\n"
	}
	return text
}

func TestEachHaltWithoutARollbackIsReportedOnce(t *testing.T) {
	began := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	regressed := condition.Of(condition.HealthRegressed, "why", "web crashes", "id", "web").WithSince(began)
	removal := condition.Of(condition.RemovalHalted, "why", "web is pending", "confirm", "ID").WithSince(began)
	stuck := condition.Of(condition.EtcdLeaderStuck).WithSince(began)
	waitFor := func(letter string, why condition.Condition) Outcome {
		return Outcome{Ref: groupIn(letter), State: Waiting, Reason: why}
	}

	for want, report := range map[string]Report{
		"":                            {Outcomes: []Outcome{waitFor("a", condition.Of(condition.HealthPending, "why", "web starts"))}},
		"health-regressed\n":          {NotReady: []condition.Condition{regressed}, Paused: condition.Of(condition.Paused)},
		"master-b health-regressed\n": {Outcomes: []Outcome{waitFor("a", regressed.WithSince(began.Add(time.Minute))), waitFor("b", regressed)}},
		"removal-halted\n":            {Repairs: []Repair{newWait(removal)}, NotReady: []condition.Condition{removal}},
		"master-c leader-stuck\n":     {Outcomes: []Outcome{{Ref: groupIn("c"), State: Failed, Reason: stuck}}},
		"leader-stuck\n":              {Repairs: []Repair{{Err: condition.Fail(stuck)}}},
	} {
		if got := describeHalts(report.Halts()); got != want {
			t.Errorf("halts = %q, want %q", got, want)
		}
	}
}
