package findings

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

// A Painter returns the text in the color of the severity; see [NoColor].
type Painter func(s Severity, text string) string

// NoColor is a [Painter] that adds no color.
func NoColor(_ Severity, text string) string { return text }

// ScreenLines is the most that [WriteBrief] writes: the height of a default terminal.
const ScreenLines = 25

var detailsLine = regexp.MustCompile(`(?m)^ +details: .*\n`)

// WriteBrief is [WriteText] for the root causes, and as many of the other problems as fit on one screen.
func WriteBrief(w io.Writer, r Report, paint Painter) error {
	b := &strings.Builder{}
	folded, omitted := r.Status.Fold()
	_ = statustext.WriteDetails(b, folded, r.At) // it writes to memory

	const frameLines = 5  // two empty lines, the header, the summary and the hint
	const linesPerRow = 2 // a finding and its action

	// The details are the first to go if the status alone would fill the screen.
	if strings.Count(b.String(), "\n") > ScreenLines-frameLines {
		short := detailsLine.ReplaceAllString(b.String(), "")
		b.Reset()
		b.WriteString(short)
	}
	freeLines := max(0, ScreenLines-frameLines-strings.Count(b.String(), "\n"))

	// A check can find what the status has just said, such as a halt.
	problems := r.listMainProblems()
	rows := slices.DeleteFunc(slices.Clone(problems), func(f Finding) bool { return isSaidIn(folded, f) })
	listed := len(problems) - len(rows)

	rows = rows[:min(len(rows), freeLines/linesPerRow)]
	if len(rows) > 0 {
		b.WriteString("\n")
		r.writeRows(b, rows, paint)
	}

	fmt.Fprintf(b, "\n%s\n", r.SummaryLine(paint))

	listed += len(rows)
	unlisted := len(r.Findings) - r.Count(OK) - listed
	switch {
	case unlisted > 0:
		fmt.Fprintf(b, "%d of these are listed above; --output wide lists the other %d\n", listed, unlisted)
	case omitted+r.Count(OK) > 0:
		fmt.Fprintf(b, "--output wide shows %s\n", printable.Count(omitted+r.Count(OK), "more result"))
	}

	_, err := io.WriteString(w, b.String())
	return err
}

// isSaidIn reports whether a condition of the status has the finding's code.
func isSaidIn(s status.Status, f Finding) bool {
	return slices.ContainsFunc(s.Conditions, func(c condition.Condition) bool { return c.Code == f.Code })
}

// outageChecks can find the cause of an outage, or what keeps a restore from ending it. The others find its consequences.
var outageChecks = []string{"launches", "dns", "backups", "certificates"}

func (r Report) isConsequenceOfOutage(finding Finding) bool {
	mayBeCause := finding.Severity == Failure && slices.Contains(outageChecks, finding.Check)
	return r.Status.IsOutage() && !mayBeCause
}

// listMainProblems returns the worst problem of each check, failures first, and then the other problems.
func (r Report) listMainProblems() []Finding {
	var worst, others []Finding
	seen := map[string]bool{}
	for _, severity := range []Severity{Failure, Unknown, Warning} {
		for _, finding := range r.Findings {
			if finding.Severity != severity || r.isConsequenceOfOutage(finding) {
				continue
			}

			if seen[finding.Check] {
				others = append(others, finding)
			} else {
				worst = append(worst, finding)
			}
			seen[finding.Check] = true
		}
	}
	return append(worst, others...)
}

// WriteText writes a report of quorate check for a terminal: the status, a table of findings with the action below each one, and a
// summary line.
func WriteText(w io.Writer, r Report, paint Painter) error {
	b := &strings.Builder{}
	_ = statustext.WriteDetails(b, *r.Status, r.At) // it writes to memory

	if len(r.Findings) > 0 {
		b.WriteString("\n")
		r.writeRows(b, r.Findings, paint)
		writeZoneLoss(b, r.ZoneLoss)
	}
	fmt.Fprintf(b, "\n%s\n", r.SummaryLine(paint))

	_, err := io.WriteString(w, b.String())
	return err
}

// writeRows writes a table of findings. It aligns the columns itself, because a tabwriter would count color codes as text.
func (r Report) writeRows(b *strings.Builder, rows []Finding, paint Painter) {
	shorten := func(text string) string { return condition.ShortenNames(printable.Line(text), r.Cluster) }

	const stateWidth = len(Warning)
	checkWidth := len("CHECK")
	subjectWidth := len("SUBJECT")
	for _, row := range rows {
		checkWidth = max(checkWidth, len(row.Check))
		subjectWidth = max(subjectWidth, utf8.RuneCountInString(shorten(row.Subject)))
	}

	writeLine := func(state, check, subject, text string) {
		fmt.Fprintf(b, "%-*s  %-*s  %-*s  %s\n", stateWidth, state, checkWidth, check, subjectWidth, subject, text)
	}

	writeLine("STATE", "CHECK", "SUBJECT", "FINDING")
	for _, row := range rows {
		state := paint(row.Severity, fmt.Sprintf("%-*s", stateWidth, row.Severity))
		subject := cmp.Or(shorten(row.Subject), "-")
		writeLine(state, row.Check, subject, shorten(row.Message))
		if row.Action != "" {
			writeLine("", "", "", "→ "+printable.Line(row.Action))
		}
	}
}

func writeZoneLoss(b *strings.Builder, impacts []zoneloss.Impact) {
	if len(impacts) == 0 {
		return
	}

	table := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\nIF A ZONE IS LOST\t%s\n", strings.ToUpper(strings.Join(zoneloss.Columns(), "\t")))
	for _, impact := range impacts {
		fmt.Fprintf(table, "%s\t%s\n", impact.Zone, strings.Join(impact.Cells(), "\t"))
	}
	_ = table.Flush() // it writes to memory
}

// SummaryLine returns the verdict of the cluster's health, followed by what the checks have found.
func (r Report) SummaryLine(paint Painter) string {
	color := Failure
	if r.Healthy {
		color = OK
	}

	verdict := r.Status.Health.Verdict()
	if verdict.IsGood() && !r.Healthy {
		verdict = "at risk" // it works now, but a check has failed
	}
	text := printable.Line(r.Cluster) + " is " + paint(color, string(verdict))

	// The last line is often the only one that is read, and a cluster can work although no commit reaches it.
	if verdict.IsGood() && (r.Status.NeedsPerson() || r.Status.Sync == status.Failed) {
		text += ", but its sync is " + paint(Warning, string(r.Status.Sync))
	}

	if counts := r.countProblems(); len(counts) > 0 {
		text += "; the checks found " + strings.Join(counts, ", ")
	}
	if len(r.SkippedChecks) > 0 {
		skipped := slices.Sorted(slices.Values(r.SkippedChecks))
		text += " (without " + strings.Join(skipped, ", ") + ")"
	}
	return text
}

// countProblems returns a text such as "2 warnings" for each severity that the report has, the worst first.
func (r Report) countProblems() (counts []string) {
	if n := r.Count(Failure); n > 0 {
		counts = append(counts, printable.Count(n, "failure"))
	}
	if n := r.Count(Unknown); n > 0 {
		counts = append(counts, printable.Count(n, "unknown result"))
	}
	if n := r.Count(Warning); n > 0 {
		counts = append(counts, printable.Count(n, "warning"))
	}
	return counts
}
