//go:build integration

package scenario

import (
	"testing"
	"time"
)

func TestOnlyTheRevertOfAnUnfinishedRolloutSkipsAFreeze(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(newerImage, "newer")
		n.awaitFirstTermination()

		n.commitFrozen(withWorkerSpec(small, "rootVolumeSize: 300"))
		n.until("only the workers' change is left", time.Hour, n.onlyWaitsForFreeze)
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")

		n.frozen = false
		n.until("the workers have their change", time.Hour, n.isConverged)
		n.commitFrozen(small)
		n.until("the revert waits", 10*time.Minute, n.onlyWaitsForFreeze)
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "2 [2 2 2]")
		n.wantQuorum()
	})
}
