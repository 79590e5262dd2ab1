package admission

import (
	"os"
	"strings"
	"testing"

	"github.com/quorate/quorate/condition"
)

// The page is the expectation, so that no cell changes without it.
func TestAdmitDoesWhatTheDocsSay(t *testing.T) {
	const path = "../../docs/adr/group-status.md"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	for action := range waitsFor {
		cells := []string{string(action)}
		for obstacle := range obstacleCount {
			var obstacles Obstacles
			obstacles[obstacle] = condition.Of(condition.ServiceStopping)

			cell := ""
			if obstacles.Admit(action).IsSet() {
				cell = "waits"
			}
			cells = append(cells, cell)
		}

		if row := "| " + strings.Join(cells, " | ") + " |\n"; !strings.Contains(string(page), row) {
			t.Errorf("%s lacks the row %s", path, row)
		}
	}
}
