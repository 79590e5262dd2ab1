package planning

import (
	"testing"

	"github.com/quorate/quorate/diff"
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
