package checkup

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/sync/view/statustext"
)

// A Painter colours a word of the severity; see [Plain].
type Painter func(s Severity, text string) string

// Plain paints nothing.
func Plain(_ Severity, text string) string { return text }

// Text writes the status, then the findings as a table, with what to do below each finding, and the sum in the last line.
func Text(w io.Writer, r Report, paint Painter) error {
	b := &strings.Builder{}
	if r.Status != nil {
		_ = statustext.Details(b, *r.Status, r.At) // it writes to memory
		b.WriteString("\n")
	}
	check := len("CHECK")
	subject := len("SUBJECT")
	for _, f := range r.Findings {
		check, subject = max(check, len(f.Check)), max(subject, utf8.RuneCountInString(printable.Line(f.Subject)))
	}
	fmt.Fprintf(b, "%-7s  %-*s  %-*s  %s\n", "STATE", check, "CHECK", subject, "SUBJECT", "FINDING")
	for _, f := range r.Findings {
		state := paint(f.Severity, fmt.Sprintf("%-7s", f.Severity))
		fmt.Fprintf(b, "%s  %-*s  %-*s  %s\n", state, check, f.Check, subject, cmp.Or(printable.Line(f.Subject), "-"), printable.Line(f.Message))
		if f.Action != "" {
			fmt.Fprintf(b, "%*s→ %s\n", 7+2+check+2+subject+2, "", printable.Line(f.Action))
		}
	}
	writeZoneLoss(b, r.ZoneLoss)
	fmt.Fprintf(b, "\n%s\n", r.Sum(paint))
	_, err := io.WriteString(w, b.String())
	return err
}

func writeZoneLoss(b *strings.Builder, impacts []zoneloss.Impact) {
	if len(impacts) == 0 {
		return
	}
	table := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\nIF A ZONE IS LOST\t%s\n", strings.ToUpper(strings.Join(zoneloss.Columns(), "\t")))
	for _, i := range impacts {
		fmt.Fprintf(table, "%s\t%s\n", i.Zone, strings.Join(i.Cells(), "\t"))
	}
	_ = table.Flush() // it writes to memory
}

// Sum is the report in one line.
func (r Report) Sum(paint Painter) string {
	var counts []string
	for _, s := range []Severity{Failure, Unknown, Warning} {
		if n := r.Count(s); n > 0 {
			words := map[Severity]string{Failure: printable.Count(n, "failure"), Unknown: fmt.Sprintf("%d unknown", n), Warning: printable.Count(n, "warning")}
			counts = append(counts, words[s])
		}
	}
	verdict := "healthy"
	severity := OK
	if r.Stopped {
		verdict = "stopped"
	}
	if !r.Healthy {
		verdict = r.describeFailure()
		severity = Failure
	}
	text := fmt.Sprintf("%s is %s", r.Cluster, paint(severity, verdict))
	if len(counts) > 0 {
		text += ": " + strings.Join(counts, ", ")
	}
	if len(r.Without) > 0 {
		text += " (without " + strings.Join(slices.Sorted(slices.Values(r.Without)), ", ") + ")"
	}
	return text
}

// describeFailure names the health, unless only other checks have failed.
func (r Report) describeFailure() string {
	switch {
	case r.Status == nil, r.Status.Health.State == health.Healthy:
		return "not ready"
	case r.Status.Health.State == health.Unknown:
		return "not known to be healthy"
	}
	return strings.ToLower(string(r.Status.Health.State))
}
