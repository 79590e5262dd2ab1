//go:build integration

package scenario

import "testing"

func TestPreflightRunsOnceForEachCommitOfARollout(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, sixWorkers)
		preflights := func() int { return n.process.calls.ByOperation()["DescribeInstanceTypeOfferings"] }
		for i, manifest := range []string{sixWorkersAllLarge, surgeOfTwo} {
			before := preflights()
			n.commitManifest(manifest, "large")
			for range 3 {
				n.reconcile()
			}
			if got := preflights() - before; got != 1 {
				t.Errorf("commit %d got %d preflights in three reconciles, want 1", i+1, got)
			}
		}
	})
}
