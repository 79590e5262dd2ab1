package prices

import (
	"math"
	"slices"

	"github.com/quorate/quorate/topology"
)

// HoursPerMonth is 365 · 24 / 12, as in the AWS Pricing Calculator.
const HoursPerMonth = 730

// A Bill is the monthly cost of a cluster's AWS resources, assuming that nothing changes during the month.
type Bill []Line

// A Line is one item of a bill. A resource can have several.
type Line struct {
	// Ref is the resource that causes the cost. It is zero for costs of the whole cluster, such as traffic between zones.
	Ref topology.Ref
	// Description describes the item, such as "3 × m5.large on demand".
	Description string
	// Monthly is the cost in the region's currency. It is NaN if the price is unknown.
	Monthly float64
	// Note says why the cost is an estimate or unknown. It is empty otherwise.
	Note string
}

// Known reports whether the line's price is known.
func (l Line) Known() bool { return !math.IsNaN(l.Monthly) }

// Total returns the sum of the lines whose price is known.
func (b Bill) Total() float64 {
	var sum float64
	for _, l := range b {
		if l.Known() {
			sum += l.Monthly
		}
	}
	return sum
}

// Unknown returns the lines whose price is unknown.
func (b Bill) Unknown() []Line { return slices.DeleteFunc(slices.Clone(b), Line.Known) }
