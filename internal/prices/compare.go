package prices

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/topology"
)

// A Comparison is what a plan does to the bill. The zero value compares nothing.
type Comparison struct {
	Region   string
	Currency string
	// Priced says of when the prices are, or that there are none.
	Priced string
	// Now is what is there; After is the same when the plan is carried out, its groups of
	// the size they have now within their bounds.
	Now, After Bill
	// Least and Most are After with every group at its minimum and at its maximum.
	Least, Most Bill
}

// Compare prices both sides of a plan. What is kept is paid for afterwards too, although
// it is no longer wanted.
func (t Table) Compare(region string, want, have topology.Topology, kept []topology.Ref, instances []topology.Instance) Comparison {
	running := Running(instances)
	var stays []topology.Resource
	for _, ref := range kept {
		if r, found := have.Get(ref); found {
			stays = append(stays, r)
		}
	}
	priced := func(sizes Sizes) Bill { return t.Monthly(region, want, sizes, stays...) }
	return Comparison{
		Region: region, Currency: currencyOf(region), Priced: t.Regions[region].priced(region),
		Now:   t.Monthly(region, have, running),
		After: priced(Within(want, running)),
		Least: priced(sized(want, func(g topology.AutoScalingGroup) int { return g.Min })),
		Most:  priced(sized(want, func(g topology.AutoScalingGroup) int { return g.Max })),
	}
}

// IsZero reports that nothing was compared.
func (c Comparison) IsZero() bool { return c.Region == "" }

// priced tells the age of a region's prices in words.
func (r Region) priced(name string) string {
	instances := len(r.Instances.Prices) > 0
	rest := len(r.Rates.Prices) > 0
	how := "; quorate prices refresh --region " + name + " fetches them"
	switch {
	case instances && rest && r.Instances.Date == r.Rates.Date:
		return fmt.Sprintf("%s list prices of %s", name, r.Rates.Date)
	case instances && rest:
		return fmt.Sprintf("%s list prices, instances of %s and the rest of %s", name, r.Instances.Date, r.Rates.Date)
	case instances:
		return fmt.Sprintf("%s list prices of instances of %s; none of volumes, load balancers, gateways and addresses are known", name, r.Instances.Date) + how
	case rest:
		return fmt.Sprintf("%s list prices of %s; none of instances are known", name, r.Rates.Date) + how
	}
	return "no prices of " + name + " are known" + how
}

// A Row is one thing on both bills: Now and After are nil where it is not, and the rest is of what is there last.
type Row struct {
	Line
	Now, After *Line
}

// Rows pairs the lines of now and after by resource and by what is priced, in the order
// of references.
func (c Comparison) Rows() []Row {
	var rows []Row
	for i, l := range c.Now {
		rows = append(rows, Row{Line: l, Now: &c.Now[i]})
	}
	for i, l := range c.After {
		at := slices.IndexFunc(rows, func(r Row) bool { return r.Ref == l.Ref && r.What == l.What })
		if at < 0 {
			at = len(rows)
			rows = append(rows, Row{})
		}
		rows[at].Line, rows[at].After = l, &c.After[i]
	}
	slices.SortFunc(rows, func(a, b Row) int { return cmp.Or(topology.CompareRefs(a.Ref, b.Ref), cmp.Compare(a.What, b.What)) })
	return rows
}
