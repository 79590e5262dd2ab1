package prices

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/topology"
)

// A Comparison has the bills before and after a plan. The zero value means that the plan was not priced.
type Comparison struct {
	Region   string
	Currency string
	// PriceNote is a phrase that gives the date of the prices, and says which are missing.
	PriceNote string
	// Now is the bill of the existing resources. After is the bill once the plan is applied, with each group at its current
	// size, clamped to its new minimum and maximum.
	Now, After Bill
	// AtMinSize and AtMaxSize are After with every group at its minimum and at its maximum.
	AtMinSize, AtMaxSize Bill
}

// Compare prices the existing resources (have) and the desired ones (want). kept lists existing resources that are no longer
// desired but that the plan does not delete. They stay on the bill.
func (t Table) Compare(region string, want, have topology.Topology, kept []topology.Ref, instances []topology.Instance) Comparison {
	running := CountRunningInstances(instances)
	var keptResources []topology.Resource
	for _, ref := range kept {
		if r, found := have.Get(ref); found {
			keptResources = append(keptResources, r)
		}
	}
	billAfter := func(sizes Sizes) Bill { return t.Monthly(region, want, sizes, keptResources...) }
	return Comparison{
		Region: region, Currency: currencyOf(region), PriceNote: t.Regions[region].describePriceDates(region),
		Now:       t.Monthly(region, have, running),
		After:     billAfter(ClampSizes(want, running)),
		AtMinSize: billAfter(sizeGroups(want, func(g topology.AutoScalingGroup) int { return g.Min })),
		AtMaxSize: billAfter(sizeGroups(want, func(g topology.AutoScalingGroup) int { return g.Max })),
	}
}

// IsZero reports whether c is the zero value.
func (c Comparison) IsZero() bool { return c.Region == "" }

// describePriceDates returns a phrase that gives the date of the region's prices, and says which are missing.
func (r Region) describePriceDates(name string) string {
	hasInstances := len(r.Instances.Prices) > 0
	hasRates := len(r.Rates.Prices) > 0
	switch {
	case hasInstances && hasRates && r.Instances.Date == r.Rates.Date:
		return fmt.Sprintf("%s list prices of %s", name, r.Rates.Date)
	case hasInstances && hasRates:
		return fmt.Sprintf("%s list prices, instances of %s and the rest of %s", name, r.Instances.Date, r.Rates.Date)
	case hasInstances:
		return fmt.Sprintf("%s list prices of instances of %s; none of volumes, load balancers, gateways and addresses are known", name, r.Instances.Date)
	case hasRates:
		return fmt.Sprintf("%s list prices of %s; none of instances are known", name, r.Rates.Date)
	}
	return "no prices of " + name + " are known"
}

// A Row pairs the lines of one item before and after a plan. Now or After is nil if that bill lacks the item. The embedded
// Line is After, or Now if the plan removes the item.
type Row struct {
	Line
	Now, After *Line
}

// Rows pairs the lines of Now and After that have the same resource and description, and sorts them by both.
func (c Comparison) Rows() []Row {
	var rows []Row
	for i, l := range c.Now {
		rows = append(rows, Row{Line: l, Now: &c.Now[i]})
	}
	for i, l := range c.After {
		at := slices.IndexFunc(rows, func(r Row) bool { return r.Ref == l.Ref && r.Description == l.Description })
		if at < 0 {
			at = len(rows)
			rows = append(rows, Row{})
		}
		rows[at].Line = l
		rows[at].After = &c.After[i]
	}
	slices.SortFunc(rows, func(a, b Row) int {
		return cmp.Or(topology.CompareRefs(a.Ref, b.Ref), cmp.Compare(a.Description, b.Description))
	})
	return rows
}
