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

// most is how many lines of a sort are told of a plan: it is the whole of it that the plan command prints.
const most = 6

// brief is a plan in a few lines that fit the screen: what is made, by kind; each difference once, however many resources
// have it; and what a roll does to etcd, zone by zone.
func brief(p render.Plan) []string {
	made := map[topology.Kind]int{}
	differ := map[string]int{}
	var order []string
	for _, l := range p.Lines {
		c := l.Change
		if c.Effect == diff.Create {
			made[c.Ref.Kind]++
		}
		if _, rolls := c.DrainedGroup(); rolls || c.Effect == diff.Create {
			continue // the stages tell what is rolled
		}
		for _, f := range c.Fields {
			text := fmt.Sprintf("%s %s: %s → %s", c.Ref.Kind, f.Path, cmp.Or(f.Have, "none"), cmp.Or(f.Want, "none"))
			if differ[text]++; differ[text] == 1 {
				order = append(order, text)
			}
		}
	}
	lines := kinds(made)
	for _, text := range order[:min(most, len(order))] {
		if n := differ[text]; n > 1 {
			text = fmt.Sprintf("%d × %s", n, text)
		}
		lines = append(lines, text)
	}
	if more := len(order) - most; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	for i, stage := range p.Rollout.Stages {
		lines = append(lines, fmt.Sprintf("%d. roll %s%s", i+1, strings.Join(stage.Zones, ", "), margins(stage)))
	}
	return lines
}

// margins are the members of etcd before, while and after the stage, told once if all etcd clusters have the same.
func margins(s render.Stage) string {
	var texts []string
	for _, m := range s.Margins {
		texts = append(texts, fmt.Sprintf(": etcd has %d, then %d, then %d of %d members", m.Before, m.During, m.After, m.Voters))
	}
	return strings.Join(slices.Compact(texts), "")
}

// kinds are the most numerous first, in one line.
func kinds(made map[topology.Kind]int) []string {
	if len(made) == 0 {
		return nil
	}
	all := slices.SortedFunc(maps.Keys(made), func(a, b topology.Kind) int {
		return cmp.Or(cmp.Compare(made[b], made[a]), cmp.Compare(a, b))
	})
	var counts []string
	for _, k := range all {
		counts = append(counts, fmt.Sprintf("%d %s", made[k], k))
	}
	return []string{printable.JoinFirst(counts, 3, ", ")}
}
