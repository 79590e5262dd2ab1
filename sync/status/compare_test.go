package status

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/actual/health"
)

func TestTheMostUrgentClusterComesFirst(t *testing.T) {
	all := []Status{
		{Name: "synced", Sync: Synced, Health: health.Report{State: health.Healthy}},
		{Name: "blocked", Sync: Blocked, Health: health.Report{State: health.Healthy}},
		{Name: "down", Sync: Synced, Health: health.Report{State: health.Down}},
	}
	slices.SortFunc(all, Compare)
	for i, want := range []string{"down", "blocked", "synced"} {
		if all[i].Name != want {
			t.Errorf("cluster %d = %s, want %s", i, all[i].Name, want)
		}
	}
}
