package render

import (
	"slices"
)

// AddRisk adds lines to the Risk row. If there is none, it becomes the first row.
func (s *Summary) AddRisk(lines ...string) {
	if len(lines) == 0 {
		return
	}

	risk := Row{Label: "Risk", Lines: slices.Concat(s.rowLines("Risk"), lines)}
	others := slices.DeleteFunc(slices.Clone(s.Rows), func(row Row) bool { return row.Label == risk.Label })
	s.Rows = append([]Row{risk}, others...)
}

// SummarizeEdit returns the summary and the collapsible Markdown sections of a plan between two commits. They leave out how many nodes
// it replaces and for how long, because that depends on AWS.
func SummarizeEdit(p Plan) (summary Summary, details string) {
	summary.Headline = p.Headline()
	summary.Add("Risk", p.riskLines()...)
	summary.Add("Security", p.securityLines()...)

	return summary, foldSection("Security changes", fenceDiff(securityDiff(p.Security))) +
		foldSection("Settings", markdownSettings(p.changedSettings()))
}
