package render

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
)

// A Summary is the overview of a plan for a reviewer: a headline and a table of rows such as Risk, Availability and Cost. All
// of its text is plain and printable.
type Summary struct {
	// Headline is the result of [Plan.Headline].
	Headline string `json:"headline"`
	// Rows is empty for a plan without changes and warnings.
	Rows []Row `json:"rows,omitempty"`
}

// A Row is one topic of a summary, with one or more sentences about it.
type Row struct {
	Label string   `json:"label"`
	Lines []string `json:"lines"`
}

// maxRowLines limits the sentences in a row. The full plan has the rest.
const maxRowLines = 3

// restoreDowntime is an estimate: twice the 4.5 minutes of a small test cluster, whose instances launch faster than on AWS.
const restoreDowntime = "10 minutes, and longer for a large database"

// Summarize returns the summary of a plan. Rows without content are omitted.
func Summarize(p Plan) Summary {
	summary := Summary{Headline: p.Headline()}
	blockers := p.listBlockers()

	switch {
	case p.isRefused():
		summary.Add("Refused", slices.Insert(p.listRefusals(), 0, "No part of this plan is applied until you fix this:")...)
		summary.Add("Security", p.securityLines()...)
	case p.anyChange(diff.Change.RestoresEtcd):
		summary.Add("Risk", "⚠ destructive: "+p.Lines[0].reason())
		summary.Add("Replaces", "All control-plane nodes at once, on new etcd volumes; then all workers, drained as usual.")
		summary.Add("Availability", "The API is down for about "+restoreDowntime+
			". Pods keep running until their worker is replaced, unless the backup does not have them.")
		summary.Add("Rollback", "A revert does not undo it. The old etcd volumes are kept, each with a snapshot.")
		summary.Add("Blockers", blockers...)
		summary.Add("Security", slices.Insert(p.securityLines(), 0, "Secrets and RBAC also return to the state of the backup.")...)
	case len(p.Lines) > 0 || len(p.Security) > 0 || p.upgradesLater():
		summary.Add("Risk", p.riskLines()...)
		summary.Add("Replaces", p.replacesLine(), p.autoScalingLine(), p.relabelsLine(), p.karpenterLine(),
			p.etcdVersionLine(), p.laterStepsLine(), p.rotationStepsLine())
		summary.Add("Deletes", p.deletesLines()...)
		summary.Add("Keeps", p.keepsLines()...)
		summary.Add("Availability", append(p.listAPIAccessLosses(), p.rotationAccessLine(), p.availabilityLine())...)
		summary.Add("Rollback", p.rollbackLine())
		summary.Add("Blockers", blockers...)
		summary.Add("Security", append(p.securityLines(), p.accessLine())...)
		summary.Add("Cost", p.costLine())
		summary.Add("Traffic", p.trafficLine())
	case p.Held.IsSet():
		summary.Add("Blockers", blockers...)
	}

	if p.Held.IsSet() {
		summary.Add("Held", p.Held.String())
	}
	summary.Add("Drift", p.listDrift()...)
	summary.Add("Confirm", p.listOpenRequests()...)
	summary.Add("Warnings", p.listOtherWarnings()...)
	return summary
}

// listOtherWarnings returns the warnings that are not also blockers.
func (p Plan) listOtherWarnings() []string {
	blockers := p.listBlockers()
	return slices.DeleteFunc(p.allWarnings(), func(warning string) bool { return slices.Contains(blockers, warning) })
}

// IsBlocked reports whether the plan is refused, or would not finish if it started now.
func (s Summary) IsBlocked() bool {
	return slices.ContainsFunc(s.Rows, func(row Row) bool { return row.Label == "Blockers" || row.Label == "Refused" })
}

// hasLine reports whether a row shows the text.
func (s Summary) hasLine(text string) bool {
	return slices.ContainsFunc(s.Rows, func(row Row) bool { return slices.Contains(row.Lines, printable.Line(text)) })
}

// Add appends a row, without empty or duplicate lines. It truncates a long row, and adds nothing if no line remains.
func (s *Summary) Add(label string, lines ...string) {
	row := Row{Label: label}
	for _, line := range lines {
		line = printable.Line(line)
		if line != "" && !slices.Contains(row.Lines, line) {
			row.Lines = append(row.Lines, line)
		}
	}

	// A single extra line is kept, because the count would take a line too.
	if more := len(row.Lines) - maxRowLines; more > 1 {
		row.Lines = append(row.Lines[:maxRowLines], printable.AndMore(more)+" below")
	}
	if len(row.Lines) > 0 {
		s.Rows = append(slices.Clip(s.Rows), row)
	}
}

// LastingRows returns the rows without what goes out of date: blockers, warnings and refusals.
func (s Summary) LastingRows() []Row {
	var rows []Row
	for _, row := range s.Rows {
		row.Lines = slices.DeleteFunc(slices.Clone(row.Lines), func(line string) bool { return line == seeBlockers })
		if len(row.Lines) > 0 && !slices.Contains([]string{"Blockers", "Warnings", "Refused"}, row.Label) {
			rows = append(rows, row)
		}
	}
	return rows
}

// writeText writes the headline and the aligned rows for a terminal.
func (s Summary) writeText(b *strings.Builder, cluster string) {
	const labelWidth = 13
	lineBreak := "\n" + strings.Repeat(" ", len("  ")+labelWidth+len(" "))

	fmt.Fprintf(b, "%s: %s\n\n", cluster, s.Headline)
	for _, row := range s.Rows {
		fmt.Fprintf(b, "  %-*s %s\n", labelWidth, row.Label, strings.Join(row.Lines, lineBreak))
	}
	if len(s.Rows) > 0 {
		b.WriteString("\n")
	}
}

// Markdown formats the summary as a heading and a table. The first row is the table's header.
func (s Summary) Markdown(clusters string) string {
	b := &strings.Builder{}
	fmt.Fprintf(b, "### %s: %s\n", EscapeProse(clusters), EscapeProse(s.Headline))

	for i, row := range s.Rows {
		var lines []string
		for _, line := range row.Lines {
			lines = append(lines, EscapeProse(printable.Shorten(line, maxLineLength)))
		}
		if i == 0 {
			fmt.Fprintf(b, "\n| %s | %s |\n| :-- | :-- |\n", row.Label, strings.Join(lines, "<br>"))
		} else {
			fmt.Fprintf(b, "| **%s** | %s |\n", row.Label, strings.Join(lines, "<br>"))
		}
	}
	return b.String()
}

// maxLineLength limits a line in the Markdown summary. It is enough for the longest condition with its remedy.
const maxLineLength = 600

// countingRows have numbers that a reader could take for the sum of several clusters.
var countingRows = []string{"Replaces", "Deletes", "Cost"}

// Merge combines the summaries of clusters that have the same headline; summaries[i] belongs to clusters[i]. A line that does
// not apply to all clusters is prefixed with the names of those that it applies to.
func Merge(clusters []string, summaries []Summary) Summary {
	merged := Summary{Headline: summaries[0].Headline}
	for _, label := range mergeLabels(summaries) {
		var clustersByLine orderedGroups[string, string]
		for i, summary := range summaries {
			for _, line := range summary.rowLines(label) {
				clustersByLine.add(line, clusters[i])
			}
		}

		row := Row{Label: label}
		for line, names := range clustersByLine.all() {
			switch isShared := len(names) > 1 && slices.Contains(countingRows, label); {
			case isShared && len(names) == len(clusters):
				line = "In each cluster: " + line
			case isShared:
				line = "In each of " + strings.Join(names, ", ") + ": " + line
			case len(names) < len(clusters):
				line = strings.Join(names, ", ") + ": " + line
			}
			row.Lines = append(row.Lines, line)
		}
		merged.Rows = append(merged.Rows, row)
	}
	return merged
}

// mergeLabels returns the row labels of all summaries, preserving their relative order. Each summary may have only some of the
// rows.
func mergeLabels(summaries []Summary) []string {
	var labels []string
	for _, s := range summaries {
		at := 0
		for _, row := range s.Rows {
			if !slices.Contains(labels, row.Label) {
				labels = slices.Insert(labels, at, row.Label)
			}
			at = slices.Index(labels, row.Label) + 1
		}
	}
	return labels
}

func (s Summary) rowLines(label string) []string {
	if i := slices.IndexFunc(s.Rows, func(r Row) bool { return r.Label == label }); i >= 0 {
		return s.Rows[i].Lines
	}
	return nil
}

// AddRisk adds lines to the Risk row. If there is none, it becomes the first row.
func (s *Summary) AddRisk(lines ...string) {
	if len(lines) == 0 {
		return
	}

	risk := Row{Label: "Risk", Lines: slices.Concat(s.rowLines("Risk"), lines)}
	others := slices.DeleteFunc(slices.Clone(s.Rows), func(row Row) bool { return row.Label == risk.Label })
	s.Rows = append([]Row{risk}, others...)
}
