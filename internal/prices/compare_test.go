package prices

import (
	"math"
	"testing"

	"github.com/quorate/quorate/topology"
)

func TestCompareReturnsCurrentFutureMinAndMaxCost(t *testing.T) {
	have := newTopology(t, nodeGroup(unchanged)...)
	want := newTopology(t, nodeGroup(func(g *topology.AutoScalingGroup, t *topology.LaunchTemplate) {
		g.Min, g.Max, t.InstanceType = 2, 5, "m5.xlarge"
	})...)
	ref := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes"}
	var instances []topology.Instance
	for range 3 {
		instances = append(instances, topology.Instance{Group: ref, InstanceType: "m5.large", State: "running"})
	}
	c := testPrices.Compare("us-test-1", want, have, nil, instances)
	for name, pair := range map[string]struct{ got, want float64 }{
		"now":   {c.Now.Total(), 3 * 730 * 0.10},
		"after": {c.After.Total(), 3 * 730 * 0.20},
		"least": {c.AtMinSize.Total(), 2 * 730 * 0.20},
		"most":  {c.AtMaxSize.Total(), 5 * 730 * 0.20},
	} {
		if math.Abs(pair.got-pair.want) > 1e-9 {
			t.Errorf("%s is %v, want %v", name, pair.got, pair.want)
		}
	}
	rows := c.Rows()
	if len(rows) != 2 || rows[0].After != nil || rows[1].Now != nil {
		t.Errorf("rows = %+v, want one for the old instances and one for the new", rows)
	}
}

func TestKeptResourcesStayOnTheBill(t *testing.T) {
	volume := etcdVolume("gp2", 20, 0, 0)
	c := testPrices.Compare("us-test-1", newTopology(t), newTopology(t, volume), []topology.Ref{volume.Ref()}, nil)
	if c.Now.Total() != 2 || c.After.Total() != 2 {
		t.Errorf("now %v and after %v, want 20 × 0.10 in both", c.Now.Total(), c.After.Total())
	}
}

func TestPriceNoteStatesDateOfPrices(t *testing.T) {
	regions := testPrices.Regions
	complete := regions["us-test-1"]
	for name, c := range map[string]struct {
		region Region
		want   string
	}{
		"of two days":       {complete, "r list prices, instances of 2026-01-02 and the rest of 2026-01-03"},
		"of one day":        {Region{Instances: complete.Rates, Rates: complete.Rates}, "r list prices of 2026-01-03"},
		"of instances only": {Region{Instances: complete.Instances}, "r list prices of instances of 2026-01-02; none of volumes, load balancers, gateways and addresses are known"},
		"of all but these":  {Region{Rates: complete.Rates}, "r list prices of 2026-01-03; none of instances are known"},
		"none":              {Region{}, "no prices of r are known"},
	} {
		t.Run(name, func(t *testing.T) {
			got := Table{map[string]Region{"r": c.region}}.Compare("r", newTopology(t), newTopology(t), nil, nil).PriceNote
			if got != c.want {
				t.Errorf("PriceNote = %q, want %q", got, c.want)
			}
		})
	}
}
