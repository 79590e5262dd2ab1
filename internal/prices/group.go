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

// Sizes has the number of instances of each Auto Scaling group, by instance type. The empty type stands for the type that the
// group would launch.
type Sizes map[topology.Ref]map[string]int

// CountRunningInstances counts the instances of each group, except those that are stopping, terminating or being detached.
func CountRunningInstances(instances []topology.Instance) Sizes {
	sizes := Sizes{}
	for _, instance := range instances {
		if instance.Group.IsZero() || instance.IsGone() {
			continue
		}
		if sizes[instance.Group] == nil {
			sizes[instance.Group] = map[string]int{}
		}
		sizes[instance.Group][instance.InstanceType]++
	}
	return sizes
}

// ClampSizes returns the size that each desired group will have: its current size, clamped to its minimum and maximum. A new group
// starts at its minimum.
func ClampSizes(want topology.Topology, running Sizes) Sizes {
	return sizeGroups(want, func(g topology.AutoScalingGroup) int {
		return max(g.Min, min(g.Max, running.instanceCount(g.Ref())))
	})
}

// sizeGroups returns size(g) instances for each group g, of the type that the group would launch.
func sizeGroups(t topology.Topology, size func(topology.AutoScalingGroup) int) Sizes {
	sizes := Sizes{}
	for _, g := range topology.Of[topology.AutoScalingGroup](t) {
		sizes[g.Ref()] = map[string]int{"": size(g)}
	}
	return sizes
}

func (s Sizes) instanceCount(group topology.Ref) (sum int) {
	for _, n := range s[group] {
		sum += n
	}
	return sum
}

// addGroup adds the lines for a group's instances, their EBS volumes and their public addresses.
func (b *billBuilder) addGroup(g topology.AutoScalingGroup) {
	template, _ := topology.Find[topology.LaunchTemplate](b.topology, g.LaunchTemplate)
	n := b.sizes.instanceCount(g.Ref())
	if n == 0 {
		return
	}
	b.addGroupInstances(g, template, n)
	for _, d := range template.BlockDevices {
		if d.Ephemeral == "" {
			volume := topology.Volume{Type: d.Type, SizeGiB: d.SizeGiB, IOPS: d.IOPS, Throughput: d.Throughput}
			b.addLine(g.Ref(), fmt.Sprintf("%d × %s, %s", n, d.Device, describeVolume(volume)), float64(n)*b.region.monthlyVolumePrice(volume), "")
		}
	}
	if template.AssociatePublicIP {
		b.addPublicAddresses(g.Ref(), n)
	}
}

// addGroupInstances adds the lines for a group's n instances, by instance type. It does not know which of them are spot
// instances, so it assigns the group's on-demand count to the types in alphabetical order, and prices the rest as spot.
func (b *billBuilder) addGroupInstances(g topology.AutoScalingGroup, t topology.LaunchTemplate, n int) {
	spot, maxSpotPrice := spotCountAndMaxPrice(g, t, n)
	onDemandLeft := n - spot
	counts := b.sizes[g.Ref()]
	for _, instanceType := range slices.Sorted(maps.Keys(counts)) {
		batch := instanceBatch{
			instanceType: cmp.Or(instanceType, t.InstanceType),
			onDemand:     min(onDemandLeft, counts[instanceType]),
			maxSpotPrice: maxSpotPrice,
		}
		batch.spot = counts[instanceType] - batch.onDemand
		onDemandLeft -= batch.onDemand
		if instanceType == "" && len(g.Mixed.Overrides) > 0 {
			batch.instanceType = b.onDemandInstanceType(g.Mixed)
		}
		b.addInstances(g.Ref(), t.Tenancy, batch)
	}
}

// spotCountAndMaxPrice returns how many of a group's n instances are spot instances, and their maximum hourly price in US
// dollars. A maxPrice of zero means the on-demand price.
func spotCountAndMaxPrice(g topology.AutoScalingGroup, t topology.LaunchTemplate, n int) (spot int, maxPrice float64) {
	switch {
	case !g.Mixed.IsZero():
		// A fraction of an instance is rounded up to an on-demand instance (Auto Scaling user guide, "Allocation strategies
		// for multiple instance types").
		return n - g.Mixed.OnDemandCount(n), parseMaxPrice(g.Mixed.SpotMaxPrice)
	case t.Spot != topology.SpotOptions{}:
		return n, parseMaxPrice(t.Spot.MaxPrice)
	}
	return 0, 0
}

// An instanceBatch counts the instances of one type in a group.
type instanceBatch struct {
	instanceType   string // empty if unknown
	onDemand, spot int
	maxSpotPrice   float64
}

// onDemandInstanceType returns the type that a mixed instances policy launches on demand: the first override, or the cheapest
// with the lowest-price strategy. It returns "" if the policy only has instance requirements, or if the cheapest is unknown.
func (b *billBuilder) onDemandInstanceType(m topology.MixedInstances) string {
	if m.OnDemandStrategy != topology.OnDemandLowestPrice {
		return m.Overrides[0].InstanceType
	}
	var best string
	for _, o := range m.Overrides {
		price := b.region.hourlyInstancePrice(o.InstanceType)
		if math.IsNaN(price) {
			return ""
		}
		if best == "" || price < b.region.hourlyInstancePrice(best) {
			best = o.InstanceType
		}
	}
	return best
}

// addInstances adds one line for the on-demand instances of a batch, and one for its spot instances. Spot instances get their
// highest possible price.
func (b *billBuilder) addInstances(group topology.Ref, tenancy string, batch instanceBatch) {
	hourly := b.region.hourlyInstancePrice(batch.instanceType)
	name := batch.instanceType
	note := ""
	if name == "" {
		name = "instance"
		note = "which instance type AWS chooses is not known beforehand"
	}
	if tenancy == "dedicated" || tenancy == "host" {
		hourly = math.NaN()
		note = "the table has prices of shared tenancy only, and this is " + tenancy
	}
	if batch.onDemand > 0 {
		b.addLine(group, fmt.Sprintf("%d × %s on demand", batch.onDemand, name), HoursPerMonth*hourly*float64(batch.onDemand), note)
	}
	if batch.spot == 0 {
		return
	}
	if batch.maxSpotPrice > 0 && b.currency == "USD" {
		hourly = min(hourly, batch.maxSpotPrice)
	}
	if note == "" && !math.IsNaN(hourly) {
		note = "spot prices move; this is the most it can be"
	}
	b.addLine(group, fmt.Sprintf("%d × %s spot, up to", batch.spot, name), HoursPerMonth*hourly*float64(batch.spot), note)
}

// parseMaxPrice parses a maximum spot price. It returns zero, which means no limit, if the text is not a number.
func parseMaxPrice(text string) float64 {
	value, _ := strconv.ParseFloat(text, 64)
	return value
}
