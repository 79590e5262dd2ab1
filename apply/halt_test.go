package apply

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/test/framework/testsize"
)

// runUntilHalted rolls out a broken template until the group in zone a has the halt tag.
func (s *scenario) runUntilHalted() {
	s.t.Helper()
	s.goodVersions["2"] = false
	s.runUntil(func() bool { return s.marks("a").IsHalted })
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
		want := groupstatus.Halt{At: a.launched.Add(limit), Instance: "i-4a", Version: "2", LastGoodVersion: "1"}
		want.Launch = topology.LaunchSettings{}.Digest() // the scenario has no manifests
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
	if s.repairs(r); !r.Halt().IsSet() {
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
			tags := topology.Tags{topology.TagHalted: groupstatus.Halt{Digest: s.digest, At: noon, Version: "2", LastGoodVersion: "1"}.String()}
			if site, found := s.zones[halted]; found {
				site.marks = tags
			}
			s.zones["b"].dead = true
			for range 30 {
				s.reconcile("2", s.configureRun, func(r *run) { r.Facts.Marks[groupIn(halted)] = groupstatus.ParseMarks(tags) })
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
		if s.marks("a").IsHalted {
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

func describeHalts(halts []Repair) (text string) {
	for _, halt := range halts {
		text += strings.Join(strings.Fields(fmt.Sprintln(halt.Group.Name, halt.Rule, halt.Instance, halt.Version)), " ") + "\n"
	}
	return text
}

func TestListHalts(t *testing.T) {
	regressed := condition.Of(condition.HealthRegressed, "why", "web crashes", "id", "web").WithSince(noon)
	removal := condition.Of(condition.RemovalHalted, "why", "web is pending", "confirm", "ID").WithSince(noon)
	stuck := condition.Of(condition.EtcdLeaderStuck).WithSince(noon)
	starting := condition.Of(condition.HealthPending, "why", "web starts")
	haltTag := topology.Tags{topology.TagHalted: groupstatus.Halt{At: noon}.String()}
	rollback := action.Remediation{Verb: action.VerbRollBackGroup, Reason: condition.Of(condition.GroupStepsBack)}.For(groupIn("a"))

	waitFor := func(letter string, why condition.Condition) Outcome {
		return Outcome{Ref: groupIn(letter), State: Waiting, Reason: why}
	}

	for name, tc := range map[string]struct {
		// tags and status are those of the group in zone a.
		tags   topology.Tags
		status groupstatus.Status
		report Report
		want   []string
	}{
		"a workload that still has time halts nothing": {
			report: Report{Outcomes: []Outcome{waitFor("a", starting)}},
		},
		"a regression is a halt, whichever wait comes first": {
			report: Report{Outcomes: []Outcome{waitFor("a", starting), waitFor("b", regressed)}},
			want:   []string{"master-b HealthRegressed"},
		},
		"it is one in a pause too": {
			report: Report{NotReady: []condition.Condition{regressed}, Paused: condition.Of(condition.Paused)},
			want:   []string{"HealthRegressed"},
		},
		"the oldest regression stands for all": {
			report: Report{Outcomes: []Outcome{waitFor("a", regressed.WithSince(noon.Add(time.Minute))), waitFor("b", regressed)}},
			want:   []string{"master-b HealthRegressed"},
		},
		"a halted removal is listed once": {
			report: Report{Repairs: []Repair{newWait(removal)}, NotReady: []condition.Condition{removal}},
			want:   []string{"RemovalHalted"},
		},
		"a leader that does not move halts a step": {
			report: Report{Outcomes: []Outcome{{Ref: groupIn("c"), State: Failed, Reason: stuck}}},
			want:   []string{"master-c EtcdLeaderStuck"},
		},
		"it halts a repair too": {
			report: Report{Repairs: []Repair{{Err: condition.Fail(stuck)}}},
			want:   []string{"EtcdLeaderStuck"},
		},
		"a rollback gets the remedy of its halt": {
			tags:   haltTag,
			report: Report{Repairs: []Repair{{Remediation: rollback}}},
			want:   []string{"master-a RollHalted"},
		},
		"the repair of another group does not explain it": {
			tags:   haltTag,
			report: Report{Repairs: []Repair{{Remediation: rollback.For(groupIn("b"))}}},
			want:   []string{"master-a RollStillHalted"},
		},
		"a halt holds while kops has deleted its tag": {
			status: groupstatus.Status{Tags: haltTag},
			want:   []string{"master-a RollStillHalted"},
		},
		"an attempt without its record is halted": {
			status: groupstatus.Status{LostAt: noon},
			want:   []string{"master-a RecordLost"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := input.Cluster{Statuses: groupstatus.ByGroup{groupIn("a"): tc.status}}
			in.Facts.Marks = map[topology.Ref]groupstatus.Marks{groupIn("a"): groupstatus.ParseMarks(tc.tags)}

			tc.report.Halts = ListHalts(in, rollout.Untracked(condition.Condition{}), tc.report)

			var got []string
			for _, halt := range tc.report.Halts {
				got = append(got, strings.TrimSpace(halt.Group.Name+" "+string(halt.Reason.MessageID)))
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("halts = %q, want %q", got, tc.want)
			}
			if tc.report.Halted() && tc.report.State() == Done {
				t.Error("a halted reconcile is done, so its commit would be a success")
			}
		})
	}
}
