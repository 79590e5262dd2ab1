package admission

import (
	"cmp"
	"flag"
	"maps"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/test/framework/doctest"
)

var update = flag.Bool("update", false, "regenerate the table in docs/concepts/how-quorate-works.md")

// The page is the expectation, so that no cell changes without it.
func TestAdmitDoesWhatTheDocsSay(t *testing.T) {
	actions := slices.SortedFunc(maps.Keys(waitsFor), func(a, b Action) int {
		return cmp.Or(len(waitsFor[a])-len(waitsFor[b]), cmp.Compare(a, b))
	})

	var rows [][]string
	for _, action := range actions {
		cells := []string{string(action)}
		for blocker := range blockerCount {
			var blockers Blockers
			blockers[blocker] = condition.Of(condition.ServiceStopping)

			cell := ""
			if blockers.Admit(action).IsSet() {
				cell = "waits"
			}
			cells = append(cells, cell)
		}
		rows = append(rows, cells)
	}

	doctest.Table(t, "../../docs/concepts/how-quorate-works.md", "What waits for what", rows, *update)
}
