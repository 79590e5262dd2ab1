package prices

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/quorate/quorate/topology"
)

// Sizes says how many instances each group has, by instance type. The empty type stands
// for instances of whatever type the group's template says.
type Sizes map[topology.Ref]map[string]int

// Running counts the instances of each group that are there to stay.
func Running(instances []topology.Instance) Sizes {
	sizes := Sizes{}
	for _, m := range instances {
		if m.Group.IsZero() || m.Gone() {
			continue
		}
		if sizes[m.Group] == nil {
			sizes[m.Group] = map[string]int{}
		}
		sizes[m.Group][m.InstanceType]++
	}
	return sizes
}

// Within is the sizes that the wanted groups settle at: what runs now, forced between the
// bounds; a new group begins at its minimum.
func Within(want topology.Topology, running Sizes) Sizes {
	return sized(want, func(g topology.AutoScalingGroup) int {
		return max(g.Min, min(g.Max, running.of(g.Ref())))
	})
}

func sized(t topology.Topology, size func(topology.AutoScalingGroup) int) Sizes {
	sizes := Sizes{}
	for _, g := range topology.Of[topology.AutoScalingGroup](t) {
		sizes[g.Ref()] = map[string]int{"": size(g)}
	}
	return sizes
}

func (s Sizes) of(group topology.Ref) (sum int) {
	for _, n := range s[group] {
		sum += n
	}
	return sum
}

// group prices a group's instances, and what each of them brings along.
func (in *invoice) group(g topology.AutoScalingGroup) {
	template, _ := topology.Find[topology.LaunchTemplate](in.topology, g.LaunchTemplate)
	n := in.sizes.of(g.Ref())
	if n == 0 {
		return
	}
	in.fleet(g, template, n)
	for _, d := range template.BlockDevices {
		if d.Ephemeral == "" {
			volume := topology.Volume{Type: d.Type, SizeGiB: d.SizeGiB, IOPS: d.IOPS, Throughput: d.Throughput}
			in.add(g.Ref(), fmt.Sprintf("%d × %s, %s", n, d.Device, sizeOf(volume)), float64(n)*in.region.volume(volume), "")
		}
	}
	if template.AssociatePublicIP {
		in.addresses(g.Ref(), n)
	}
}

// fleet prices n instances by type. Of each type those on demand are counted first, so
// that spot instances, which have a ceiling, are never taken for fewer than they are.
func (in *invoice) fleet(g topology.AutoScalingGroup, t topology.LaunchTemplate, n int) {
	spot, ceiling := market(g, t, n)
	fixed := n - spot
	counts := in.sizes[g.Ref()]
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		m := instances{fixed: min(fixed, counts[kind]), instanceType: cmp.Or(kind, t.InstanceType), ceiling: ceiling}
		m.spot = counts[kind] - m.fixed
		fixed -= m.fixed
		if kind == "" && len(g.Mixed.Overrides) > 0 {
			m.instanceType = in.chosen(g.Mixed)
		}
		in.instances(g.Ref(), t.Tenancy, m)
	}
}

// market tells how many of n instances AWS may take back, and what such an instance costs an
// hour at most; zero for the price on demand.
func market(g topology.AutoScalingGroup, t topology.LaunchTemplate, n int) (spot int, ceiling float64) {
	switch {
	case !g.Mixed.IsZero():
		// What is left of an instance is rounded up to one on demand (Auto Scaling user
		// guide, "Allocation strategies for multiple instance types").
		return n - g.Mixed.OnDemand(n), dollars(g.Mixed.SpotMaxPrice)
	case t.Spot != topology.SpotOptions{}:
		return n, dollars(t.Spot.MaxPrice)
	}
	return 0, 0
}

// instances are some of a group's instances, all of one type.
type instances struct {
	instanceType string // empty if unknown
	fixed, spot  int
	ceiling      float64
}

// chosen is the type of a list that a group launches on demand: the first, or the
// cheapest if price decides; empty where types only have to meet requirements.
func (in *invoice) chosen(m topology.MixedInstances) string {
	if m.OnDemandStrategy != topology.OnDemandLowestPrice {
		return m.Overrides[0].InstanceType
	}
	var best string
	for _, o := range m.Overrides {
		price := in.region.instance(o.InstanceType)
		if math.IsNaN(price) {
			return ""
		}
		if best == "" || price < in.region.instance(best) {
			best = o.InstanceType
		}
	}
	return best
}

func (in *invoice) instances(group topology.Ref, tenancy string, m instances) {
	hourly := in.region.instance(m.instanceType)
	name := m.instanceType
	note := ""
	if name == "" {
		name = "instance"
		note = "which instance type AWS chooses is not known beforehand"
	}
	if tenancy == "dedicated" || tenancy == "host" {
		hourly = math.NaN()
		note = "the table has prices of shared tenancy only, and this is " + tenancy
	}
	if m.fixed > 0 {
		in.add(group, fmt.Sprintf("%d × %s on demand", m.fixed, name), HoursPerMonth*hourly*float64(m.fixed), note)
	}
	if m.spot == 0 {
		return
	}
	if m.ceiling > 0 && in.currency == "USD" {
		hourly = min(hourly, m.ceiling)
	}
	if note == "" && !math.IsNaN(hourly) {
		note = "spot prices move; this is the most it can be"
	}
	in.add(group, fmt.Sprintf("%d × %s spot, up to", m.spot, name), HoursPerMonth*hourly*float64(m.spot), note)
}

// dollars reads a price that AWS takes as text; what is no number sets no limit.
func dollars(text string) float64 {
	value, _ := strconv.ParseFloat(text, 64) // zero for no ceiling
	return value
}
