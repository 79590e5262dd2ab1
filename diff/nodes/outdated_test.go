package nodes_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

// evening is the current time in these tests.
var evening = time.Date(2026, 11, 21, 22, 0, 0, 0, time.UTC)

func TestReasonsForReplacingAnInstance(t *testing.T) {
	lt := difftest.Template("t3.medium")
	g := difftest.Group(topology.ControlPlane, lt)
	current := topology.Instance{ID: "i-1", Group: g.Ref(), Template: lt.Digest(), State: "running", Lifecycle: "InService", Launched: evening.Add(-30 * 24 * time.Hour)}
	instance := func(edit func(*topology.Instance)) topology.Instance { return difftest.With(current, edit) }
	for name, c := range map[string]struct {
		instance topology.Instance
		rolling  topology.RollingUpdate
		now      time.Time
		marked   bool
		want     string
	}{
		"made from what is wanted": {instance: current, now: evening},
		"from another content":     {instance: instance(func(m *topology.Instance) { m.Template = "other" }), want: "made from an older template"},
		"from a version that is gone": {
			instance: instance(func(m *topology.Instance) { m.Template = "" }), want: "made from an older template",
		},
		"detached":                    {instance: instance(func(m *topology.Instance) { m.Group, m.Detached = topology.Ref{}, g.Ref() }), want: "detached to be replaced"},
		"of another group":            {instance: instance(func(m *topology.Instance) { m.Group.Name = "other" }), now: evening, marked: true},
		"on its way out":              {instance: instance(func(m *topology.Instance) { m.Lifecycle, m.Template = "Terminating:Wait", "other" })},
		"launched before a time":      {instance: current, now: evening, rolling: rollAt(evening), want: "launched before 2026-11-21T22:00:00Z (quorate.dev/roll-at)"},
		"the time is still to come":   {instance: current, now: evening.Add(-time.Second), rolling: rollAt(evening)},
		"launched after the time":     {instance: instance(func(m *topology.Instance) { m.Launched = evening }), now: evening.Add(time.Hour), rolling: rollAt(evening)},
		"the earlier of two times":    {instance: instance(func(m *topology.Instance) { m.Launched = evening.Add(-time.Hour) }), now: evening, rolling: rollAt(evening.Add(-2*time.Hour), evening.Add(time.Hour))},
		"the later of two times":      {instance: instance(func(m *topology.Instance) { m.Launched = evening.Add(-time.Hour) }), now: evening, rolling: rollAt(evening.Add(-2*time.Hour), evening), want: "launched before 2026-11-21T22:00:00Z (quorate.dev/roll-at)"},
		"older than it may be":        {instance: current, now: evening, rolling: topology.RollingUpdate{MaxAge: 719*time.Hour + 30*time.Minute}, want: "launched on 2026-10-22T22:00:00Z, more than 29 days 23 h 30 min ago (quorate.dev/max-instance-age)"},
		"as old as it may be":         {instance: current, now: evening, rolling: topology.RollingUpdate{MaxAge: 720 * time.Hour}},
		"nobody says what time it is": {instance: current, rolling: topology.RollingUpdate{MaxAge: time.Hour, RollAt: []time.Time{evening}}},
		"nobody knows its launch":     {instance: instance(func(m *topology.Instance) { m.Launched = time.Time{} }), now: evening, rolling: topology.RollingUpdate{MaxAge: time.Hour, RollAt: []time.Time{evening}}},
		"its node asks for it":        {instance: current, marked: true, want: "marked on its node (kops.k8s.io/needs-update)"},
	} {
		t.Run(name, func(t *testing.T) {
			policy := diff.Policy{Now: c.now, Rolling: map[topology.Ref]topology.RollingUpdate{g.Ref(): c.rolling}, NeedsUpdate: map[string]bool{"i-1": c.marked}}
			plan := planner.Between(policy, difftest.NewTopology(t, lt, g), difftest.NewTopology(t, lt, g), []topology.Instance{c.instance})
			got := ""
			for _, change := range plan.Changes {
				if change.Effect != diff.Roll || len(change.Old) != 1 || !strings.HasPrefix(change.Fields[0].Have, "i-1 "+change.Old[0].Reason) {
					t.Fatalf("change = %+v, want a roll of i-1 that shows the reason", change)
				}
				got = change.Old[0].Reason
			}
			if got != c.want {
				t.Errorf("reason = %q, want %q", got, c.want)
			}
		})
	}
}

func rollAt(times ...time.Time) topology.RollingUpdate { return topology.RollingUpdate{RollAt: times} }

func TestOutdatedInstancesAreSortedOldestFirst(t *testing.T) {
	lt := difftest.Template("t3.medium")
	g := difftest.Group(topology.Worker, lt)
	var instances []topology.Instance
	for i, id := range []string{"i-4", "i-2", "i-3", "i-1"} {
		instances = append(instances, topology.Instance{ID: id, Group: g.Ref(), Template: lt.Digest(), State: "running", Launched: evening.Add(-time.Duration(i/2) * 48 * time.Hour)})
	}
	instances[0].Template = "other"
	policy := diff.Policy{Now: evening, Rolling: map[topology.Ref]topology.RollingUpdate{g.Ref(): {MaxAge: 24 * time.Hour}}}
	plan := planner.Between(policy, difftest.NewTopology(t, lt, g), difftest.NewTopology(t, lt, g), instances)
	var order []string
	for _, m := range plan.Changes[0].Old {
		order = append(order, m.ID)
	}
	if diff := cmp.Diff([]string{"i-1", "i-3", "i-4"}, order); diff != "" {
		t.Error(diff)
	}
	want := "i-1, i-3 launched on 2026-11-19T22:00:00Z, more than 24 h ago (quorate.dev/max-instance-age); i-4 made from an older template"
	if got := plan.Changes[0].Fields[0].Have; got != want {
		t.Errorf("the current value is %q, want the instances grouped by reason, oldest first", got)
	}
}

func TestFutureRollAtAddsNoteButNoChange(t *testing.T) {
	lt := difftest.Template("t3.medium")
	g := difftest.Group(topology.Worker, lt)
	instances := []topology.Instance{
		{ID: "i-2", Group: g.Ref(), Template: lt.Digest(), State: "running", Launched: evening.Add(-time.Hour)},
		{ID: "i-1", Group: g.Ref(), Template: lt.Digest(), State: "running", Launched: evening.Add(-time.Hour)},
	}
	for _, c := range []struct {
		now  time.Time
		want int
	}{{evening.Add(-time.Minute), 1}, {evening, 0}, {time.Time{}, 0}} {
		plan := planner.Between(diff.Policy{Now: c.now, Rolling: map[topology.Ref]topology.RollingUpdate{g.Ref(): rollAt(evening)}}, difftest.NewTopology(t, lt, g), difftest.NewTopology(t, lt, g), instances)
		if len(plan.Notes) != c.want || plan.Empty() == (c.now == evening) {
			t.Errorf("at %s: got notes %v and changes %+v; want a note only before roll-at, and a change only from then on", c.now, plan.Notes, plan.Changes)
		}
		if c.want == 1 && !slices.Contains(plan.Notes, diff.Note{Ref: g.Ref(), Text: "at 2026-11-21T22:00:00Z, quorate.dev/roll-at replaces its older instances, including i-1, i-2"}) {
			t.Errorf("notes = %v, want one that announces the roll of i-1 and i-2", plan.Notes)
		}
	}
}

func TestOutdatedWorkersThatAreNotReplaced(t *testing.T) {
	t.Parallel()
	lt := difftest.Template("t3.medium")
	g := difftest.Group(topology.Worker, lt)
	outdated := topology.Instance{ID: "i-1", Group: g.Ref(), Template: "other", State: "running", Lifecycle: "InService"}
	type outcome struct {
		Rolls   bool
		Kept    int
		Blocked int
	}
	for name, c := range map[string]struct {
		policy diff.Policy
		want   outcome
	}{
		"by default they are replaced": {
			want: outcome{Rolls: true},
		},
		"drainAndTerminate is false, and maxSurge is 0": {
			policy: diff.Policy{Rolling: map[topology.Ref]topology.RollingUpdate{g.Ref(): {Held: true}}},
			want:   outcome{Kept: 1},
		},
		"the group's image is deregistered": {
			policy: diff.Policy{Blocked: map[topology.Ref]condition.Condition{g.Ref(): condition.Of(condition.ImageDeregistered)}},
			want:   outcome{Blocked: 1},
		},
		"another group's image is deregistered": {
			policy: diff.Policy{Blocked: map[topology.Ref]condition.Condition{{Name: "batch"}: condition.Of(condition.ImageDeregistered)}},
			want:   outcome{Rolls: true},
		},
	} {
		plan := planner.Between(c.policy, difftest.NewTopology(t, lt, g), difftest.NewTopology(t, lt, g), []topology.Instance{outdated})
		got := outcome{
			Rolls:   plan.Change(g.Ref()).Effect == diff.Roll,
			Kept:    plan.CountHeld(),
			Blocked: len(plan.Blocked),
		}
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestAnOldInstanceKnowsThatItGetsAnotherImage(t *testing.T) {
	lt := difftest.Template("t3.medium")
	lt.Image = "ami-new"
	g := difftest.Group(topology.Worker, lt)
	resources := difftest.NewTopology(t, lt, g)
	instance := topology.Instance{ID: "i-1", Group: g.Ref(), Template: "older", TemplateVersion: "1", State: "running"}

	for launchedWith, want := range map[string]string{"ami-old": "ami-new", "ami-new": "", "": ""} {
		version := topology.TemplateVersion{Content: topology.LaunchTemplate{Image: launchedWith}}
		policy := diff.Policy{TemplateVersions: map[topology.Ref]map[string]topology.TemplateVersion{lt.Ref(): {"1": version}}}

		plan := planner.Between(policy, resources, resources, []topology.Instance{instance})
		if got := plan.Change(g.Ref()).Old[0].NewImage; got != want {
			t.Errorf("launched with %q: NewImage = %q, want %q", launchedWith, got, want)
		}
	}
}
