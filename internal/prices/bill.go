package prices

import (
	"math"
	"slices"

	"github.com/quorate/quorate/topology"
)

// HoursPerMonth is how AWS's own calculator turns an hour into a month: 365 · 24 / 12.
const HoursPerMonth = 730

// A Bill is what a topology costs in a month in which nothing changes.
type Bill []Line

// A Line is one part of the bill of a resource.
type Line struct {
	// Ref is zero for what no single resource costs.
	Ref topology.Ref
	// What is priced: "3 × m5.large on demand".
	What string
	// Monthly is in the bill's currency, and no number where a price is unknown.
	Monthly float64
	// Note says what makes the price an estimate, or why it is unknown; empty otherwise.
	Note string
}

// Known reports whether there is a price.
func (l Line) Known() bool { return !math.IsNaN(l.Monthly) }

// Total is the sum of what is known.
func (b Bill) Total() float64 {
	var sum float64
	for _, l := range b {
		if l.Known() {
			sum += l.Monthly
		}
	}
	return sum
}

// Unknown lists the lines without a price.
func (b Bill) Unknown() []Line { return slices.DeleteFunc(slices.Clone(b), Line.Known) }
