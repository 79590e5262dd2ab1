package availability

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func (g Group) detaching(balancer topology.Ref) Group {
	g.Detaches = []string{balancer.Name}
	return g
}

func TestAGroupIsDetachedOnceTheOthersCanServe(t *testing.T) {
	moved := groups{nodes: sized(2).detaching(shop), renamed: sized(2, shop)}
	all := workers{"a": ready(nodes), "b": ready(nodes), "x": ready(renamed), "y": ready(renamed)}

	for name, c := range map[string]struct {
		groups    groups
		balancers []Balancer
		want      string
	}{
		"the new group is not attached yet": {moved, attached(targets{"a": healthy, "b": healthy}, nodes), "needs 2 healthy targets and would have 0"},
		"one of its nodes is still starting": {
			moved, attached(targets{"a": healthy, "b": healthy, "x": healthy, "y": initial}, nodes, renamed), "would have 1",
		},
		"both serve": {moved, attached(targets{"a": healthy, "b": healthy, "x": healthy, "y": healthy}, nodes, renamed), ""},
		"a smaller group owes only its size": {
			groups{nodes: sized(2).detaching(shop), renamed: sized(1, shop)}, attached(targets{"a": healthy, "b": healthy, "x": healthy}, nodes, renamed), "",
		},
		"a group that leaves too stands in for nothing": {
			groups{nodes: sized(2).detaching(shop), renamed: sized(2).detaching(shop), batch: sized(2, shop)},
			attached(targets{"a": healthy, "b": healthy, "x": healthy, "y": healthy}, nodes, renamed), "would have 0",
		},
		"the load balancer cannot be read": {moved, unreadable(nodes), "cannot be read"},
	} {
		now := Observation{Groups: c.groups, Workers: all, Balancers: c.balancers}

		got := AllowDetachment(now, Owed{shop: {Targets: 2}}, nodes)

		if got.IsSet() != (c.want != "") || !strings.Contains(got.String(), c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestWhichPlansEmptyALoadBalancer(t *testing.T) {
	serving := targets{"a": healthy}
	pool := topology.NodePool{Name: "pool"}.Ref()

	for name, c := range map[string]struct {
		groups    groups
		balancers []Balancer
		want      bool
	}{
		"a rename that lacks it":          {groups{nodes: sized(1).shrinkingTo(0), renamed: sized(1)}, attached(serving, nodes), true},
		"a rename that lists it":          {groups{nodes: sized(1).shrinkingTo(0), renamed: sized(1, shop)}, attached(serving, nodes), false},
		"a successor without nodes":       {groups{nodes: sized(1).shrinkingTo(0), renamed: sized(0, shop)}, attached(serving, nodes), true},
		"a detachment":                    {groups{nodes: sized(1).detaching(shop)}, attached(serving, nodes), true},
		"one without a healthy target":    {groups{nodes: sized(1).detaching(shop)}, attached(targets{"a": unhealthy}, nodes), false},
		"one that cannot be read":         {groups{nodes: sized(1).detaching(shop)}, unreadable(nodes), true},
		"the last workers of a Service":   {groups{nodes: sized(1).shrinkingTo(0)}, ofService(serving), true},
		"unless Karpenter takes its pods": {groups{nodes: sized(1).shrinkingTo(0), pool: sized(0)}, ofService(serving), false},
	} {
		now := Observation{Groups: c.groups, Workers: workers{"a": ready(nodes)}}
		if got := now.IsEmptied(c.balancers[0]); got != c.want {
			t.Errorf("%s: IsEmptied() = %t, want %t", name, got, c.want)
		}
	}
}
