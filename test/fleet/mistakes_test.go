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
		manifest := f.manifest(sh.name)

		invalid := strings.NewReplacer(sh.name, "new.example.com", "minSize: 1", "minSize: many").Replace(manifest)
		f.git.Files[manifestPath("new.example.com")] = invalid
		f.commit()
		sh.expectNotifications("repository blocked ManifestInvalid")
		delete(f.git.Files, manifestPath("new.example.com"))
		f.commit()
		sh.expectNotifications("repository recovered ManifestInvalid")

		f.git.Files = map[string]string{"kops/cluster.yaml": manifest}
		f.commit()
		sh.expectNotifications("repository blocked CommitUnreadable")
		sh.awaitState("the folder is renamed", 0, health.Healthy, status.Blocked)
		f.git.Files = map[string]string{manifestPath(sh.name): manifest}
		f.commit()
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
				f.git.Files = map[string]string{"clusters/.gitkeep": ""}
				f.commit()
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
