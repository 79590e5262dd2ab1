//go:build integration

package scenario

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// newScenarioAt starts with a cluster of this Kubernetes version, and a kops that can upgrade it.
func newScenarioAt(t *testing.T, version string) *scenario {
	t.Helper()
	sim := newSim(t)
	n := &scenario{operator: newOperator(t, sim), sim: sim, process: &serviceProcess{region: sim.region}}
	n.process.usePlainKops(t, "us-east-1")
	n.commitManifest(withKubernetesVersion(version), firstCommit)
	n.until("the cluster is built", time.Hour, n.isConverged)
	return n
}

func (n *scenario) onlyWaitsForFreeze() bool {
	return n.last.Status.SyncReason().Is(condition.EnvironmentFrozen) && !n.last.Status.Operation.InFlight
}

// wantRestored checks that etcd was restored once, has all its members, and that no instance is older than that.
func (n *scenario) wantRestored() {
	n.Helper()
	if n.restores != 1 {
		n.Errorf("etcd was restored %d times, want 1", n.restores)
	}
	if got := len(topology.EtcdVolumes(n.last.Planned.State.Topology)); got != 6 {
		n.Errorf("got %d etcd volumes, want 6", got)
	}
	for _, m := range n.last.Planned.State.Instances {
		if !m.IsGone() && m.Launched.Before(n.last.Planned.Restore.Log.Last().Started) {
			n.Errorf("%s of %s is older than the restore", m.ID, m.Group)
		}
	}
}

func TestAnOverrideLastsForAllUpgradeStepsAndNoLonger(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenarioAt(t, "v1.32.0")
		n.commitFrozen(small)
		id := n.awaitRequest(confirm.OverrideRules)
		n.annotate("confirm", id)
		n.until("the upgrade is complete", 4*time.Hour, n.isConverged)

		n.mustCall(n.AutoScaling.UpdateAutoScalingGroup(n.Context(), &autoscaling.UpdateAutoScalingGroupInput{
			AutoScalingGroupName: new(workers),
			MaxSize:              new(int32(50)),
		}))
		if next := n.awaitRequest(confirm.OverrideRules); next == id {
			t.Errorf("the correction of later drift has the used ID %s", id)
		}
	})
}

func TestARestoreInAFreezeLeavesTheWaitingUpgradeAlone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenarioAt(t, "v1.33.0")
		n.takeBackup()
		n.commitFrozen(withRestoreRequest(small))
		n.annotate("confirm", n.awaitRequest(confirm.Overwrite))
		n.until("only the upgrade is left", 2*time.Hour, n.onlyWaitsForFreeze)
		n.wantRestored()
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")

		n.frozen = false
		n.until("the upgrade is rolled out", 2*time.Hour, n.isConverged)
		n.wantVersions("2 [2]", "2 [2]", "2 [2]", "2 [2 2 2]")
	})
}

func TestARestoreInAFreezeBringsBackTheMemberOfADeadZone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withDriftPolicy("report"))
		n.takeBackup()
		n.sim.region.ZoneDown("us-east-1b")
		n.commitFrozen(withRestoreRequest(n.manifest))
		n.annotate("confirm", n.awaitRequest(confirm.Overwrite))
		n.until("etcd is restored in two zones", time.Hour, func() bool { return n.last.Planned.Restore.Log.Last().Phase == restore.Finished })

		n.sim.region.ZoneUp("us-east-1b")
		n.until("only the freeze is left", time.Hour, func() bool { return strings.HasPrefix(n.last.Report.Reason(), "prod is frozen") })
		n.wantRestored()

		// The outage has unbalanced the workers' zones, so the surge has left one node too many. Its drain waits for the freeze.
		n.frozen = false
		n.until("nothing is left", time.Hour, n.isConverged)
		if attached, _ := n.countWorkers(); attached != 3 {
			t.Errorf("got %d workers, want 3", attached)
		}
	})
}

func TestARestoreThatNeedsItsPlanStartsAndEndsWithIt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.takeBackup()
		n.deregisterImageOf(n.instanceOf(controlPlaneGroup("a")))
		n.commitFrozen(withRestoreRequest(newerImage))
		id := n.awaitRequest(confirm.Overwrite)
		n.annotate("confirm", id)
		n.reconcileForMinutes(2)
		if why := n.last.Status.SyncReason(); !strings.HasSuffix(why.Override, ","+id) || n.last.Planned.Restore.Log.Last().InProgress() {
			t.Fatalf("want the restore to wait, and an annotation with both IDs; got: %s", why.WithRemedy())
		}

		n.frozen = false
		n.reconcile()
		n.frozen = true
		n.until("etcd is restored", time.Hour, func() bool { return n.last.Planned.Restore.Log.Last().Phase == restore.Finished })
	})
}
