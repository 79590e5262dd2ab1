package rollout

import (
	"maps"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestForecast(t *testing.T) {
	const tags = "k8s.io/cluster-autoscaler/node-template/"
	have := topology.AutoScalingGroup{Name: "a", Role: topology.Worker, Max: 2, Zones: []string{"a", "c"}, Tags: topology.Tags{tags + "label/tier": "web"}}
	labels := map[string]string{"tier": "web"}
	pods := []kube.Pod{{Name: "shop/db-0", Node: "i-c", Movable: true, Placement: kube.Placement{NodeSelector: labels, Claims: []string{"shop/data"}}}}
	for name, c := range map[string]struct {
		edit func(*topology.AutoScalingGroup)
		// keepsZoneA leaves the instance in zone a out of the change.
		keepsZoneA        bool
		misfits, stranded int
	}{
		"a label is added":              {edit: func(g *topology.AutoScalingGroup) { g.Tags[tags+"label/team"] = "shop" }},
		"the label is removed":          {edit: func(g *topology.AutoScalingGroup) { clear(g.Tags) }, misfits: 1},
		"another node keeps it":         {edit: func(g *topology.AutoScalingGroup) { clear(g.Tags) }, keepsZoneA: true},
		"a taint is added":              {edit: func(g *topology.AutoScalingGroup) { g.Tags[tags+"taint/gpu"] = "true:NoSchedule" }, misfits: 1},
		"the zone is left":              {edit: func(g *topology.AutoScalingGroup) { g.Zones = []string{"a"} }, keepsZoneA: true, stranded: 1},
		"a scale-down empties the zone": {edit: func(g *topology.AutoScalingGroup) { g.Max = 1 }, keepsZoneA: true, stranded: 1},
	} {
		group := have
		group.Tags = maps.Clone(have.Tags)
		c.edit(&group)
		want, err := topology.New(group)
		if err != nil {
			t.Fatal(err)
		}
		change := diff.Change{Ref: groupA, Effect: diff.Roll, Have: have, Want: group}
		var state actual.State
		nodes := map[string]kube.Node{}
		for _, zone := range have.Zones {
			m := topology.Instance{ID: "i-" + zone, Zone: zone, Group: groupA, Role: topology.Worker, State: "running"}
			state.Instances = append(state.Instances, m)
			nodes[m.ID] = kube.Node{Name: m.ID, Labels: labels}
			if zone == "c" || !c.keepsZoneA {
				change.Old = append(change.Old, diff.OldInstance{Instance: m, Surplus: group.Max == 1})
			}
		}
		f, ok := NewForecast(diff.Plan{Changes: []diff.Change{change}}, want, state, nodes)
		misfits, stranded := f.ListMisfits(pods), f.ListStrandedClaims(pods)
		if !ok || len(misfits) != c.misfits || len(stranded) != c.stranded {
			t.Errorf("%s: ok = %t, misfits = %v, stranded = %v; want %d and %d", name, ok, misfits, stranded, c.misfits, c.stranded)
		}
	}
}
