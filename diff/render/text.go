package render

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
)

// effectSymbols mark the changes in text output, with the +, ~ and - that Terraform plans use.
var effectSymbols = map[diff.Effect]string{
	diff.Create:  "+",
	diff.InPlace: "~",
	diff.Roll:    "↻",
	diff.Replace: "±",
	diff.Delete:  "-",
	diff.Retire:  "⊖",
	diff.Forbid:  "✗",
}

// A Painter colours text according to what a change does, such as create or delete. [Plain] is the one for output without colour.
type Painter func(effect diff.Effect, text string) string

// Plain is a [Painter] that adds no colour.
func Plain(_ diff.Effect, text string) string { return text }

// Text writes the plan for a terminal. It writes an overview table, and then one line for each change in apply order. Below each
// change are the fields that differ and, if it replaces or deletes something or is refused, the reason.
func Text(w io.Writer, p Plan, paint Painter) error {
	b := &strings.Builder{}
	if len(p.Lines)+len(p.Security) > p.countByEffect()[diff.Forbid] {
		summary := Summarize(p)
		printedInFull := []string{"Warnings", "Refused", "Drift", "Confirm"}
		summary.Rows = slices.DeleteFunc(summary.Rows, func(r Row) bool { return slices.Contains(printedInFull, r.Label) })
		summary.writeText(b, p.Cluster)
	}
	fmt.Fprintf(b, "Plan for %s in %s: %s\n", p.Cluster, p.Region, p.Summary())
	for _, warning := range p.allWarnings() {
		fmt.Fprintf(b, "  warning: %s\n", printable.Line(warning))
	}
	for _, l := range p.Lines {
		writeChange(b, l, paint)
		if cause := p.FirstPlan.describeCause(l.Change.Ref); cause != "" {
			fmt.Fprintf(b, "      %s\n", cause)
		}
	}
	if len(p.Security) > 0 {
		b.WriteString("  Security changes:\n")
	}
	for line := range strings.Lines(securityDiff(p.Security)) {
		b.WriteString("      " + line)
	}
	writeRollout(b, p.Rollout)
	writeDrift(b, p)
	for _, k := range p.Kept {
		fmt.Fprintf(b, "  = %s stays: %s\n", k.Ref, printable.Line(k.Reason))
	}
	if len(p.Unmanaged) > 0 {
		b.WriteString("  Unmanaged (not in the manifests, and kept):\n")
	}
	for _, u := range p.Unmanaged {
		fmt.Fprintf(b, "      %s\n", printable.Line(u.String()))
	}
	for _, n := range p.Notes {
		fmt.Fprintf(b, "  i %s: %s\n", n.Ref, printable.Line(n.Text))
	}
	for _, m := range p.Instances {
		fmt.Fprintf(b, "  %s\n", paint(diff.Delete, "- terminate instance "+formatInstance(m)))
	}
	for _, l := range p.leftoversWithAge() {
		fmt.Fprintf(b, "  ? %s\n", printable.Line(l.String()))
	}
	for _, sentence := range p.firstPlanText() {
		fmt.Fprintln(b, sentence)
	}
	writeConfirmations(b, p.Confirmations)
	_, err := io.WriteString(w, b.String())
	return err
}

func writeChange(b *strings.Builder, l Line, paint Painter) {
	e := l.Change.Effect
	fmt.Fprintf(b, "  %s\n", paint(e, fmt.Sprintf("%s %-8s %s", effectSymbols[e], e, l.Change.Ref)))
	for _, f := range l.Change.Fields {
		if f.Have == "" && f.Want == "" { // "and 3 more"
			fmt.Fprintf(b, "      %s\n", f.Path)
			continue
		}
		have, want := truncateValues(f.Have, f.Want)
		fmt.Fprintf(b, "      %s: %s → %s\n", printable.Line(f.Path), have, want)
		if f.CutsAccess() {
			fmt.Fprintf(b, "      %s\n", paint(diff.Delete, "destructive: "+printable.Line(f.Reason.String())))
		}
	}
	if e >= diff.Roll && l.reason() != "" {
		fmt.Fprintf(b, "      %s\n", l.reason())
	}
	if l.Irreversible {
		fmt.Fprintf(b, "      %s\n", paint(diff.Delete, "cannot be undone: "+irreversibleNote))
	}
}

// maxTextValueLength is the length in characters at which a displayed value is truncated. The JSON output has the full value.
const maxTextValueLength = 96

// truncateValues formats the old and new value of a field for display. Long values are truncated so that the point where they
// start to differ stays visible.
func truncateValues(have, want string) (string, string) {
	a := []rune(printable.Line(have))
	b := []rune(printable.Line(want))
	common := 0 // length of the common prefix
	for common < min(len(a), len(b)) && a[common] == b[common] {
		common++
	}
	const leadingContext = maxTextValueLength / 4
	start := common - leadingContext
	if max(len(a), len(b)) <= maxTextValueLength || common < maxTextValueLength/2 {
		start = 0
	}
	return truncateFrom(a, start), truncateFrom(b, start)
}

// truncateFrom returns up to maxTextValueLength characters of value, starting at index from, with an ellipsis wherever text was
// cut. It returns "(none)" for an empty value.
func truncateFrom(value []rune, from int) string {
	if len(value) == 0 {
		return "(none)"
	}
	before := ""
	after := ""
	if from > 0 {
		before = "…"
		value = value[from:]
	}
	if len(value) > maxTextValueLength {
		value = value[:maxTextValueLength-1]
		after = "…"
	}
	return before + string(value) + after
}
