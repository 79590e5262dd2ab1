package render

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// costLine returns one sentence about the plan's effect on the monthly cost, or "" if the plan has no cost estimate.
func (p Plan) costLine() string {
	c := p.Cost
	if c.IsZero() {
		return ""
	}
	if (len(c.Now) == 0 || allPricesUnknown(c.Now)) && allPricesUnknown(c.After) {
		return "Cost a month: unknown; " + c.PriceNote
	}
	text := "Cost a month: " + formatTotals(c)
	least := formatMoney(c.Currency, c.AtMinSize.Total())
	most := formatMoney(c.Currency, c.AtMaxSize.Total())
	if least != most {
		text += fmt.Sprintf(", from %s to %s as groups scale", least, most)
	}
	if n := max(len(c.Now.Unknown()), len(c.After.Unknown()), len(c.AtMaxSize.Unknown())); n > 0 {
		text += ", without " + printable.Count(n, "item") + " of unknown price"
	}
	return text + "; " + c.PriceNote
}

func allPricesUnknown(b prices.Bill) bool { return len(b) == len(b.Unknown()) && len(b) > 0 }

// CostChange returns the change in monthly cost, such as "+$12.30", or "unknown" or "unchanged". It returns "" if the plan has no
// cost estimate.
func (p Plan) CostChange() string {
	c := p.Cost
	change := c.After.Total() - c.Now.Total()
	switch {
	case c.IsZero():
		return ""
	case allPricesUnknown(c.After) || allPricesUnknown(c.Now):
		return "unknown"
	case roundToCents(change) == 0 && !hasUnpricedChange(c):
		return "unchanged"
	}
	return formatCostChange(c)
}

// KnownCostChange returns the change in monthly cost, such as "+$12.30". It returns "" if the change is zero or unknown, and
// for an apparent saving when a new item has no price.
func (p Plan) KnownCostChange() string {
	c := p.Cost
	change := roundToCents(c.After.Total() - c.Now.Total())
	addsUnpriced := slices.ContainsFunc(c.Rows(), func(r prices.Row) bool { return !r.Known() && r.Now == nil })
	isUnknown := allPricesUnknown(c.After) || allPricesUnknown(c.Now)
	isDoubtfulSaving := change < 0 && addsUnpriced
	if change == 0 || isUnknown || isDoubtfulSaving {
		return ""
	}
	return formatSignedChange(c)
}

// hasUnpricedChange reports whether the plan adds, changes or removes an item whose price is unknown.
func hasUnpricedChange(c prices.Comparison) bool {
	return slices.ContainsFunc(c.Rows(), func(r prices.Row) bool { return !r.Known() && (r.Now == nil || r.After == nil) })
}

// formatTotals formats the monthly totals before and after the plan, such as "$10.00 → $12.00 (+$2.00)".
func formatTotals(c prices.Comparison) string {
	now := formatMoney(c.Currency, c.Now.Total())
	after := formatMoney(c.Currency, c.After.Total())
	if now == after && !hasUnpricedChange(c) {
		return now + ", unchanged"
	}
	return fmt.Sprintf("%s → %s (%s)", now, after, formatCostChange(c))
}

func formatCostChange(c prices.Comparison) string {
	if hasUnpricedChange(c) {
		return formatSignedChange(c) + " of what is known"
	}
	return formatSignedChange(c)
}

func formatSignedChange(c prices.Comparison) string {
	change := formatMoney(c.Currency, c.After.Total()-c.Now.Total())
	if c.After.Total() >= c.Now.Total() {
		return "+" + change
	}
	return change
}

// currencySymbols has the symbols of the currencies that AWS bills in.
var currencySymbols = map[string]string{"USD": "$", "CNY": "CN¥"}

// formatMoney formats an amount with its currency symbol and two decimals.
func formatMoney(currency string, value float64) string {
	sign := ""
	if value < 0 {
		sign = "-"
		value = -value
	}
	return fmt.Sprintf("%s%s%.2f", sign, currencySymbols[currency], value)
}

// formatPrice formats the monthly price of a bill line, such as "$210.24". It returns a dash for a nil line.
func formatPrice(c prices.Comparison, l *prices.Line) string {
	switch {
	case l == nil:
		return "–"
	case !l.Known():
		return "unknown"
	}
	return formatMoney(c.Currency, l.Monthly)
}

func formatCostOwner(ref topology.Ref) string {
	if ref.IsZero() {
		return "the cluster"
	}
	return ref.String()
}

// writeCostLines writes the itemized bill, with each item's price before and after the plan.
func writeCostLines(b *strings.Builder, c prices.Comparison) {
	for _, r := range c.Rows() {
		note := ""
		if r.Note != "" {
			note = " (" + r.Note + ")"
		}
		fmt.Fprintf(b, "  %12s → %-12s %s: %s%s\n", formatPrice(c, r.Now), formatPrice(c, r.After), formatCostOwner(r.Ref), r.Description, note)
	}
}

// markdownCost returns a table of the known prices that change, or "" if there are none.
func markdownCost(p Plan) string {
	b := &strings.Builder{}
	for _, r := range p.Cost.Rows() {
		now := formatPrice(p.Cost, r.Now)
		after := formatPrice(p.Cost, r.After)
		if r.Known() && now != after {
			fmt.Fprintf(b, "| %s | %s | `%s` | %s |\n", EscapeProse(now), EscapeProse(after), EscapeCode(formatCostOwner(r.Ref)), EscapeProse(r.Description))
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return "\n| now | after | resource | cost a month of |\n| ---: | ---: | --- | --- |\n" + b.String() + "\n" + EscapeProse(p.costLine()) + "\n"
}

type jsonCost struct {
	Region   string `json:"region"`
	Currency string `json:"currency"`
	Prices   string `json:"prices"`
	// The totals are monthly, and include only known prices.
	Now   jsonTotal   `json:"now"`
	After jsonTotal   `json:"after"`
	Least jsonTotal   `json:"least"`
	Most  jsonTotal   `json:"most"`
	Lines []jsonPrice `json:"lines"`
}

type jsonTotal struct {
	Monthly float64 `json:"monthly"`
	Unknown int     `json:"unknown,omitempty"`
}

// jsonPrice is one line of the bill. Now or After is null if the price is unknown, or if the item does not exist on that side.
type jsonPrice struct {
	Ref   topology.Ref `json:"ref,omitzero"`
	What  string       `json:"what"`
	Now   *float64     `json:"now"`
	After *float64     `json:"after"`
	Note  string       `json:"note,omitempty"`
}

func costJSON(c prices.Comparison) *jsonCost {
	if c.IsZero() {
		return nil
	}
	out := &jsonCost{
		Region: c.Region, Currency: c.Currency, Prices: c.PriceNote, Lines: []jsonPrice{},
		Now: totalJSON(c.Now), After: totalJSON(c.After), Least: totalJSON(c.AtMinSize), Most: totalJSON(c.AtMaxSize),
	}
	for _, r := range c.Rows() {
		out.Lines = append(out.Lines, jsonPrice{r.Ref, r.Description, knownPrice(r.Now), knownPrice(r.After), r.Note})
	}
	return out
}

func roundToCents(value float64) float64 { return math.Round(value*100) / 100 }

func totalJSON(b prices.Bill) jsonTotal { return jsonTotal{roundToCents(b.Total()), len(b.Unknown())} }

func knownPrice(l *prices.Line) *float64 {
	if l == nil || !l.Known() {
		return nil
	}
	return new(roundToCents(l.Monthly))
}
