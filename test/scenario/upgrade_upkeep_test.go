//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/upkeep"
)

func TestWhatIsDueIsShownAndHarmsNothingUntilACommitEndsIt(t *testing.T) {
	t.Parallel()
	const (
		dated     = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001"
		parameter = "ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id"
	)
	manifest := strings.NewReplacer(dated, parameter, "v1.34.2", "v1.34.4").Replace(small)

	simulate(t, func(t *testing.T) {
		n := newScenario(t, manifest)
		expect := func(want string) {
			t.Helper()
			n.reconcileForMinutes(3)
			s := n.last.Status
			if got := s.Upkeep.Of(upkeep.Kubernetes, upkeep.Image).Summarize(); got != want {
				t.Errorf("upkeep = %q, want %q", got, want)
			}
			if s.Health.State != health.Healthy || s.Sync != status.Synced {
				t.Errorf("the cluster is %s and %s", s.Health.State, s.Sync)
			}
		}
		expect("")

		const images = "image of master-us-east-1a, master-us-east-1b, master-us-east-1c and 1 more"
		n.process.newPatches.Store(true)
		n.sim.region.SetCatalog(awssim.Catalog{Release: "20260901"})
		expect("due: Kubernetes, " + images)

		warnsOfPatch := func(warning string) bool { return strings.Contains(warning, "recommends Kubernetes 1.34.9") }
		if warnings := n.last.Planned.Render().Warnings; !slices.ContainsFunc(warnings, warnsOfPatch) {
			t.Errorf("the plan's warnings are %q, want one of the patch release", warnings)
		}

		n.process.channelIsDown.Store(true)
		expect("due: " + images + "; unknown: Kubernetes")
		n.process.channelIsDown.Store(false)

		upgraded := strings.Replace(manifest, "v1.34.4", "v1.34.9", 1)
		n.commitManifest(withAnnotation(upgraded, "ha.example.com", "refresh-image: new"), "Upgrade")
		n.until("the rollout is done", 3*time.Hour, n.isConverged)
		expect("")
	})
}
