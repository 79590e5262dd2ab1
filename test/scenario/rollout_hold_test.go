//go:build integration

package scenario

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status"
)

const hold = "rollingUpdate: {drainAndTerminate: false}"

func (n *scenario) wantStatusToSay(words string) {
	n.Helper()
	if text := n.statusText(); !strings.Contains(text, words) {
		n.Errorf("the status does not say %q:\n%s", words, text)
	}
}

func TestAHoldOnTheClusterLeavesAllNodesUntilItIsReleased(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(strings.Replace(newerImage, "  kubernetesVersion:", "  "+hold+"\n  kubernetesVersion:", 1), "hold")
		n.until("the change is applied", time.Hour, n.isConverged)

		n.wantVersions("2 [1]", "2 [1]", "2 [1]", "2 [1 1 1]")
		n.wantStatusToSay("6 outdated nodes are held")
		if group := n.last.Status.Workers[0]; group.Held != 3 || !group.Nodes[0].Held {
			t.Errorf("the workers are shown as %+v, want 3 held", group)
		}
		if node := n.last.Status.ControlPlane[0]; !node.Held {
			t.Errorf("a control-plane node is shown as %+v, want it held", node)
		}

		n.commitManifest(newerImage, "release")
		n.until("the nodes are replaced", 3*time.Hour, n.isConverged)
		n.wantVersions("2 [2]", "2 [2]", "2 [2]", "2 [2 2 2]")
		n.wantQuorum()
	})
}

func TestAHoldEndsADrain(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		w := n.runWorkloads()
		w.inject(workloadFaults{budget: true})
		bigger := withWorkerSpec(small, "rootVolumeSize: 200")
		n.commitManifest(bigger, "bigger")
		n.until("a worker is drained", time.Hour, func() bool { return w.countNodes(isCordoned) > 0 })

		n.commitManifest(withWorkerSpec(bigger, hold), "hold")
		n.until("the hold is applied", time.Hour, n.isConverged)

		w.wantNoNodeOrGroupBlocked()
		if got := n.last.Planned.Plan.CountHeld(); got != 3 {
			t.Errorf("%d workers are held, want 3", got)
		}
	})
}

func TestAnUpgradeWaitsForHeldKubeletsUntilTheyAreReleased(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSim(t)
		n := &scenario{operator: newOperator(t, sim), sim: sim, process: &serviceProcess{region: sim.region}}
		n.process.usePlainKops(t, "us-east-1")
		n.commitManifest(withKubernetesVersion("v1.32.0"), firstCommit)
		n.until("the cluster is built", time.Hour, n.isConverged)

		upgraded := withKubernetesVersion("v1.36.1")
		n.commitManifest(withWorkerSpec(upgraded, hold), "upgrade")
		n.until("the upgrade waits", 6*time.Hour, func() bool { return n.last.Status.Sync == status.Blocked })
		n.reconcileForMinutes(25)

		if why := n.last.Status.SyncReason(); !why.Is(condition.HeldNodesTooOld) {
			t.Errorf("the upgrade waits for %s (%s), want %s", why.MessageID, why, condition.HeldNodesTooOld)
		}
		n.wantStatusToSay("the held nodes of nodes are too old for v1.36.1")
		if got, want := describeVersions(n.last.Planned.State.Instances), "1.35.4 1.35.4 1.35.4 workers 1.32.0"; got != want {
			t.Errorf("versions = %s, want %s", got, want)
		}

		n.commitManifest(upgraded, "release")
		n.until("the upgrade ends", 6*time.Hour, n.isConverged)
	})
}
