package zoneloss

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

// A layout describes where the parts of a cluster are. Its strings have one letter for each zone.
type layout struct {
	members, balancer string
	// nat has the zone of the NAT gateway that each of the zones a, b and c routes through.
	nat     string
	workers []workers
}

type workers struct {
	zones             string
	min, desired, max int
}

func (l layout) assess(t *testing.T) []Impact {
	t.Helper()
	subnet := func(zone byte) topology.Ref { return topology.Subnet{Name: string(zone)}.Ref() }
	var all []topology.Resource
	for i, zone := range []byte("abc") {
		nat := topology.NATGateway{Name: string(zone), Subnet: subnet(l.nat[i])}
		all = append(all, nat, topology.Subnet{Name: string(zone), Zone: string(zone)},
			topology.RouteTable{Name: string(zone), Subnets: []topology.Ref{subnet(zone)}, Routes: []topology.Route{{Target: nat.Ref()}}})
	}
	group := func(role topology.Role, zones string) topology.AutoScalingGroup {
		g := topology.AutoScalingGroup{Name: strings.Repeat("g", len(all)), Role: role, Zones: strings.Split(zones, "")}
		for _, zone := range []byte(zones) {
			g.Subnets = append(g.Subnets, subnet(zone))
		}
		return g
	}
	for zone := range strings.SplitSeq(l.members, "") {
		g := group(topology.ControlPlane, zone)
		all = append(all, g, topology.Volume{Name: g.Name, EtcdCluster: "main", Zone: zone})
	}
	balancer := topology.LoadBalancer{Name: "api.example.com"}
	for _, zone := range []byte(l.balancer) {
		balancer.Subnets = append(balancer.Subnets, topology.SubnetMapping{Subnet: subnet(zone)})
	}
	desired := map[topology.Ref]int{}
	for _, w := range l.workers {
		g := group(topology.Worker, w.zones)
		g.Min, g.Max, desired[g.Ref()] = w.min, w.max, w.desired
		all = append(all, g)
	}
	cluster, err := topology.New(append(all, balancer)...)
	if err != nil {
		t.Fatal(err)
	}
	return Assess(cluster, desired)
}

func TestTheLossOfAZone(t *testing.T) {
	spread := layout{"abc", "abc", "abc", []workers{{"abc", 3, 3, 6}}}
	for name, c := range map[string]struct {
		layout             layout
		zoneA, regressions string
	}{
		"spread evenly": {spread, "kept (2 of 3)|2 of 3 left|-|up to 1 of 3|yes", ""},
		"scaled up":     {layout{"aabbc", "abc", "abc", []workers{{"abc", 5, 3, 9}}}, "kept (3 of 5)|3 of 5 left|-|up to 2 of 5|yes", ""},
		"two members in one zone": {
			layout{"aab", "abc", "abc", spread.workers}, "lost (1 of 3)|1 of 3 left|-|up to 1 of 3|yes", "losing a would cost etcd its quorum",
		},
		"one NAT gateway and a load balancer in one zone": {
			layout{"abc", "a", "aaa", spread.workers}, "kept (2 of 3)|no load balancer left|b, c|up to 1 of 3|yes",
			"losing a would leave no API endpoint, cut b and c off from NAT",
		},
		"the autoscaler filled one zone": {
			layout{"abc", "abc", "abc", []workers{{"a", 1, 8, 10}, {"bc", 2, 2, 4}}}, "kept (2 of 3)|2 of 3 left|-|up to 8 of 10|no, 6 short at maxSize",
			"losing a would take 80% of the workers (now 33%), leave 6 workers that the other zones cannot replace",
		},
		"a fixed group in each zone": {
			layout{"abc", "abc", "abc", []workers{{"a", 1, 1, 1}, {"b", 1, 1, 1}, {"c", 1, 1, 1}}}, "kept (2 of 3)|2 of 3 left|-|up to 1 of 3|no, 1 short at maxSize",
			"losing a or b or c would leave 1 worker that the other zones cannot replace",
		},
	} {
		impacts := c.layout.assess(t)
		if got := strings.Join(impacts[0].Cells(), "|"); got != c.zoneA {
			t.Errorf("%s: losing zone a costs %s, want %s", name, got, c.zoneA)
		}
		if got := strings.TrimPrefix(Regressions(spread.assess(t), impacts), "after this change, "); got != c.regressions {
			t.Errorf("%s: the regressions are %q, want %q", name, got, c.regressions)
		}
		if got := Regressions(impacts, spread.assess(t)) + Regressions(impacts, impacts) + Regressions(nil, impacts); got != "" {
			t.Errorf("%s: got the regressions %s, want none for an improvement, no change or a new cluster", name, got)
		}
	}
}
