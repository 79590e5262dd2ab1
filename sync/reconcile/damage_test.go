//go:build integration

package reconcile_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
)

func TestAnEvictedWorkloadDegradesAPausedClusterUntilItRecovers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		w := n.runWorkloads()
		w.inject(workloadFaults{noRoom: true})
		n.commitManifest(annotateCluster(small, "roll-at", time.Now().UTC().Format(time.RFC3339)), "new nodes")
		n.until("a worker is gone", 2*time.Hour, func() bool { return w.countRemoved() > 0 })

		n.annotate("paused", "the shop is slow")
		n.process = n.process.successor()
		n.until("the damage is reported", 20*time.Minute, func() bool {
			return n.last.Health.WorstFinding().Is(condition.WorkloadNotRecovered)
		})

		w.inject(workloadFaults{})
		n.until("the cluster is healthy", 5*time.Minute, func() bool { return n.last.Health.State == health.Healthy })
	})
}
