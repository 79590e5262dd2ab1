package scenario

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/state"
)

func TestNoGroupIsCreatedOnceAPauseIsStored(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.reconcile()
		cluster := clusterOf(t, small)
		store, err := n.process.planner(t, cluster).Store(t.Context(), cluster)
		if err != nil {
			t.Fatal(err)
		}

		// The pause arrives while the reconcile creates the group's launch template.
		isPaused := false
		n.sim.region.SetIntercept(func(call awssim.Call) (proceed awssim.Outcome) {
			switch call.Operation {
			case "CreateLaunchTemplate":
				_, err := store.SetPause(t.Context(), state.Request{Reason: "incident", By: "ada", Source: "cli"})
				isPaused = err == nil
			case "CreateAutoScalingGroup":
				t.Error("the group is created during the pause")
			}
			return proceed
		})

		workers := small[strings.LastIndex(small, "---\n"):]
		n.commitManifest(small+strings.Replace(workers, "name: nodes\n", "name: batch\n", 1), "Add a group")
		n.reconcile()
		if !isPaused {
			t.Fatalf("no pause was stored: %s", n.last.Status.SyncReason())
		}
	})
}
