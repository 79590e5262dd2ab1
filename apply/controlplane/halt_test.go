package controlplane

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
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
		want := repair.Mark{At: a.launched.Add(limit), Instance: "i-4a", Version: "2", LastGoodVersion: "1", Image: "ami-2"}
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
	if err := s.runMinutes(120); waitReason(err).Code != condition.RollHalted {
		t.Errorf("reconcile returned %v, want a wait with RollHalted", err)
	}
	s.wantVersions("1", "1", "1")
	r := s.nextRun()
	if s.repairs(r); !r.Halted() {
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
			tags := topology.Tags{topology.TagHalted: repair.Mark{Digest: s.digest, At: noon, Version: "2", LastGoodVersion: "1"}.String()}
			if site, found := s.zones[halted]; found {
				site.marks = tags
			}
			s.zones["b"].dead = true
			for range 30 {
				s.reconcile("2", s.configureRun, func(r *Run) { r.Marks[groupIn(halted)] = tags })
			}
			s.wantTerminated("i-2b")
			s.wantVersions("1", "1", "1")
		})
	}
}

func TestBeginGroupRollout(t *testing.T) {
	for name, c := range map[string]struct {
		role             topology.Role
		newTemplate      bool
		paused, haltedAt string
		from, wantFrom   string
		wantWait         condition.Code
	}{
		"the version to go back to is recorded":     {role: topology.Worker, newTemplate: true, wantFrom: "1"},
		"an unproven version does not overwrite it": {role: topology.Worker, newTemplate: true, from: "7", wantFrom: "7"},
		"workers on the same template need none":    {role: topology.Worker},
		"a pause stops a new template":              {role: topology.Worker, newTemplate: true, paused: "freeze", wantWait: condition.Paused},
		"a pause stops any control-plane roll":      {role: topology.ControlPlane, paused: "freeze", wantWait: condition.Paused},
		"a pause lets a begun roll finish":          {role: topology.ControlPlane, paused: "freeze", from: "7", wantFrom: "7"},
		"a halt elsewhere stops workers":            {role: topology.Worker, haltedAt: "first", wantWait: condition.RollStillHalted},
		"a halt stops a begun roll too":             {role: topology.ControlPlane, haltedAt: "first", from: "7", wantFrom: "7", wantWait: condition.RollStillHalted},
		"a halt of another commit stops it too":     {role: topology.ControlPlane, newTemplate: true, haltedAt: "older", wantWait: condition.RollStillHalted},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "1")
			s.paused = c.paused
			if c.from != "" {
				s.zones["a"].marks[topology.TagRolledFrom] = repair.Mark{At: noon, Version: c.from}.String()
			}
			if c.haltedAt != "" {
				s.zones["c"].marks[topology.TagHalted] = repair.Mark{At: noon, Digest: c.haltedAt}.String()
			}
			r := s.nextRun()
			if c.newTemplate {
				r.Plan.Changes = []diff.Change{{Ref: groupIn("a"), Effect: diff.Roll, Fields: []diff.FieldChange{{Path: "template"}}}}
			}
			err := r.BeginGroupRollout(t.Context(), topology.AutoScalingGroup{Name: groupIn("a").Name, Role: c.role})
			if from := s.marks("a").RolledFrom.Version; waitReason(err).Code != c.wantWait || from != c.wantFrom {
				t.Errorf("got error %v and rollback version %q, want wait code %q and version %q", err, from, c.wantWait, c.wantFrom)
			}
		})
	}
}

func TestHasFixRequiresAChangeToTheFailedTemplateOrAddon(t *testing.T) {
	manifests := func(template, coredns, cilium string) topology.Topology {
		channel := fmt.Sprintf("spec:\n  addons:\n  - {name: coredns, manifestHash: %s}\n  - {name: cilium, manifestHash: %s}\n", coredns, cilium)
		want, err := topology.New(
			topology.AutoScalingGroup{Name: groupIn("a").Name, Template: template, Ownership: topology.Owned},
			topology.StoreFile{Path: topology.BootstrapChannel, Content: channel, Ownership: topology.Owned},
		)
		if err != nil {
			t.Fatal(err)
		}
		return want
	}
	failed := manifests("bad", "new", "old")
	halt := repair.Mark{At: noon, Digest: "bad", Addons: hashAddons(failed, []string{"coredns"})}
	for name, c := range map[string]struct {
		want  topology.Topology
		isFix bool
	}{
		"nothing has changed":       {failed, false},
		"another addon has changed": {manifests("bad", "new", "new"), false},
		"the template has changed":  {manifests("good", "new", "old"), true},
		"the addon has changed":     {manifests("bad", "old", "old"), true},
		"the group is removed":      {topology.Topology{}, true},
	} {
		if got := HasFix(c.want, groupIn("a"), halt); got != c.isFix {
			t.Errorf("%s: HasFix() = %t, want the opposite", name, got)
		}
	}
}
