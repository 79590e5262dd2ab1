//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

func TestTheRemedyOfAPauseEndsThatPause(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		wantRemedy := func(want string) {
			t.Helper()
			n.reconcile()
			if got := n.last.Status.SyncReason().Remedy(); got != want {
				t.Errorf("remedy = %q, want %q", got, want)
			}
		}

		n.annotate("paused", "incident")
		wantRemedy("remove quorate.dev/paused from the Cluster in Git")

		cluster := clusterOf(t, small)
		store, err := n.process.planner(t, cluster).Store(t.Context(), cluster)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := store.SetPause(t.Context(), state.Request{Reason: "sale", By: "ada", Source: "ui"}); err != nil {
			t.Fatal(err)
		}
		resume := "run quorate resume ha.example.com --state-store " + strings.TrimSuffix(cluster.ConfigBase, "/ha.example.com")
		wantRemedy(resume + ", and remove quorate.dev/paused from the Cluster in Git")

		n.commitManifest(small, "Remove the annotation")
		wantRemedy(resume)
	})
}

func TestASurgeIsNotCountedAsWanted(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.reconcile()
		countWorkers := func() status.GroupProgress {
			groups := n.last.Status.Groups
			return groups[slices.IndexFunc(groups, func(g status.GroupProgress) bool { return strings.HasPrefix(workers, g.Name+".") })]
		}
		wanted := countWorkers().Wanted

		n.commitManifest(allGroupsLarge, "Use larger nodes")
		hasSurged := false
		n.until("the rollout is done", 2*time.Hour, func() bool {
			got := countWorkers()
			if got.Wanted != wanted {
				t.Fatalf("%d workers are wanted beside a surge of %d, want %d", got.Wanted, got.Surge, wanted)
			}
			hasSurged = hasSurged || got.Surge > 0
			return hasSurged && n.isConverged()
		})

		if got := countWorkers(); got.Surge != 0 || got.IsBehind() {
			t.Errorf("after the rollout, the surge is %d and %s are up to date", got.Surge, status.FormatCount(got.UpToDate))
		}
	})
}

func TestTheStatusOfADeletedClusterSaysWhatIsLeftToDo(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(deletionManifest, "Delete the cluster")
		n.until("the cluster is deleted", time.Hour, func() bool { return n.last.Status.Reconcile.Deleted })

		var out strings.Builder
		if err := statustext.WriteTable(&out, []status.Status{n.last.Status}, time.Now(), statustext.NoColor); err != nil {
			t.Fatal(err)
		}
		if err := statustext.WriteCluster(&out, n.last.Status, time.Now(), statustext.NoColor); err != nil {
			t.Fatal(err)
		}

		for _, want := range []string{"has been deleted: 6 snapshots", "next: remove its folder from Git; its keys and etcd backups stay in s3://"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("want %q in\n%s", want, out.String())
			}
		}
	})
}
