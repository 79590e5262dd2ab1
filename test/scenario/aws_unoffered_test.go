//go:build integration

package scenario

import (
	"testing"
	"time"

	"github.com/quorate/quorate/sim/awssim"
)

// AWS refuses to pin a group to a template that it cannot launch. That must not keep the fix from being written.
func TestAnotherInstanceTypeEndsAnOutageOfTwoZones(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)

		n.sim.region.SetUnoffered(awssim.Offer{Type: "t3.medium", Zone: "us-east-1a"}, awssim.Offer{Type: "t3.medium", Zone: "us-east-1b"})
		n.terminate(n.instanceOf(controlPlaneGroup("a")))
		n.terminate(n.instanceOf(controlPlaneGroup("b")))
		n.reconcileForMinutes(10)

		n.commitManifest(allGroupsLarge, "another type")
		n.until("the cluster has recovered", 2*time.Hour, n.isConverged)
		n.advanceMinute() // the last old worker has just left its termination hook

		for _, instance := range n.sim.region.Instances() {
			if instance.State == "running" && instance.Type != "m5.large" {
				t.Errorf("%s of %s is still a %s", instance.ID, instance.Tags["Name"], instance.Type)
			}
		}
	})
}
