package nodes_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestWorkerZoneChangeAvoidsAZRebalanceTerminations(t *testing.T) {
	lt := difftest.Template("t3.medium")
	const rebalance = "AZRebalance"
	groupIn := func(zones []string, suspended ...string) topology.AutoScalingGroup {
		return difftest.With(difftest.Group(topology.Worker, lt), func(g *topology.AutoScalingGroup) {
			g.Min, g.Max, g.Zones, g.SuspendedProcesses, g.Subnets = 1, 9, zones, suspended, nil
			for _, z := range zones {
				g.Subnets = append(g.Subnets, topology.Ref{Kind: topology.KindGiven, Name: z})
			}
		})
	}
	two, three := []string{"a", "b"}, []string{"a", "b", "c"}
	for name, c := range map[string]struct {
		want, have topology.AutoScalingGroup
		instances  string // one letter per instance: its zone
		effect     diff.Effect
		replaced   []string
		fields     []string
	}{
		"a zone less":                    {groupIn(two), groupIn(three), "abc", diff.Roll, []string{"i-2"}, []string{"subnets", "suspendedProcesses", "instances"}},
		"whose instance is there still":  {groupIn(two), groupIn(two, rebalance), "abc", diff.Roll, []string{"i-2"}, []string{"instances"}},
		"whose instance has gone":        {groupIn(two), groupIn(two, rebalance), "aba", diff.InPlace, nil, []string{"suspendedProcesses"}},
		"a zone less without instances":  {groupIn(two), groupIn(three), "aab", diff.InPlace, nil, []string{"subnets"}},
		"a zone more":                    {groupIn(three), groupIn(two), "aabb", diff.InPlace, nil, []string{"subnets", "suspendedProcesses"}},
		"where there are too few yet":    {groupIn(three), groupIn(three, rebalance), "aabb", diff.None, nil, nil},
		"where there are enough":         {groupIn(three), groupIn(three, rebalance), "aabbc", diff.InPlace, nil, []string{"suspendedProcesses"}},
		"a zone more for one instance":   {groupIn(three), groupIn(two), "a", diff.InPlace, nil, []string{"subnets"}},
		"uneven by no change of ours":    {groupIn(three), groupIn(three), "aaa", diff.None, nil, nil},
		"people suspended it themselves": {groupIn(three, rebalance), groupIn(two, rebalance), "aabb", diff.InPlace, nil, []string{"subnets"}},
	} {
		t.Run(name, func(t *testing.T) {
			var instances []topology.Instance
			for i, zone := range c.instances {
				instances = append(instances, topology.Instance{
					ID: fmt.Sprint("i-", i), Group: c.have.Ref(), Zone: string(zone), Template: c.have.Template, State: "running", Lifecycle: "InService", Healthy: true,
				})
			}
			got := diff.Change{}
			for _, change := range planner.Between(diff.Policy{Now: time.Unix(1, 0)}, difftest.NewTopology(t, lt, c.want), difftest.NewTopology(t, lt, c.have), instances).Changes {
				if change.Ref == c.have.Ref() {
					got = change
				}
			}
			var fields, replaced []string
			for _, f := range got.Fields {
				fields = append(fields, f.Path)
			}
			for _, m := range got.Old {
				replaced = append(replaced, m.ID)
			}
			if got.Effect != c.effect || !slices.Equal(replaced, c.replaced) {
				t.Errorf("got effect %s replacing %v, want %s replacing %v", got.Effect, replaced, c.effect, c.replaced)
			}
			if d := cmp.Diff(c.fields, fields); d != "" {
				t.Errorf("fields (-want +got):\n%s", d)
			}
		})
	}
}

// If the maximum instance lifetime is lowered, AWS terminates all older instances without draining them.
func TestLowerMaxInstanceLifetimeRollsOlderInstances(t *testing.T) {
	lt := difftest.Template("t3.medium")
	oneDayGroup := difftest.With(difftest.Group(topology.Worker, lt), func(g *topology.AutoScalingGroup) { g.MaxInstanceLifetime = 24 * 3600 })
	now := time.Unix(1_000_000, 0)
	instance := func(id string, age time.Duration) topology.Instance {
		return topology.Instance{ID: id, Group: oneDayGroup.Ref(), Template: oneDayGroup.Template, State: "running", Lifecycle: "InService", Healthy: true, Launched: now.Add(-age)}
	}
	instances := []topology.Instance{instance("i-old", 25*time.Hour), instance("i-new", time.Hour)}
	plan := planner.Between(diff.Policy{Now: now}, difftest.NewTopology(t, lt, oneDayGroup), difftest.NewTopology(t, lt, difftest.Group(topology.Worker, lt)), instances)
	if len(plan.Changes) != 1 || plan.Changes[0].Effect != diff.Roll || len(plan.Changes[0].Old) != 1 || plan.Changes[0].Old[0].ID != "i-old" {
		t.Errorf("changes = %+v, want a roll of only i-old", plan.Changes)
	}
	if plan := planner.Between(diff.Policy{Now: now}, difftest.NewTopology(t, lt, oneDayGroup), difftest.NewTopology(t, lt, oneDayGroup), instances); !plan.Empty() {
		t.Errorf("changes = %+v, want none: AWS enforces an unchanged lifetime itself", plan.Changes)
	}
}
