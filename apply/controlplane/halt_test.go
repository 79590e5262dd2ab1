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

// halt rolls on with a template that does not work, until zone a has the tag.
func (s *scene) halt() {
	s.t.Helper()
	s.works["2"] = false
	s.reach(func() bool { return s.marks("a").Halt.IsSet() })
}

func (s *scene) wantVersions(a, b, c string) {
	s.t.Helper()
	for i, want := range []string{a, b, c} {
		if site := s.sites[letters[i]]; site.version != want || site.pinned != want || !s.up(letters[i]) {
			s.t.Errorf("%s does not run version %s:\n%s", letters[i], want, s.world)
		}
	}
	s.wantInService(letters...)
}

func TestAHaltStepsBackOnceWhicheverCallFails(t *testing.T) {
	atEveryChange(t, "2", mishaps, func(s *scene) {
		s.halt()
		s.minutes(12)
		s.wantVersions("1", "1", "1")
		s.wantEnded("i-1a", "i-4a")
	})
}

func TestAHaltIsRecordedAtTheLimitAndBeforeAnythingIsUndone(t *testing.T) {
	for setting, limit := range map[time.Duration]time.Duration{0: 15 * time.Minute, time.Hour: time.Hour} {
		s := newScene(t, "2")
		s.pace.ReadyWithin = setting
		s.halt()
		a := s.sites["a"]
		want := repair.Mark{At: a.launched.Add(limit), Instance: "i-4a", Version: "2", LastGoodVersion: "1", Image: "ami-2"}
		if got := s.marks("a").Halt; got.String() != want.String() || a.pinned != "2" {
			t.Errorf("the tag is %q with version %s pinned, want %q", got, a.pinned, want)
		}
		s.wantEnded("i-1a")
	}
}

func TestZonesThatRolledBeforeAHaltKeepTheNewVersion(t *testing.T) {
	s := newScene(t, "2")
	s.reach(func() bool { return len(s.ended) == 2 })
	s.sites["b"].dead = true
	s.minutes(90)
	s.wantVersions("2", "1", "1")
	s.wantEnded("i-1a", "i-2b", "i-5b")
}

func TestAHaltOutlivesTimeAndOtherCommits(t *testing.T) {
	s := newScene(t, "2")
	s.halt()
	s.reach(s.ready)
	s.works["2"] = true
	s.digest = "second"
	if err := s.minutes(120); reasonOf(err).Code != condition.RollHalted {
		t.Errorf("the outcome is %v", err)
	}
	s.wantVersions("1", "1", "1")
	r := s.next()
	if s.repairs(r); !r.Halted() {
		t.Error("the halt is not reported")
	}
	s.endHalt()
	s.reach(s.all("2"))
}

func TestARetryThatFixesNothingHaltsAgain(t *testing.T) {
	s := newScene(t, "2")
	for range 2 {
		s.halt()
		s.minutes(30)
		s.wantVersions("1", "1", "1")
		s.endHalt()
	}
	s.wantEnded("i-1a", "i-4a", "i-5a", "i-6a")
}

func TestARevertRemovesTheTagsOfAHaltAndReplacesNothingMore(t *testing.T) {
	s := newScene(t, "2")
	s.halt()
	s.reach(s.ready)
	s.version = "1"
	s.endHalt()
	s.reach(s.all("1"))
	s.wantEnded("i-1a", "i-4a")
}

func TestAStepBackWaitsForTheGate(t *testing.T) {
	s := newScene(t, "2")
	s.halt()
	s.sites["c"].dead = true
	s.minutes(10)
	s.wantEnded("i-1a")
	s.sites["c"].dead = false
	s.reach(s.ready)
	s.wantVersions("1", "1", "1")
}

// The plan wants to replace the dead instance too, but a halted roll never gets to it.
func TestADeadNodeIsRepairedWhicheverGroupHaltedTheRoll(t *testing.T) {
	for _, halted := range []string{"a", "c", "workers"} {
		t.Run(halted, func(t *testing.T) {
			s := newScene(t, "2")
			tags := topology.Tags{topology.TagHalted: repair.Mark{Digest: s.digest, At: noon, Version: "2", LastGoodVersion: "1"}.String()}
			if site, found := s.sites[halted]; found {
				site.marks = tags
			}
			s.sites["b"].dead = true
			for range 30 {
				s.reconcile("2", s.wire, func(r *Run) { r.Marks[groupIn(halted)] = tags })
			}
			s.wantEnded("i-2b")
			s.wantVersions("1", "1", "1")
		})
	}
}

func TestWhenTheRollOfAGroupMayBegin(t *testing.T) {
	for name, c := range map[string]struct {
		role             topology.Role
		newTemplate      bool
		paused, haltedAt string
		from, wantFrom   string
		waits            condition.Code
	}{
		"the version to go back to is recorded":     {role: topology.Worker, newTemplate: true, wantFrom: "1"},
		"an unproven version does not overwrite it": {role: topology.Worker, newTemplate: true, from: "7", wantFrom: "7"},
		"workers on the same template need none":    {role: topology.Worker},
		"a pause stops a new template":              {role: topology.Worker, newTemplate: true, paused: "freeze", waits: condition.Paused},
		"a pause stops any control-plane roll":      {role: topology.ControlPlane, paused: "freeze", waits: condition.Paused},
		"a pause lets a begun roll finish":          {role: topology.ControlPlane, paused: "freeze", from: "7", wantFrom: "7"},
		"a halt elsewhere stops workers":            {role: topology.Worker, haltedAt: "first", waits: condition.RollStillHalted},
		"a halt stops a begun roll too":             {role: topology.ControlPlane, haltedAt: "first", from: "7", wantFrom: "7", waits: condition.RollStillHalted},
		"a halt of another commit stops it too":     {role: topology.ControlPlane, newTemplate: true, haltedAt: "older", waits: condition.RollStillHalted},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "1")
			s.paused = c.paused
			if c.from != "" {
				s.sites["a"].marks[topology.TagRolledFrom] = repair.Mark{At: noon, Version: c.from}.String()
			}
			if c.haltedAt != "" {
				s.sites["c"].marks[topology.TagHalted] = repair.Mark{At: noon, Digest: c.haltedAt}.String()
			}
			r := s.next()
			if c.newTemplate {
				r.Plan.Changes = []diff.Change{{Ref: groupIn("a"), Effect: diff.Roll, Fields: []diff.FieldChange{{Path: "template"}}}}
			}
			err := r.BeginGroupRollout(t.Context(), topology.AutoScalingGroup{Name: groupIn("a").Name, Role: c.role})
			if from := s.marks("a").RolledFrom.Version; reasonOf(err).Code != c.waits || from != c.wantFrom {
				t.Errorf("outcome %v and way back %q, want %q and %q", err, from, c.waits, c.wantFrom)
			}
		})
	}
}

func TestOnlyAChangeOfWhatFailedIsAFix(t *testing.T) {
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
			t.Errorf("%s: HasFix is %t", name, got)
		}
	}
}
