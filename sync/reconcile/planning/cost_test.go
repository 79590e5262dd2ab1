package planning

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/topology"
)

func TestCostUsesTheSizesThatThePlanLeaves(t *testing.T) {
	sized := func(minimum int) topology.AutoScalingGroup {
		return topology.AutoScalingGroup{Name: "nodes", Min: minimum, Max: 9}
	}
	ref := sized(0).Ref()
	for name, c := range map[string]struct {
		changes []diff.Change
		want    int
	}{
		"a scheduled action keeps the size":    {want: 5},
		"it does so while other fields change": {changes: []diff.Change{{Ref: ref, Want: sized(5)}}, want: 5},
		"the plan resizes the group":           {changes: []diff.Change{{Ref: ref, Want: sized(8)}}, want: 8},
	} {
		p := Planned{Plan: diff.Plan{Changes: c.changes}}
		p.Cluster.Topology, _ = topology.New(sized(8))
		p.State.Topology, _ = topology.New(sized(5))
		if got, _ := topology.Find[topology.AutoScalingGroup](targetTopology(p), ref); got.Min != c.want {
			t.Errorf("%s: the minimum is %d, want %d", name, got.Min, c.want)
		}
	}
}

func TestCostIsThatOfTheGroupsAtRest(t *testing.T) {
	cluster := func(instanceType string) topology.Topology {
		template := topology.LaunchTemplate{Name: "nodes", InstanceType: instanceType, Ownership: topology.Owned}
		group := topology.AutoScalingGroup{Name: "nodes", Min: 3, Max: 9, LaunchTemplate: template.Ref(), Ownership: topology.Owned}
		resources, err := topology.New(template, group)
		if err != nil {
			t.Fatal(err)
		}
		return resources
	}
	ref := topology.AutoScalingGroup{Name: "nodes"}.Ref()
	table := prices.Table{Regions: map[string]prices.Region{"": {Hourly: map[string]float64{"small": 1, "large": 2}}}}

	for name, c := range map[string]struct{ running, surge int }{
		"at rest":                {running: 3},
		"during a surge":         {running: 5, surge: 2},
		"while a node is absent": {running: 2},
	} {
		var p Planned
		p.Cluster.Topology, p.State.Topology = cluster("large"), cluster("small")
		p.State.Facts.Desired = map[topology.Ref]int{ref: 3 + c.surge}
		p.State.Facts.Marks = map[topology.Ref]groupstatus.Marks{ref: {Surge: groupstatus.Surge{Size: 3, Count: c.surge, Max: 9}}}
		p.State.Instances = slices.Repeat([]topology.Instance{{Group: ref, InstanceType: "small"}}, c.running)

		if got, want := estimateCost(table, p).Monthly, 3*730.0; got != want {
			t.Errorf("%s: the cost changes by %v, want %v", name, got, want)
		}
	}
}
