//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

const wideSSH, narrowSSH = "10.0.0.0/8", "10.1.0.0/16"

func withNarrowSSH(manifest string) string { return strings.Replace(manifest, wideSSH, narrowSSH, 1) }

func withWorkerType(manifest, from, to string) string {
	return strings.Replace(manifest, "machineType: "+from+"\n  minSize: 3", "machineType: "+to+"\n  minSize: 3", 1)
}

// commitAndWait commits a manifest in a freeze, and returns its commit and the ID that the status offers.
func (n *scenario) commitAndWait(manifest string) (commit, id string) {
	n.Helper()
	n.commitFrozen(manifest)
	n.until("the commit waits", time.Hour, func() bool { return n.last.Blocker.Override != "" && !n.last.Status.Operation.InFlight })
	return n.last.Status.Commit, n.last.Blocker.Override
}

// release adds an override, and waits until its edits are applied and the rest waits again.
func (n *scenario) release(id string) {
	n.Helper()
	n.annotate("confirm", id)
	n.until("the released edits are applied", time.Hour, func() bool { return n.last.Status.Reconcile.Change.AdmittedDone })
}

// wantSSH checks from where AWS admits SSH.
func (n *scenario) wantSSH(want string) {
	n.Helper()
	var got []string
	for _, rule := range topology.Of[topology.SecurityGroupRule](n.last.Planned.State.Topology) {
		if rule.FromPort == 22 {
			got = append(got, rule.CIDR.String())
		}
	}
	if got = slices.Compact(got); !slices.Equal(got, []string{want}) {
		n.Errorf("SSH is open to %v, want %s", got, want)
	}
}

func (n *scenario) wantWaiting(commits ...string) {
	n.Helper()
	if got := n.last.Status.Reconcile.Change.Waiting; !slices.Equal(got, commits) {
		n.Errorf("the commits %v wait, want %v", got, commits)
	}
}

func TestAnOverrideReleasesOnlyItsOwnMerge(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		colleague, _ := n.commitAndWait(withWorkerType(small, "t3.medium", "m5.large"))
		_, id := n.commitAndWait(withNarrowSSH(n.manifest))

		n.release(id)
		n.wantSSH(narrowSSH)
		n.wantWaiting(colleague)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		if why := n.last.Status.SyncReason(); !why.Is(condition.EnvironmentFrozen) || why.Override == id {
			t.Errorf("want the rest to wait with an ID of its own, got: %s", why.WithRemedy())
		}

		n.frozen = false
		n.until("the rest is applied", time.Hour, n.isConverged)
		n.wantSSH(narrowSSH)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "2 [2 2 2]")
	})
}

func TestAnOverriddenRolloutGoesOnUnderALaterCommitAndLeavesThatWaiting(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		_, id := n.commitAndWait(withWorkerType(small, "t3.medium", "m5.large"))
		n.annotate("confirm", id)
		n.reconcileForMinutes(2)

		n.commitFrozen(withNarrowSSH(n.manifest))
		n.release(id)
		n.wantSSH(wideSSH)
		n.wantWaiting(n.last.Status.Commit)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "2 [2 2 2]")
	})
}

func TestAnOverrideCorrectsNoDriftAndReplacesNoMarkedNode(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		_, id := n.commitAndWait(withNarrowSSH(small))

		n.mustCall(n.AutoScaling.UpdateAutoScalingGroup(n.Context(), &autoscaling.UpdateAutoScalingGroupInput{
			AutoScalingGroupName: new(workers),
			MaxSize:              new(int32(50)),
		}))
		marked := n.instanceOf(controlPlaneGroup("a"))
		n.sim.kubernetes.UpdateNode(marked, func(node *corev1.Node) {
			metav1.SetMetaDataAnnotation(&node.ObjectMeta, "kops.k8s.io/needs-update", "")
		})

		n.release(id)
		n.reconcileForMinutes(3)
		n.wantSSH(narrowSSH)
		if size := aws.ToInt32(n.group(workers).MaxSize); size != 50 || n.instanceOf(controlPlaneGroup("a")) != marked || !n.onlyWaitsForFreeze() {
			t.Errorf("got maxSize %d, want 50, and the marked node to wait for the freeze; status: %s", size, n.last.Status.SyncReason())
		}
	})
}

func TestAnOverrideLeavesARolloutThatTheFreezeHasStopped(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(newerImage, "newer")
		n.awaitFirstTermination()
		colleague := n.last.Status.Commit
		n.commitAndWait(newerImage)
		stopped := n.versions(allGroups...)

		_, id := n.commitAndWait(withNarrowSSH(newerImage))
		n.release(id)
		n.reconcileForMinutes(3)
		n.wantSSH(narrowSSH)
		n.wantWaiting(colleague)
		n.wantVersions(stopped...)

		// An edit of a group that has yet to get the earlier one cannot be written without it.
		_, id = n.commitAndWait(withWorkerType(n.manifest, "t3.medium", "m5.large"))
		n.annotate("confirm", id)
		n.reconcileForMinutes(2)
		n.wantVersions(stopped...)
		why := n.last.Status.SyncReason()
		if !why.Is(condition.OverrideNotEnough) {
			t.Fatalf("want the status to ask for the second ID, got: %s", why.WithRemedy())
		}

		n.annotate("confirm", why.Remedy()[strings.Index(why.Remedy(), "now-"):])
		n.until("all is applied", 2*time.Hour, n.isConverged)
		n.wantVersions("2 [2]", "2 [2]", "2 [2]", "2 [2 2 2]")
	})
}

func TestARevertEndsAHaltInAFreezeWhateverElseWasAppliedOrWaits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ applied, waiting func(string) string }{
		"another edit was applied with it": {applied: withNarrowSSH, waiting: strings.Clone},
		"another edit of its group waits":  {applied: strings.Clone, waiting: func(m string) string { return withWorkerSpec(m, "rootVolumeSize: 300") }},
		"both":                             {applied: withNarrowSSH, waiting: func(m string) string { return withWorkerSpec(m, "rootVolumeSize: 300") }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				n.sim.region.SetBootHook(failBootsOfVersion(2))
				n.commitManifest(c.applied(withWorkerType(small, "t3.medium", "m5.large")), "larger")
				n.until("the rollout halts", 2*time.Hour, n.isHalted)

				n.commitFrozen(c.waiting(n.manifest))
				n.reconcile()
				n.commitFrozen(withWorkerType(n.manifest, "m5.large", "t3.medium"))
				n.until("the halt has ended", 20*time.Minute, func() bool { return !n.last.Report.Halted() && !n.last.Status.Operation.InFlight })
				n.reconcileForMinutes(2)

				n.wantVersions("1 [1]", "1 [1]", "1 [1]", "3 [1 1 1]")
				if waits := c.waiting(small) != small; n.last.Report.Halted() || n.onlyWaitsForFreeze() != waits {
					t.Errorf("got %s, want no halt, and a wait for the freeze: %t", n.last.Status.SyncReason(), waits)
				}
			})
		})
	}
}

func TestAnOverrideReplacesTheNodesThatItsOwnMergeAsksFor(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitAndWait(withNarrowSSH(small))
		old := n.instanceOf(workers)
		_, id := n.commitAndWait(withAnnotation(n.manifest, "nodes", `roll-at: "`+time.Now().Format(time.RFC3339)+`"`))

		n.release(id)
		n.wantSSH(wideSSH)
		if slices.ContainsFunc(n.last.Planned.State.Instances, func(i topology.Instance) bool { return i.ID == old && !i.IsGone() }) {
			t.Errorf("the merge is reported as applied, and its node %s still runs", old)
		}
	})
}
