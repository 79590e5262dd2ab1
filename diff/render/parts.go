package render

import (
	"slices"

	"github.com/quorate/quorate/diff"
)

// HeadlineOf describes some of a plan's changes in one line.
func HeadlineOf(changes []diff.Change) string {
	var p Plan
	for _, c := range changes {
		p.Lines = append(p.Lines, Line{Change: c})
	}
	return p.Headline()
}

// OnlyChanges returns the plan without its warnings, notes and requests, for display beside another part that has them.
func (p Plan) OnlyChanges() Plan {
	return Plan{
		Cluster:      p.Cluster,
		Region:       p.Region,
		Lines:        p.Lines,
		Risk:         p.Risk,
		IndirectRisk: p.IndirectRisk,
		MayUpgrade:   p.MayUpgrade,
		OnlyDrift:    p.OnlyDrift,
		Blockers:     p.Blockers,
		Security:     p.Security,
		Rollout:      p.Rollout,
	}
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
