//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
)

// commitFrozen commits a manifest together with rules that block every change.
func (n *scenario) commitFrozen(manifest string) {
	n.commitManifest(manifest, "during a freeze")
	n.frozen = true
}

// awaitNothingInFlight reconciles until no operation is in flight, as the service would.
func (n *scenario) awaitNothingInFlight(limit time.Duration) {
	n.Helper()
	n.until("nothing is in progress", limit, func() bool { return !n.last.Status.Operation.InFlight })
}

func (n *scenario) awaitFirstTermination() {
	n.Helper()
	first := n.instanceOf(controlPlaneGroup("a"))
	n.until("the first instance has ended", time.Hour, func() bool {
		return len(n.group(controlPlaneGroup("a")).Instances) == 0 || n.instanceOf(controlPlaneGroup("a")) != first
	})
}

func (n *scenario) countCordoned() (count int) {
	for _, node := range n.sim.kubernetes.Nodes() {
		if isCordoned(node) {
			count++
		}
	}
	return count
}

func withAnnotation(manifest, name, annotation string) string {
	return strings.Replace(manifest, "\n  name: "+name+"\n", "\n  name: "+name+"\n  annotations: {quorate.dev/"+annotation+"}\n", 1)
}

func withWorkerSpec(manifest, line string) string {
	return strings.Replace(manifest, "  role: Node\n", "  role: Node\n  "+line+"\n", 1)
}

func TestAFrozenCommitDoesNotLeaveAZoneOutOfService(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(controlPlaneGroup("a"))
		n.sim.blockDrains()
		for _, deletion := range []bool{false, true} {
			n.commitManifest(newerImage, "newer")
			n.frozen = false
			n.until("the first node is drained", 10*time.Minute, func() bool { return n.countCordoned() > 0 })
			n.commitFrozen(newestImage)
			if deletion {
				n.annotate("deletion", clusterName)
			}
			n.awaitNothingInFlight(10 * time.Minute)
			if states := n.targetStates(instance); !slices.Equal(states, []string{"healthy"}) || n.countCordoned() > 0 || n.tagsOf(instance)[topology.TagLeaving] != "" {
				t.Errorf("deletion %t: target states = %v and %d nodes are cordoned, want [healthy], 0 and no leaving tag", deletion, states, n.countCordoned())
			}
			n.wantVersions("2 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		}
	})
}

func TestAFrozenCommitNeitherDelaysNorLiftsAHalt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBootHook(failBootsOfVersion(2))
		n.commitManifest(withAnnotation(newerImage, "ha.example.com", "ready-within: 8m"), "newer")
		n.awaitFirstTermination()
		fix := withAnnotation(newestImage, "ha.example.com", "ready-within: 100h")
		n.commitFrozen(fix)
		n.awaitNothingInFlight(30 * time.Minute)
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantReported("did not recover within 8 min")
		if n.reconcileForMinutes(2); !strings.Contains(n.last.Status.SyncReason().String(), "audit; halted") || n.isIdle() || !n.last.Report.Halted() {
			t.Errorf("want a halted rollout that waits for the freeze, got idle: %t, halted: %t; %s", n.isIdle(), n.last.Report.Halted(), n.last.Status.SyncReason().String())
		}
		n.process.service.halts.wantOne(t, `^cluster=ha.example.com group=master-\S+ rule=[a-z-]+ instance=i-\w+ version=2 reason=".*did not recover`)

		// The end of the freeze lifts the halt permanently. It does not return when the plan is blocked again, as when a window closes.
		n.frozen = false
		n.awaitFirstTermination()
		n.frozen = true
		n.awaitNothingInFlight(30 * time.Minute)
		n.wantVersions("4 [4]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantQuorum()
	})
}

func TestTemplateThatFailsToLaunchRollsBackAfterARefusedCommit(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetLaunchHook(func(l awssim.Launch) awssim.LaunchOutcome {
			if l.Version == 2 {
				return awssim.TypeNotInZone
			}
			return awssim.LaunchSucceeds
		})
		n.commitManifest(newerImage, "newer")
		n.awaitFirstTermination()
		n.commitManifest(onSpot(newerImage, "Master"), "refused")
		n.awaitNothingInFlight(time.Hour)
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")
	})
}

func TestACommitThatMayNotProceedForcesNoDrainAndLeavesNoWorkerCordoned(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, sixWorkers)
		for _, node := range n.sim.kubernetes.Nodes() {
			unmanaged := kubesim.NewJobPod("batch", "report", node.Name)
			unmanaged.OwnerReferences = nil // so that either annotation would remove it
			n.sim.kubernetes.CreatePod(unmanaged)
		}
		n.sim.onEviction = func(pod corev1.Pod) { t.Errorf("pod %s was evicted", pod.Name) }

		for _, c := range []struct {
			name, manifest string
			continues      bool
		}{
			{"a forced drain", withAnnotation(twoWorkers, "nodes", "drain-force-after: 5m"), true},
			{"unmanaged pods", withAnnotation(twoWorkers, "nodes", `drain-unmanaged: "true"`), true},
			{"another template", withWorkerSpec(twoWorkers, "rootVolumeSize: 200"), false},
			{"another size", strings.Replace(sixWorkers, sixNodes, "minSize: 0\n  maxSize: 1\n", 1), false},
			{"a refused change", onSpot(twoWorkers, "Master"), false},
		} {
			n.commitManifest(twoWorkers, "fewer")
			n.frozen = false
			n.until("a worker is drained", 10*time.Minute, func() bool { return n.countCordoned() > 0 })
			n.commitFrozen(c.manifest)
			advance(5 * time.Minute) // a forced drain would be due
			n.reconcileForMinutes(2)
			if attached, _ := n.countWorkers(); attached != 6 || !c.continues && n.countCordoned() > 0 {
				t.Errorf("%s: got %d workers, %d of them cordoned; want 6, and none cordoned unless the drain continues", c.name, attached, n.countCordoned())
			}
		}
	})
}

func TestAWarmPoolIsNotRenewedWhileTheClusterIsPaused(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		warm := withWorkerSpec(small, "warmPool: {minSize: 1}")
		n := newScenario(t, warm)
		n.reconcileForMinutes(3)
		n.commitManifest(withAnnotation(warm, "nodes", `roll-at: "`+time.Now().Format(time.RFC3339)+`"`), "roll")
		n.annotate("paused", "it is Friday")
		before := n.countMutations()
		if n.reconcileForMinutes(1); n.countMutations() > before {
			t.Errorf("got %d mutating calls while paused, want 0", n.countMutations()-before)
		}
		n.annotate("paused", "")
		n.reconcileForMinutes(1)
		n.wantReported("warm pool")
	})
}

func TestAFrozenCommitThatBeganNothingDoesNotWaitForEtcd(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.setUnreachableZones("a", "b", "c")
		n.commitFrozen(newerImage)
		n.awaitNothingInFlight(3 * time.Minute)
	})
}

// newRecordedScenario returns a scenario after one more reconcile, so that the service has saved its record of the cluster.
func newRecordedScenario(t *testing.T, manifest string) *scenario {
	t.Helper()
	n := newScenario(t, manifest)
	n.reconcileForMinutes(1)
	return n
}

func TestARepairCausesDowntimeOnlyIfTheAppliedAndTheNewestCommitAllowIt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		applied, proposed string
		replaced          bool
	}{
		"only the newest":  {small, withAllowDowntime(large), false},
		"an empty plan":    {small, withAllowDowntime(small), false},
		"only the applied": {withAllowDowntime(small), large, false},
		"both":             {withAllowDowntime(small), withAllowDowntime(large), true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newRecordedScenario(t, withSingleControlPlaneNode(c.applied))
				n.commitFrozen(withSingleControlPlaneNode(c.proposed))
				instance := n.instanceOf(controlPlaneGroup("a"))
				n.sim.region.KillInstance(instance)
				n.reconcileForMinutes(30)
				if replaced := n.tagsOf(instance)[topology.TagLeaving] != ""; replaced != c.replaced {
					t.Errorf("replaced = %t, want the opposite; reported reasons:\n%s", replaced, strings.Join(n.reasons, "\n"))
				}
			})
		})
	}
}

func TestAFrozenCommitDoesNotOverrideDrainAndTerminate(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		single := strings.Replace(small, "minSize: 3\n", "minSize: 1\n", 1) // so that the old worker is the next to go
		n := newRecordedScenario(t, single)
		bigger := withWorkerSpec(single, "rootVolumeSize: 200")
		n.commitManifest(bigger, "surge")
		n.until("the surge has launched", time.Hour, func() bool { return len(n.group(workers).Instances) == 2 })
		n.commitManifest(withWorkerSpec(bigger, hold), "hold")
		n.until("the hold is applied", time.Hour, n.isConverged)

		n.commitFrozen(bigger)
		n.reconcileForMinutes(5)
		if running, _ := n.countWorkers(); running != 2 {
			t.Errorf("%d workers are running, want the held one and its successor", running)
		}
	})
}

func TestAFrozenCommitLeavesNoWorkerCordoned(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		surging := strings.Replace(small, "minSize: 3\n", "minSize: 1\n", 1)
		n := newScenario(t, surging)
		n.sim.blockDrains()
		n.commitManifest(withWorkerSpec(surging, "rootVolumeSize: 200"), "bigger")
		n.until("the worker is drained", time.Hour, func() bool { return n.countCordoned() > 0 })
		n.commitFrozen(withWorkerSpec(surging, "rootVolumeSize: 300"))
		n.reconcileForMinutes(2)
		if running, _ := n.countWorkers(); running != 2 || n.countCordoned() > 0 {
			t.Errorf("%d workers are running and %d are cordoned, want 2 and 0", running, n.countCordoned())
		}
	})
}

func TestAPausedCommitDoesNotCountAsBegun(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, small)
		n.commitManifest(large, "paused")
		n.annotate("paused", "it is Friday")
		n.reconcileForMinutes(1)
		n.commitManifest(small, "reverted")
		if n.reconcileForMinutes(1); !n.wasApplied() {
			t.Error("the cluster does not count as applied after the revert, so drift would be mistaken for part of the revert")
		}
	})
}

func TestAFrozenCommitDoesNotMakeQuorateForgetAVolume(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		for _, deletion := range []bool{true, false} {
			n := newRecordedScenario(t, small)
			instance := n.instanceOf(controlPlaneGroup("a"))
			volume := n.volumesOf(instance)[0]
			n.suspend(controlPlaneGroup("a"), "Launch")
			n.terminate(instance)
			for range 5 {
				n.advanceMinute()
			}
			_, err := n.EC2.DeleteVolume(t.Context(), &ec2.DeleteVolumeInput{VolumeId: &volume})
			n.must(err)
			n.commitFrozen(small)
			if deletion {
				n.annotate("deletion", clusterName)
			} else {
				n.annotate("confirm", n.awaitRequest(confirm.GiveUpLost))
			}
			if n.reconcileForMinutes(1); !n.last.Status.Reconcile.Gated {
				t.Errorf("deletion %t: want the plan gated, got: %s", deletion, n.last.Status.SyncReason().String())
			}
			n.commitManifest(small, "reverted")
			n.frozen = false
			if n.reconcileForMinutes(1); !n.last.Status.SyncReason().Is(condition.EtcdVolumeLost) {
				t.Errorf("deletion %t: want EtcdVolumeLost after the revert, got: %s", deletion, n.last.Status.SyncReason().String())
			}
		}
	})
}

func TestLooseningSafetySettingsHasTheRiskOfARollout(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		cautious := withAnnotation(small, "nodes", "drain-force-after: 2h")
		n := newRecordedScenario(t, cautious)
		forWorkers := func(annotation string) string { return withAnnotation(small, "nodes", annotation) }
		forAll := func(annotation string) string { return withAnnotation(cautious, "ha.example.com", annotation) }
		for name, c := range map[string]struct {
			manifest string
			risk     diff.Risk
		}{
			"downtime":              {withAllowDowntime(cautious), diff.RiskQuorum},
			"an older snapshot":     {forAll("snapshot-max-age: 24h"), diff.RiskQuorum},
			"less time to recover":  {forAll("ready-within: 5m"), diff.RiskQuorum},
			"a roll to come":        {forAll(`roll-at: "2030-01-01T00:00:00Z"`), diff.RiskQuorum},
			"a shorter life":        {forWorkers("max-instance-age: 24h"), diff.RiskRolling},
			"following an image":    {forWorkers(`follow-image: "true"`), diff.RiskRolling},
			"an earlier force":      {forWorkers("drain-force-after: 5m"), diff.RiskRolling},
			"unmanaged pods":        {forWorkers(`drain-unmanaged: "true"`), diff.RiskRolling},
			"all workers at a time": {withWorkerSpec(cautious, "rollingUpdate: {maxUnavailable: 100%}"), diff.RiskRolling},
			"a later force":         {forWorkers("drain-force-after: 3h"), diff.RiskNothing},
			"no force":              {small, diff.RiskNothing},
			"a newer snapshot":      {forAll("snapshot-max-age: 10m"), diff.RiskNothing},
		} {
			n.commitManifest(cautious, "cautious")
			n.frozen = false
			n.reconcileForMinutes(1)
			n.commitFrozen(c.manifest)
			n.reconcileForMinutes(2)
			blocked := c.risk > diff.RiskNothing
			if r := n.last; r.Planned.Plan.Risk() != c.risk || r.Status.Reconcile.Gated != blocked || r.Status.Converged == blocked || r.Status.Operation.InFlight {
				t.Errorf("%s: want the expected risk, gated only if there is one; got risk %s, converged %t: %s", name, r.Planned.Plan.Risk(), r.Status.Converged, r.Status.SyncReason().String())
			}
			n.frozen = false
			if n.reconcileForMinutes(2); !n.isConverged() || n.last.Planned.Plan.Risk() != diff.RiskNothing {
				t.Errorf("%s: want a converged cluster after the freeze, got risk %s: %s", name, n.last.Planned.Plan.Risk(), n.last.Status.SyncReason().String())
			}
		}
	})
}

func TestANodeIsRepairedWhileADeletionWaitsForAFreeze(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newRecordedScenario(t, small)
		n.commitFrozen(small)
		n.annotate("deletion", clusterName)
		n.sim.region.KillInstance(n.instanceOf(controlPlaneGroup("b")))
		n.until("its successor is up", time.Hour, func() bool { return strings.HasSuffix(n.sim.describeLosses(), "6 of 6 members up") })
		n.awaitNothingInFlight(10 * time.Minute)
		n.sim.checkLostZones(t, "us-east-1b")
	})
}
