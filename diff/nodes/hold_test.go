package nodes_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func listIDs(instances []diff.OldInstance) (ids []string) {
	for _, m := range instances {
		ids = append(ids, m.ID)
	}
	return ids
}

func TestAHoldKeepsOutdatedInstances(t *testing.T) {
	type outcome struct{ Fields, Old, Held []string }

	// i-1 is up to date, and i-2 is outdated.
	for name, c := range map[string]struct {
		editGroup    func(*topology.AutoScalingGroup)
		editOutdated func(*topology.Instance)
		want         outcome
	}{
		"nothing else is left to do": {
			want: outcome{Held: []string{"i-2"}},
		},
		"the template changes": {
			editGroup: func(g *topology.AutoScalingGroup) { g.Template = "newer" },
			want:      outcome{Fields: []string{"template"}, Held: []string{"i-1", "i-2"}},
		},
		"it was detached before the hold": {
			editOutdated: func(m *topology.Instance) { m.Detached, m.Group = m.Group, topology.Ref{} },
			want:         outcome{Held: []string{"i-2"}},
		},
		"it is in the warm pool": {
			editOutdated: func(m *topology.Instance) { m.Lifecycle = "Warmed:Stopped" },
			want:         outcome{Fields: []string{diff.InstancesField}, Old: []string{"i-2"}},
		},
		"a scale-down removes it first": {
			editGroup: func(g *topology.AutoScalingGroup) { g.Max = 1 },
			want:      outcome{Fields: []string{"max", diff.InstancesField, diff.SurplusField}, Old: []string{"i-2"}},
		},
		"AWS would terminate both for their age": {
			editGroup: func(g *topology.AutoScalingGroup) { g.MaxInstanceLifetime = 86400 },
			want:      outcome{Held: []string{"i-2", "i-1"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			lt := difftest.Template("t3.medium")
			have := difftest.Group(topology.Worker, lt)
			have.Min, have.Max = 1, 2
			want := have
			if c.editGroup != nil {
				c.editGroup(&want)
			}

			current := topology.Instance{
				ID:        "i-1",
				Group:     have.Ref(),
				Template:  have.Template,
				State:     "running",
				Lifecycle: "InService",
				Launched:  evening.Add(-48 * time.Hour),
			}
			outdated := current
			outdated.ID, outdated.Template = "i-2", "older"
			if c.editOutdated != nil {
				c.editOutdated(&outdated)
			}

			policy := diff.Policy{Now: evening, Rolling: map[topology.Ref]topology.RollingUpdate{have.Ref(): {Held: true, MaxSurge: topology.Count{N: 1}}}}
			plan := planner.Between(policy, difftest.NewTopology(t, lt, want), difftest.NewTopology(t, lt, have), []topology.Instance{current, outdated})

			change := plan.Change(have.Ref())
			got := outcome{Old: listIDs(change.Old), Held: listIDs(plan.Held[have.Ref()])}
			for _, f := range change.Fields {
				got.Fields = append(got.Fields, f.Path)
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
