// Package prices estimates how a plan changes the monthly cost of a cluster's instances.
//
// Start with [Table.Compare]. A [Table] has AWS's on-demand list prices by region. [Bundled] returns the embedded table, so a plan
// needs no request for prices; `make prices` updates it. A price that the table lacks is unknown. It is never taken as zero, or
// from another region.
package prices

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// A Table has list prices by AWS region.
type Table struct {
	Regions map[string]Region `json:"regions"`
}

// A Region has the prices of one AWS region.
type Region struct {
	// Currency is USD or, in China, CNY.
	Currency string `json:"currency"`
	// Date is when the prices were published, as YYYY-MM-DD.
	Date string `json:"date"`
	// Source says where the prices come from.
	Source string `json:"source"`
	// Hourly has the hourly prices of on-demand Linux instances with shared tenancy, by instance type.
	Hourly map[string]float64 `json:"hourly"`
}

//go:embed prices.json
var bundled []byte

// Bundled returns the table that is embedded in the program.
func Bundled() (Table, error) {
	table, err := Parse(bundled)
	if err != nil {
		return Table{}, fmt.Errorf("load the bundled price table: %w", err)
	}
	return table, nil
}

// Parse reads a table from JSON. It fails if the table has no region, or if a region lacks a currency or a date, or has a price
// that is not positive.
func Parse(data []byte) (Table, error) {
	var table Table
	if err := json.Unmarshal(data, &table); err != nil {
		return Table{}, fmt.Errorf("read prices: %w", err)
	}

	if len(table.Regions) == 0 {
		return Table{}, errors.New("read prices: there is no region")
	}
	for _, name := range slices.Sorted(maps.Keys(table.Regions)) {
		if err := table.Regions[name].validate(); err != nil {
			return Table{}, fmt.Errorf("read prices: %s: %w", name, err)
		}
	}
	return table, nil
}

func (r Region) validate() error {
	if r.Currency == "" {
		return errors.New("there is no currency")
	}
	if _, err := time.Parse(time.DateOnly, r.Date); err != nil {
		return fmt.Errorf("the date %q is not of the form YYYY-MM-DD", r.Date)
	}
	for instanceType, price := range r.Hourly {
		if price <= 0 {
			return fmt.Errorf("the price of %s is %v", instanceType, price)
		}
	}
	return nil
}

// hoursPerMonth is 365 · 24 / 12, as in the AWS Pricing Calculator.
const hoursPerMonth = 730

// A Comparison says how a plan changes what a cluster costs. The zero value says nothing.
type Comparison struct {
	// Known is false if the plan adds or removes an instance whose price is unknown.
	Known bool
	// Monthly is the difference in the monthly cost of the instances, in Currency, rounded to cents.
	Monthly  float64
	Currency string
	// Traffic is zero unless the plan spreads the instances over more zones.
	Traffic Traffic
}

// Compare compares the running instances with those that the desired groups (want) will have. A group keeps its size, within its
// new minimum and maximum. kept lists existing resources that are no longer desired but that the plan does not delete.
func (t Table) Compare(region string, want, have topology.Topology, kept []topology.Ref, instances []topology.Instance) Comparison {
	before := listGroups(have, instances)
	var after []group
	for _, g := range before {
		_, isDesired := want.Get(g.Ref())
		if !isDesired && slices.Contains(kept, g.Ref()) {
			after = append(after, g)
		}
	}

	for _, g := range listGroups(want, instances) {
		g.size = max(g.Min, min(g.Max, g.size))
		g.running = nil // the plan replaces those of another type
		after = append(after, g)
	}

	prices := t.Regions[region]
	monthly, known := prices.monthlyDifference(before, after)
	return Comparison{
		Known:    known,
		Monthly:  monthly,
		Currency: prices.Currency,
		Traffic:  estimateNewTraffic(before, after),
	}
}

// A group is an Auto Scaling group before or after a plan.
type group struct {
	topology.AutoScalingGroup

	template topology.LaunchTemplate
	size     int
	// running is empty if the group has the instances that its template launches.
	running []topology.Instance
}

// listGroups returns the groups that the cluster owns, each with its running instances.
func listGroups(resources topology.Topology, instances []topology.Instance) []group {
	var groups []group
	for _, g := range topology.Of[topology.AutoScalingGroup](resources) {
		if topology.OwnershipOf(g) != topology.Owned {
			continue
		}

		template, _ := topology.Find[topology.LaunchTemplate](resources, g.LaunchTemplate)
		running := topology.ActiveInstances(g.Ref(), instances)
		groups = append(groups, group{
			AutoScalingGroup: g,
			template:         template,
			size:             len(running),
			running:          running,
		})
	}
	return groups
}

// An offering is what decides the price of an instance.
type offering struct {
	// instanceType lists the candidates if AWS chooses among several types.
	instanceType string
	spot         bool
	dedicated    bool
}

// monthlyDifference needs only the prices of the offerings whose number changes. So a group without a price does not hide the
// cost of a change to another group.
func (r Region) monthlyDifference(before, after []group) (amount float64, known bool) {
	added := map[offering]int{}
	for _, g := range after {
		for _, offer := range g.listOfferings() {
			added[offer]++
		}
	}
	for _, g := range before {
		for _, offer := range g.listOfferings() {
			added[offer]--
		}
	}

	for offer, count := range added {
		if count == 0 {
			continue
		}

		// The table has only the prices of on-demand instances with shared tenancy.
		hourly, isListed := r.Hourly[offer.instanceType]
		if !isListed || offer.spot || offer.dedicated {
			return 0, false
		}
		amount += float64(count) * hourly * hoursPerMonth
	}
	return math.Round(amount*100) / 100, true
}

// listOfferings returns the offering of each of the group's instances.
func (g group) listOfferings() []offering {
	onDemand := g.Mixed.OnDemandCount(g.size)
	if g.template.Spot != (topology.SpotOptions{}) {
		onDemand = 0
	}

	offerings := make([]offering, g.size)
	for i := range offerings {
		spot := i >= onDemand
		offerings[i] = offering{
			instanceType: g.instanceType(i, spot),
			spot:         spot,
			dedicated:    g.template.Tenancy == "dedicated" || g.template.Tenancy == "host",
		}
	}
	return offerings
}

// instanceType returns the type of the group's instance number i. With a mixed instances policy it ignores which types AWS has
// launched, because a plan does not change AWS's choice.
func (g group) instanceType(i int, spot bool) string {
	overrides := g.Mixed.Overrides
	switch {
	case len(overrides) == 0 && i < len(g.running):
		return g.running[i].InstanceType
	case len(overrides) == 0:
		return g.template.InstanceType
	case !spot && g.Mixed.OnDemandStrategy == topology.OnDemandPrioritized:
		return overrides[0].InstanceType
	}

	// AWS chooses among the types. No price has this name, but an unchanged list cancels out.
	return fmt.Sprint(overrides)
}

// trafficPerInstance estimates one instance's control traffic (kubelets, watches, etcd replication) in GiB per month. That is
// about 8 KiB per second.
const trafficPerInstance = 20

// Traffic estimates the control traffic between zones. What workloads send is not in it.
type Traffic struct {
	Zones      int
	MonthlyGiB int
}

// estimateNewTraffic returns the traffic after a plan that adds zones, and zero for any other plan.
func estimateNewTraffic(before, after []group) Traffic {
	zones := countZones(after)
	if zones < 2 || zones <= countZones(before) {
		return Traffic{}
	}

	total := 0
	for _, g := range after {
		total += g.size * trafficPerInstance
	}

	// If traffic is spread evenly over the zones, all but one zone's share crosses a boundary.
	return Traffic{
		Zones:      zones,
		MonthlyGiB: total * (zones - 1) / zones,
	}
}

func countZones(groups []group) int {
	zones := map[string]bool{}
	for _, g := range groups {
		if g.size == 0 {
			continue
		}
		for _, zone := range g.Zones {
			zones[zone] = true
		}
	}
	return len(zones)
}
