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

// costLine is the one sentence of what the plan does to the bill; empty if it was not priced.
func (p Plan) costLine() string {
	c := p.Cost
	if c.IsZero() {
		return ""
	}
	if (len(c.Now) == 0 || nothingKnown(c.Now)) && nothingKnown(c.After) {
		return "Cost a month: unknown; " + c.Priced
	}
	text := "Cost a month: " + step(c)
	if least, most := money(c.Currency, c.Least.Total()), money(c.Currency, c.Most.Total()); least != most {
		text += fmt.Sprintf(", from %s to %s as groups scale", least, most)
	}
	if n := max(len(c.Now.Unknown()), len(c.After.Unknown()), len(c.Most.Unknown())); n > 0 {
		text += ", without " + printable.Count(n, "item") + " of unknown price"
	}
	return text + "; " + c.Priced
}

func nothingKnown(b prices.Bill) bool { return len(b) == len(b.Unknown()) && len(b) > 0 }

// CostChange is what the plan adds to the bill of a month, as "+$12.30"; empty if it was not priced.
func (p Plan) CostChange() string {
	c := p.Cost
	switch change := c.After.Total() - c.Now.Total(); {
	case c.IsZero():
		return ""
	case nothingKnown(c.After) || nothingKnown(c.Now):
		return "unknown"
	case cents(change) == 0 && !unpricedChange(c):
		return "unchanged"
	}
	return difference(c)
}

// KnownCostChange is what the plan adds to the bill of a month, as "+$12.30". It is empty if that is nothing or unknown, and for
// a saving that only appears because something new has no price.
func (p Plan) KnownCostChange() string {
	c := p.Cost
	change := cents(c.After.Total() - c.Now.Total())
	addsUnpriced := slices.ContainsFunc(c.Rows(), func(r prices.Row) bool { return !r.Known() && r.Now == nil })
	if change == 0 || nothingKnown(c.After) || nothingKnown(c.Now) || change < 0 && addsUnpriced {
		return ""
	}
	return signedMoney(c)
}

// unpricedChange reports that the plan adds, changes or removes something whose price is unknown.
func unpricedChange(c prices.Comparison) bool {
	return slices.ContainsFunc(c.Rows(), func(r prices.Row) bool { return !r.Known() && (r.Now == nil || r.After == nil) })
}

// step is the way from one total to the other.
func step(c prices.Comparison) string {
	now := money(c.Currency, c.Now.Total())
	after := money(c.Currency, c.After.Total())
	if now == after && !unpricedChange(c) {
		return now + ", unchanged"
	}
	return fmt.Sprintf("%s → %s (%s)", now, after, difference(c))
}

func difference(c prices.Comparison) string {
	if unpricedChange(c) {
		return signedMoney(c) + " of what is known"
	}
	return signedMoney(c)
}

func signedMoney(c prices.Comparison) string {
	change := money(c.Currency, c.After.Total()-c.Now.Total())
	if c.After.Total() >= c.Now.Total() {
		return "+" + change
	}
	return change
}

// signsOf are the symbols of the currencies that AWS bills in.
var signsOf = map[string]string{"USD": "$", "CNY": "CN¥"}

// money is an amount to the cent.
func money(currency string, value float64) string {
	sign := ""
	if value < 0 {
		sign = "-"
		value = -value
	}
	return fmt.Sprintf("%s%s%.2f", sign, signsOf[currency], value)
}

// side is one line of a bill as text, such as "$210.24".
func side(c prices.Comparison, l *prices.Line) string {
	switch {
	case l == nil:
		return "–"
	case !l.Known():
		return "unknown"
	}
	return money(c.Currency, l.Monthly)
}

func owner(ref topology.Ref) string {
	if ref.IsZero() {
		return "the cluster"
	}
	return ref.String()
}

// textCost writes the bill's lines beneath its sentence.
func textCost(b *strings.Builder, c prices.Comparison) {
	for _, r := range c.Rows() {
		note := ""
		if r.Note != "" {
			note = " (" + r.Note + ")"
		}
		fmt.Fprintf(b, "  %12s → %-12s %s: %s%s\n", side(c, r.Now), side(c, r.After), owner(r.Ref), r.What, note)
	}
}

// markdownCost lists the known prices that change.
func markdownCost(p Plan) string {
	b := &strings.Builder{}
	for _, r := range p.Cost.Rows() {
		if now, after := side(p.Cost, r.Now), side(p.Cost, r.After); r.Known() && now != after {
			fmt.Fprintf(b, "| %s | %s | `%s` | %s |\n", Prose(now), Prose(after), Code(owner(r.Ref)), Prose(r.What))
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return "\n| now | after | resource | cost a month of |\n| ---: | ---: | --- | --- |\n" + b.String() + "\n" + Prose(p.costLine()) + "\n"
}

type jsonCost struct {
	Region   string `json:"region"`
	Currency string `json:"currency"`
	Prices   string `json:"prices"`
	// Totals are of what is known, in a month.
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

// jsonPrice has null for a price that is unknown, or for a side that does not have it.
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
		Region: c.Region, Currency: c.Currency, Prices: c.Priced, Lines: []jsonPrice{},
		Now: totalJSON(c.Now), After: totalJSON(c.After), Least: totalJSON(c.Least), Most: totalJSON(c.Most),
	}
	for _, r := range c.Rows() {
		out.Lines = append(out.Lines, jsonPrice{r.Ref, r.What, known(r.Now), known(r.After), r.Note})
	}
	return out
}

// cents rounds an amount as it is shown.
func cents(value float64) float64 { return math.Round(value*100) / 100 }

func totalJSON(b prices.Bill) jsonTotal { return jsonTotal{cents(b.Total()), len(b.Unknown())} }

func known(l *prices.Line) *float64 {
	if l == nil || !l.Known() {
		return nil
	}
	return new(cents(l.Monthly))
}
