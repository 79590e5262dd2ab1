//go:build integration

package fleet

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// expectNotifications checks all notifications of the next three minutes, each as "CLUSTER KIND CODE".
func (sh *statusHarness) expectNotifications(want ...string) {
	sh.t.Helper()
	sh.runFor(3 * time.Minute)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	var got []string
	for _, n := range sh.notifications {
		got = append(got, n.Cluster+" "+string(n.Kind)+" "+string(n.Code))
	}
	sh.notifications = nil
	slices.Sort(got)
	if d := cmp.Diff(want, got); d != "" {
		sh.t.Errorf("notifications (-want +got):\n%s", d)
	}
}

func TestMistakesInTheRepositoryAreNotified(t *testing.T) {
	Simulate(t, 1, func(t *testing.T, f *Fleet) {
		sh := startStatusHarness(t, f)
		repo := f.git

		invalid := strings.NewReplacer(sh.name, "new.example.com", "minSize: 1", "minSize: many").Replace(repo.manifests[sh.name])
		repo.commit(map[string]string{"new.example.com": invalid})
		sh.expectNotifications("repository blocked ManifestInvalid")
		delete(repo.blobs, "new.example.com.yaml")
		repo.commit(nil)
		sh.expectNotifications("repository recovered ManifestInvalid")

		repo.folder = "kops"
		repo.commit(nil)
		sh.expectNotifications("repository blocked CommitUnreadable")
		sh.awaitState("the folder is renamed", 0, health.Healthy, status.Blocked)
		repo.folder = "clusters"
		repo.commit(nil)
		sh.expectNotifications("repository recovered CommitUnreadable")
		sh.awaitState("the folder is back", 0, health.Healthy, status.Synced)
	})
}

func TestARemovedClusterIsMonitoredUntilItIsHandedBack(t *testing.T) {
	for name, handBack := range map[string]func(*statusHarness){
		"its record is deleted": func(sh *statusHarness) { sh.api.sendObject("DELETE", ".quorate/"+sh.name, "settings.json", "") },
		"another service takes it over": func(sh *statusHarness) {
			store, err := sh.cliAccess.ClusterStore(sh.t.Context(), sh.currentManifests())
			check(sh.t, err)
			check(sh.t, state.Put(sh.t.Context(), store, status.StoredFileName, status.Stored{Service: "services/other/"}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			Simulate(t, 1, func(t *testing.T, f *Fleet) {
				sh := startStatusHarness(t, f)
				clear(f.git.blobs)
				f.git.commit(nil)
				sh.expectNotifications(sh.name + " blocked ManifestGone")
				sh.runFor(20 * time.Minute)
				sh.SetFaults(sh.name, Faults{DNSCrashes: true})
				sh.expectNotifications(sh.name + " degraded SystemPodFailing")

				handBack(sh)
				sh.await("it is forgotten", 11*time.Minute, func() bool { return sh.getServerStatus().Name == "" })
			})
		})
	}
}
