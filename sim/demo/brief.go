package demo

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff/render"
)

// summarizePlan returns the rows of a pull request's summary that say what happens to the nodes, and the effect of each stage of the
// rollout on etcd.
func summarizePlan(p render.Plan) (lines []string) {
	for _, row := range render.Summarize(p).Rows {
		if row.Label == "Replaces" || row.Label == "Availability" {
			lines = append(lines, row.Label+": "+strings.Join(row.Lines, " "))
		}
	}
	for i, stage := range p.Rollout.Stages {
		lines = append(lines, fmt.Sprintf("%d. roll %s%s", i+1, strings.Join(stage.Zones, ", "), formatMargins(stage)))
	}
	return lines
}

// formatMargins formats the number of etcd members before, during and after the stage. If all etcd clusters have the same
// numbers, they appear once.
func formatMargins(s render.Stage) string {
	var texts []string
	for _, m := range s.Margins {
		texts = append(texts, fmt.Sprintf(": etcd has %d, then %d, then %d of %d members", m.Before, m.During, m.After, m.Voters))
	}
	return strings.Join(slices.Compact(texts), "")
}
