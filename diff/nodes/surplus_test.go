package nodes_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestLowerMaxSizeListsInstancesToRemove(t *testing.T) {
	lt := difftest.Template("t3.medium")
	have := difftest.With(difftest.Group(topology.Worker, lt), func(g *topology.AutoScalingGroup) { g.Min, g.Max, g.Zones = 3, 6, []string{"a", "b", "c"} })
	var instances []topology.Instance
	for i, zone := range []string{"a", "b", "b", "c"} {
		instances = append(instances, topology.Instance{
			ID: "i-" + string(rune('0'+i)), Group: have.Ref(), Zone: zone, Template: have.Template, State: "running", Lifecycle: "InService", Launched: time.Unix(int64(10-i), 0),
		})
	}
	for name, tc := range map[string]struct {
		min, max int
		effect   diff.Effect
		removed  []string
	}{
		"room for all":     {1, 4, diff.InPlace, nil},
		"one too many":     {1, 3, diff.Roll, []string{"i-2"}},
		"three too many":   {1, 1, diff.Roll, []string{"i-2", "i-3", "i-1"}},
		"nothing is to be": {0, 0, diff.Roll, []string{"i-2", "i-3", "i-1", "i-0"}},
	} {
		t.Run(name, func(t *testing.T) {
			want := difftest.With(have, func(g *topology.AutoScalingGroup) { g.Min, g.Max = tc.min, tc.max })
			plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, lt, want), difftest.NewTopology(t, lt, have), instances)
			if len(plan.Changes) != 1 || plan.Changes[0].Effect != tc.effect {
				t.Fatalf("got %+v, want one change with effect %s", plan.Changes, tc.effect)
			}
			var got []string
			for _, m := range plan.Changes[0].Old {
				got = append(got, m.ID)
			}
			if diff := cmp.Diff(tc.removed, got); diff != "" {
				t.Errorf("instances to remove (-want +got):\n%s", diff)
			}
		})
	}
}

func TestOutdatedSurplusInstanceIsListedOnce(t *testing.T) {
	lt, newer := difftest.Template("t3.medium"), difftest.Template("m5.large")
	have := difftest.With(difftest.Group(topology.Worker, lt), func(g *topology.AutoScalingGroup) { g.Min, g.Max = 2, 2 })
	want := difftest.With(have, func(g *topology.AutoScalingGroup) { g.Min, g.Max, g.Template = 1, 1, newer.Digest() })
	var instances []topology.Instance
	for _, id := range []string{"i-1", "i-2"} {
		instances = append(instances, topology.Instance{ID: id, Group: have.Ref(), Template: have.Template, State: "running", Lifecycle: "InService"})
	}
	plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, newer, want), difftest.NewTopology(t, lt, have), instances)
	seen := map[string]int{}
	for _, c := range plan.Changes {
		for _, m := range c.Old {
			seen[m.ID]++
		}
		if c.Ref == have.Ref() && c.Effect != diff.Roll {
			t.Errorf("the group's effect is %s, want roll", c.Effect)
		}
	}
	if diff := cmp.Diff(map[string]int{"i-1": 1, "i-2": 1}, seen); diff != "" {
		t.Errorf("instances to remove (-want +got):\n%s", diff)
	}
}

func TestWhatIsLeftOfASurgeIsRemovedFromTheLargestZone(t *testing.T) {
	lt := difftest.Template("t3.medium")
	workers := difftest.With(difftest.Group(topology.Worker, lt), func(g *topology.AutoScalingGroup) {
		g.Min, g.Max = 2, 2
		g.Zones = []string{"a", "b"}
	})
	launch := func(id, zone string, minute int64) topology.Instance {
		return topology.Instance{
			ID:        id,
			Group:     workers.Ref(),
			Zone:      zone,
			Template:  workers.Template,
			State:     "running",
			Lifecycle: "InService",
			Launched:  time.Unix(60*minute, 0),
		}
	}
	outdated := launch("outdated", "b", 0)
	outdated.Template = "older"

	for _, tc := range []struct {
		name      string
		instances []topology.Instance
		want      []string
	}{
		{
			name:      "the youngest instance of the largest zone goes",
			instances: []topology.Instance{launch("first", "a", 1), launch("second", "a", 2), launch("third", "b", 3)},
			want:      []string{"second"},
		},
		{
			name:      "an outdated instance still needs the surge",
			instances: []topology.Instance{launch("first", "a", 1), launch("second", "a", 2), outdated},
			want:      []string{"outdated"},
		},
		{
			name:      "an instance that rebalances the zones stays until the outdated one has gone",
			instances: []topology.Instance{launch("first", "b", 1), launch("second", "b", 2), launch("third", "a", 3), outdated},
			want:      []string{"outdated"},
		},
		{
			name:      "a surge that has not launched costs no instance",
			instances: []topology.Instance{launch("first", "a", 1), launch("second", "a", 2)},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			policy := diff.Policy{Extra: map[topology.Ref]int{workers.Ref(): len(tc.instances) - workers.Max}}
			cluster := difftest.NewTopology(t, lt, workers)

			var got []string
			for _, old := range planner.Between(policy, cluster, cluster, tc.instances).Change(workers.Ref()).Old {
				got = append(got, old.ID)
			}

			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("instances to remove (-want +got):\n%s", diff)
			}
		})
	}
}

// The zone of an instance is the first letter of its ID. Those that a case does not rank are the most useful.
func TestAScaleDownLeavesTheZonesBalanced(t *testing.T) {
	for _, tc := range []struct {
		name       string
		instances  []string
		max        int
		usefulness map[string]int
		// A user has protected some instances, and Quorate others.
		protected, borrowed []string
		want                []string
	}{
		{
			name:       "the least useful instance stays if its zone needs it",
			instances:  []string{"a1", "b1", "b2", "c1"},
			max:        3,
			usefulness: map[string]int{"a1": 1, "b2": 2},
			want:       []string{"b2"},
		},
		{
			name:       "any zone may lose the first of equally many",
			instances:  []string{"a1", "a2", "b1", "b2", "c1", "c2"},
			max:        5,
			usefulness: map[string]int{"c2": 1},
			want:       []string{"c2"},
		},
		{
			name:       "no zone loses two while another loses none",
			instances:  []string{"a1", "a2", "b1", "b2", "c1", "c2"},
			max:        4,
			usefulness: map[string]int{"a1": 1, "a2": 2, "c1": 3},
			want:       []string{"a1", "c1"},
		},
		{
			name:       "a zone keeps the one instance by which it may be larger",
			instances:  []string{"a1", "a2", "a3", "b1", "b2", "c1"},
			max:        5,
			usefulness: map[string]int{"b1": 1, "a3": 2},
			want:       []string{"a3"},
		},
		{
			name:       "an instance that does not serve goes whatever its zone",
			instances:  []string{"a1", "b1", "b2", "c1"},
			max:        3,
			usefulness: map[string]int{"a1": 0},
			want:       []string{"a1"},
		},
		{
			name:      "a user's scale-in protection comes before the balance",
			instances: []string{"a1", "b1", "b2", "c1"},
			max:       3,
			protected: []string{"b1", "b2"},
			want:      []string{"a1"},
		},
		{
			name:      "Quorate's own protection keeps nothing",
			instances: []string{"a1", "b1", "b2", "c1"},
			max:       3,
			borrowed:  []string{"b1", "b2"},
			want:      []string{"b1"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			lt := difftest.Template("t3.medium")
			have := difftest.With(difftest.Group(topology.Worker, lt), func(g *topology.AutoScalingGroup) { g.Min, g.Max, g.Zones = 1, 9, []string{"a", "b", "c"} })
			want := difftest.With(have, func(g *topology.AutoScalingGroup) { g.Max = tc.max })

			policy := diff.Policy{Usefulness: map[string]int{}}
			var instances []topology.Instance
			for i, id := range tc.instances {
				policy.Usefulness[id] = 9
				instances = append(instances, topology.Instance{
					ID:                 id,
					Group:              have.Ref(),
					Zone:               id[:1],
					Template:           have.Template,
					State:              "running",
					Lifecycle:          "InService",
					Healthy:            true,
					Launched:           time.Unix(int64(i), 0),
					Protected:          slices.Contains(tc.protected, id) || slices.Contains(tc.borrowed, id),
					ProtectedByQuorate: slices.Contains(tc.borrowed, id),
				})
			}
			maps.Copy(policy.Usefulness, tc.usefulness)

			var got []string
			for _, old := range planner.Between(policy, difftest.NewTopology(t, lt, want), difftest.NewTopology(t, lt, have), instances).Change(have.Ref()).Surplus() {
				got = append(got, old.ID)
			}

			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("instances to remove (-want +got):\n%s", diff)
			}
		})
	}
}
