package prices

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

var testPrices = Table{Regions: map[string]Region{"us-test-1": {
	Currency: "USD",
	Hourly:   map[string]float64{"t3.medium": 0.0416, "t3.large": 0.0832, "m5.large": 0.096},
}}}

// A testGroup describes a group and its launch template. running has the types of its instances.
type testGroup struct {
	name, instanceType, tenancy string
	min, max                    int
	spot                        topology.SpotOptions
	mixed                       topology.MixedInstances
	zones, running              []string
}

func newTopology(t *testing.T, groups []testGroup) (topology.Topology, []topology.Instance) {
	t.Helper()
	var resources []topology.Resource
	var instances []topology.Instance
	for _, g := range groups {
		template := topology.LaunchTemplate{Name: g.name, InstanceType: g.instanceType, Tenancy: g.tenancy, Spot: g.spot, Ownership: topology.Owned}
		asg := topology.AutoScalingGroup{Name: g.name, LaunchTemplate: template.Ref(), Min: g.min, Max: g.max, Mixed: g.mixed, Zones: g.zones, Ownership: topology.Owned}
		resources = append(resources, template, asg)
		instances = append(instances, topology.Instance{Group: asg.Ref(), InstanceType: "m5.large", State: "terminated"})
		for _, instanceType := range g.running {
			instances = append(instances, topology.Instance{Group: asg.Ref(), InstanceType: instanceType, State: "running"})
		}
	}
	result, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return result, instances
}

func compare(t *testing.T, region string, before, after []testGroup, kept ...topology.Ref) Comparison {
	t.Helper()
	have, instances := newTopology(t, before)
	want, _ := newTopology(t, after)
	return testPrices.Compare(region, want, have, kept, instances)
}

// workers returns a group of one or two t3.large that runs one, after the edits.
func workers(edits ...func(*testGroup)) []testGroup {
	g := testGroup{name: "nodes", instanceType: "t3.large", min: 1, max: 2, zones: []string{"a"}, running: []string{"t3.large"}}
	for _, edit := range edits {
		edit(&g)
	}
	return []testGroup{g}
}

func ofType(name string) func(*testGroup) { return func(g *testGroup) { g.instanceType = name } }

func running(types ...string) func(*testGroup) { return func(g *testGroup) { g.running = types } }

func inZones(zones ...string) func(*testGroup) { return func(g *testGroup) { g.zones = zones } }

func sized(least, most int) func(*testGroup) {
	return func(g *testGroup) { g.min, g.max = least, most }
}

func mixed(strategy string, onDemandPercent int, types ...string) func(*testGroup) {
	policy := topology.MixedInstances{OnDemandStrategy: strategy, OnDemandPercent: onDemandPercent}
	for _, name := range types {
		policy.Overrides = append(policy.Overrides, topology.InstanceOverride{InstanceType: name})
	}
	return func(g *testGroup) { g.mixed = policy }
}

func TestCompareGivesTheMonthlyDifference(t *testing.T) {
	controlPlane := []testGroup{{name: "control-plane", instanceType: "t3.medium", min: 1, max: 1}}
	unpriced := []testGroup{{name: "gpu", instanceType: "p9.huge", min: 1, max: 1, running: []string{"p9.huge"}}}
	prioritized := mixed(topology.OnDemandPrioritized, 100, "m5.large", "t3.medium")
	halfSpot := mixed(topology.OnDemandPrioritized, 50, "m5.large", "t3.medium")
	for name, c := range map[string]struct {
		before, after []testGroup
		want          float64
	}{
		"a new cluster starts at its minimum": {nil, slices.Concat(controlPlane, workers()), 91.10},
		"nothing changes":                     {workers(), workers(), 0},
		"a higher maximum":                    {workers(), workers(sized(1, 4)), 0},
		"a higher minimum":                    {workers(), workers(sized(3, 4)), 121.47},
		"a lower maximum":                     {workers(running("t3.large", "t3.large")), workers(sized(1, 1)), -60.74},
		"another type":                        {workers(), workers(ofType("m5.large"), sized(1, 4)), 9.34},
		"the rest of a rollout":               {workers(ofType("m5.large"), running("m5.large", "t3.large")), workers(ofType("m5.large")), 9.34},
		"a deleted group":                     {workers(), nil, -60.74},
		"beside a group without a price":      {slices.Concat(unpriced, workers()), slices.Concat(unpriced, workers(ofType("m5.large"))), 9.34},
		"mixed: the first type":               {nil, workers(prioritized), 70.08},
		"mixed: AWS chose another type":       {workers(prioritized, running("t3.medium")), workers(prioritized), 0},
		"mixed: the same Spot Instances":      {workers(halfSpot, running("m5.large", "t3.medium")), workers(halfSpot, sized(3, 3)), 70.08},
	} {
		t.Run(name, func(t *testing.T) {
			want := Comparison{Known: true, Monthly: c.want, Currency: "USD"}
			if got := compare(t, "us-test-1", c.before, c.after); got != want {
				t.Errorf("Compare() = %+v, want %+v", got, want)
			}
		})
	}
}

func TestAKeptGroupSavesNothing(t *testing.T) {
	got := compare(t, "us-test-1", workers(), nil, topology.AutoScalingGroup{Name: "nodes"}.Ref())
	if !got.Known || got.Monthly != 0 {
		t.Errorf("Compare() = %+v, want no difference", got)
	}
}

func TestAMissingPriceIsUnknownAndNotZero(t *testing.T) {
	for name, c := range map[string]struct {
		region        string
		before, after []testGroup
	}{
		"another region":        {"eu-test-1", workers(), workers(ofType("m5.large"))},
		"to an unknown type":    {"us-test-1", workers(), workers(ofType("p9.huge"))},
		"from an unknown type":  {"us-test-1", workers(running("p9.huge")), workers()},
		"dedicated instances":   {"us-test-1", workers(), workers(func(g *testGroup) { g.tenancy = "dedicated" })},
		"Spot Instances":        {"us-test-1", workers(), workers(func(g *testGroup) { g.spot.MaxPrice = "0.04" })},
		"mixed: AWS chooses":    {"us-test-1", workers(), workers(mixed(topology.OnDemandLowestPrice, 100, "m5.large", "t3.medium"))},
		"mixed: other for Spot": {"us-test-1", workers(mixed(topology.OnDemandPrioritized, 0, "m5.large")), workers(mixed(topology.OnDemandPrioritized, 0, "m5.large", "t3.medium"))},
	} {
		t.Run(name, func(t *testing.T) {
			if got := compare(t, c.region, c.before, c.after); got.Known {
				t.Errorf("Compare() = %+v, want an unknown difference", got)
			}
		})
	}
}

func TestTrafficIsEstimatedWhenZonesAreAdded(t *testing.T) {
	for name, c := range map[string]struct {
		before, after []testGroup
		want          Traffic
	}{
		"a new cluster in three zones": {nil, workers(inZones("a", "b", "c"), sized(3, 3)), Traffic{Zones: 3, MonthlyGiB: 40}},
		"a second zone":                {workers(), workers(inZones("a", "b"), sized(2, 2)), Traffic{Zones: 2, MonthlyGiB: 20}},
		"a new cluster in one zone":    {nil, workers(), Traffic{}},
		"the same zones":               {workers(inZones("a", "b")), workers(inZones("a", "b"), sized(2, 2)), Traffic{}},
		"a group without instances":    {nil, workers(inZones("a", "b"), sized(0, 2)), Traffic{}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := compare(t, "us-test-1", c.before, c.after).Traffic; got != c.want {
				t.Errorf("Traffic = %+v, want %+v", got, c.want)
			}
		})
	}
}
