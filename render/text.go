package render

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
)

// signs are what plans of this field are read by: plus, tilde, minus.
var signs = map[diff.Effect]string{
	diff.Create: "+", diff.InPlace: "~", diff.Roll: "↻", diff.Replace: "±", diff.Delete: "-", diff.Retire: "⊖", diff.Forbid: "✗",
}

// A Painter colours a piece of text by the effect it belongs to; see [Plain].
type Painter func(effect diff.Effect, text string) string

// Plain paints nothing.
func Plain(_ diff.Effect, text string) string { return text }

// Text writes the plan for a terminal: its [Summary], and one line for each change in the order they
// happen, the fields that differ beneath, and the reason where it says more than
// that a parent comes first.
func Text(w io.Writer, p Plan, paint Painter) error {
	b := &strings.Builder{}
	if len(p.Lines)+len(p.Security) > p.counts()[diff.Forbid] {
		summary := Summarize(p)
		summary.Rows = slices.DeleteFunc(summary.Rows, func(r Row) bool { return slices.Contains([]string{"Warnings", "Refused", "Drift", "Confirm"}, r.Label) }) // they follow in full
		summary.writeText(b, p.Cluster)
	}
	fmt.Fprintf(b, "Plan for %s in %s: %s\n", p.Cluster, p.Region, p.Summary())
	for _, warning := range p.allWarnings() {
		fmt.Fprintf(b, "  warning: %s\n", printable.Line(warning))
	}
	for _, l := range p.Lines {
		textLine(b, l, paint)
		if cause := p.FirstPlan.cause(l.Change.Ref); cause != "" {
			fmt.Fprintf(b, "      %s\n", cause)
		}
	}
	if len(p.Security) > 0 {
		b.WriteString("  Security changes:\n")
	}
	for line := range strings.Lines(securityDiff(p.Security)) {
		b.WriteString("      " + line)
	}
	textRollout(b, p.Rollout)
	textDrift(b, p)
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
		fmt.Fprintf(b, "  %s\n", paint(diff.Delete, "- terminate instance "+instance(m)))
	}
	for _, l := range p.aged() {
		fmt.Fprintf(b, "  ? %s\n", printable.Line(l.String()))
	}
	if line := p.costLine(); line != "" {
		b.WriteString(line + "\n")
	}
	if p.Bill {
		textCost(b, p.Cost)
	}
	for _, sentence := range p.firstPlanText() {
		fmt.Fprintln(b, sentence)
	}
	textRequests(b, p.Confirmations)
	_, err := io.WriteString(w, b.String())
	return err
}

func textLine(b *strings.Builder, l Line, paint Painter) {
	e := l.Change.Effect
	fmt.Fprintf(b, "  %s\n", paint(e, fmt.Sprintf("%s %-8s %s", signs[e], e, l.Change.Ref)))
	for _, f := range l.Change.Fields {
		if f.Have == "" && f.Want == "" { // "and 3 more"
			fmt.Fprintf(b, "      %s\n", f.Path)
			continue
		}
		have, want := shown(f.Have, f.Want)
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

// longest is where a value is cut in text output; JSON has it whole.
const longest = 96

// shown are a field's two values. Long ones are cut so that it is seen where they begin to differ.
func shown(have, want string) (string, string) {
	a := []rune(printable.Line(have))
	b := []rune(printable.Line(want))
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}
	const before = longest / 4
	if max(len(a), len(b)) <= longest || same < longest/2 {
		same = before
	}
	return cut(a, same-before), cut(b, same-before)
}

func cut(value []rune, from int) string {
	if len(value) == 0 {
		return "(none)"
	}
	before := ""
	after := ""
	if from > 0 {
		before = "…"
		value = value[from:]
	}
	if len(value) > longest {
		value = value[:longest-1]
		after = "…"
	}
	return before + string(value) + after
}
