package demo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// maxFieldChanges is the number of field changes that a plan summary lists. quorate plan prints all of them.
const maxFieldChanges = 6

// summarizePlan returns a few lines that fit the screen. They list the resources to create by kind, each distinct field change
// once, and the effect of each rollout stage on etcd.
func summarizePlan(p render.Plan) []string {
	created := map[topology.Kind]int{}
	changeCounts := map[string]int{}
	var order []string
	for _, l := range p.Lines {
		c := l.Change
		if c.Effect == diff.Create {
			created[c.Ref.Kind]++
		}
		if _, rolls := c.DrainedGroup(); rolls || c.Effect == diff.Create {
			continue // the rollout stages below cover rolled groups
		}
		for _, f := range c.Fields {
			text := fmt.Sprintf("%s %s: %s → %s", c.Ref.Kind, f.Path, cmp.Or(f.Have, "none"), cmp.Or(f.Want, "none"))
			if changeCounts[text]++; changeCounts[text] == 1 {
				order = append(order, text)
			}
		}
	}
	lines := formatKindCounts(created)
	for _, text := range order[:min(maxFieldChanges, len(order))] {
		if n := changeCounts[text]; n > 1 {
			text = fmt.Sprintf("%d × %s", n, text)
		}
		lines = append(lines, text)
	}
	if more := len(order) - maxFieldChanges; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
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

// formatKindCounts returns one line that counts the resources by kind, most frequent first. It returns nil if there are none.
func formatKindCounts(created map[topology.Kind]int) []string {
	if len(created) == 0 {
		return nil
	}
	all := slices.SortedFunc(maps.Keys(created), func(a, b topology.Kind) int {
		return cmp.Or(cmp.Compare(created[b], created[a]), cmp.Compare(a, b))
	})
	var counts []string
	for _, k := range all {
		counts = append(counts, fmt.Sprintf("%d %s", created[k], k))
	}
	return []string{printable.JoinFirst(counts, 3, ", ")}
}
