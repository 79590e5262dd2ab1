//go:build integration

package scenario

import (
	"regexp"
	"slices"
	"testing"
	"time"
)

func TestAStoppedClusterStartsAgainOnItsVolumes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		listVolumes := func() (volumes []string) {
			for _, zone := range []string{"a", "b", "c"} {
				volumes = append(volumes, n.volumesOf(n.instanceOf(controlPlaneGroup(zone)))...)
			}
			return slices.Sorted(slices.Values(volumes))
		}
		before := listVolumes()

		stopped := regexp.MustCompile(`(minSize|maxSize): \d+`).ReplaceAllString(small, "$1: 0")
		n.commitManifest(withAllowDowntime(stopped), "Stop for the night")
		n.until("the cluster has stopped", 2*time.Hour, n.isConverged)
		for _, i := range n.sim.region.Instances() {
			if i.State == "running" {
				t.Errorf("%s still runs", i.Tags["Name"])
			}
		}

		n.commitManifest(small, "Start in the morning")
		n.until("the cluster runs again", 2*time.Hour, n.isConverged)
		if after := listVolumes(); len(after) != 6 || !slices.Equal(after, before) {
			t.Errorf("the etcd volumes are %v, want the same six as before: %v", after, before)
		}
	})
}
