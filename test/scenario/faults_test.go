//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/awssim"
)

// TestFaultsAreRepairedOrReported injects one fault per case, and reconciles every minute.
func TestFaultsAreRepairedOrReported(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		inject func(*scenario)
		// within is the time limit for the cluster to converge, or for wantReason to be reported. repair, if set, then removes a
		// fault that only an operator or AWS can fix.
		within     time.Duration
		wantReason string
		repair     func(*scenario)
	}{
		{
			name:   "a control-plane node that somebody ended comes back by its group",
			inject: func(n *scenario) { n.terminate(n.instanceOf(controlPlaneGroup("b"))) },
			within: 10 * time.Minute,
		},
		{
			name: "volumes that hang on a dead instance are detached by force",
			inject: func(n *scenario) {
				instance := n.instanceOf(controlPlaneGroup("b"))
				for _, v := range n.volumesOf(instance) {
					n.sim.region.MakeVolumeStuck(v)
				}
				n.terminate(instance)
			},
			within:     30 * time.Minute,
			wantReason: "volume/b.etcd-main.ha.example.com…is still attached to instance i-…which is terminated: it is detached by force, because the new instance i-…needs it",
		},
		{
			name: "a zone without room for the type is told, and comes back",
			inject: func(n *scenario) {
				n.sim.region.SetLaunchHook(func(awssim.Launch) awssim.LaunchOutcome { return awssim.NoCapacity })
				n.terminate(n.instanceOf(controlPlaneGroup("c")))
			},
			within:     10 * time.Minute,
			wantReason: "autoscaling-group/master-us-east-1c…has failed to launch instances for…InsufficientInstanceCapacity: AWS has no t3.medium in us-east-1c now…mixedInstancesPolicy",
			repair:     func(n *scenario) { n.sim.region.SetLaunchHook(nil) },
		},
		{
			name: "a quota that is used up is named",
			inject: func(n *scenario) {
				n.sim.region.SetLaunchHook(func(awssim.Launch) awssim.LaunchOutcome { return awssim.NoVCPUs })
				n.terminate(n.instanceOf(workers))
			},
			within:     10 * time.Minute,
			wantReason: "autoscaling-group/nodes…VcpuLimitExceeded: the account may run 32 vCPUs of instances like t3.medium…Running On-Demand Standard",
			repair:     func(n *scenario) { n.sim.region.SetLaunchHook(nil) },
		},
		{
			name: "an image that was taken away is named with its field",
			inject: func(n *scenario) {
				n.sim.region.SetLaunchHook(func(awssim.Launch) awssim.LaunchOutcome { return awssim.NoImage })
				n.terminate(n.instanceOf(controlPlaneGroup("a")))
			},
			within:     10 * time.Minute,
			wantReason: "InvalidAMIID.NotFound: the image ami-…does not exist any more: change spec.image of InstanceGroup master-us-east-1a",
			repair:     func(n *scenario) { n.sim.region.SetLaunchHook(nil) },
		},
		{
			name:       "a zone that is down is waited for, and no other one is touched",
			inject:     func(n *scenario) { n.sim.region.ZoneDown("us-east-1b") },
			within:     40 * time.Minute,
			wantReason: "AWS reports that zone us-east-1b is down; no other zone is changed until its control-plane node recovers",
			repair: func(n *scenario) {
				for range 30 { // far longer than a control-plane node has to recover
					n.advanceMinute()
					n.reconcile()
				}
				n.sim.region.ZoneUp("us-east-1b")
			},
		},
		{
			name:       "a control-plane node that hangs is ended, and its group makes another",
			inject:     func(n *scenario) { n.sim.region.KillInstance(n.instanceOf(controlPlaneGroup("b"))) },
			within:     40 * time.Minute,
			wantReason: "the control-plane node i-…in us-east-1b is unhealthy…, for more than 15 min; it is terminated, and autoscaling-group/master-us-east-1b",
		},
		{
			name: "a control-plane node that AWS cannot reach any more is ended even if its group may not",
			inject: func(n *scenario) {
				n.suspend(controlPlaneGroup("b"), "ReplaceUnhealthy")
				n.sim.region.KillInstance(n.instanceOf(controlPlaneGroup("b")))
			},
			within:     40 * time.Minute,
			wantReason: "it is terminated, and",
		},
		{
			name: "a second instance in a row that hangs is left to people",
			inject: func(n *scenario) {
				n.sim.region.SetBootHook(func(l awssim.Launch) bool { return l.Zone != "us-east-1b" })
				n.sim.region.KillInstance(n.instanceOf(controlPlaneGroup("b")))
			},
			within:     90 * time.Minute,
			wantReason: "two instances in a row did not recover in us-east-1b, i-…and now i-…Quorate has stopped replacing them: commit a fix, or terminate the instance",
			repair: func(n *scenario) {
				second := n.instanceOf(controlPlaneGroup("b"))
				for range 60 {
					n.advanceMinute()
					n.reconcile()
				}
				if now := n.instanceOf(controlPlaneGroup("b")); now != second {
					n.Errorf("a third instance, %s, replaced %s", now, second)
				}
				n.sim.region.SetBootHook(nil)
				n.terminate(second)
			},
		},
		{
			name: "a volume that hangs on an instance that runs is never taken from it",
			inject: func(n *scenario) {
				instance := n.instanceOf(controlPlaneGroup("b"))
				volumes := n.volumesOf(instance)
				n.foreignInstance = n.launchInSubnetOf(instance)
				n.sim.region.SetLaunchHook(func(awssim.Launch) awssim.LaunchOutcome { return awssim.NoCapacity })
				n.terminate(instance)
				n.advanceMinute()
				n.attach(volumes[0], n.foreignInstance)
				n.sim.region.SetLaunchHook(nil)
			},
			within:     40 * time.Minute,
			wantReason: "which is running and may write to it: terminate that instance, or detach the volume by hand",
			repair: func(n *scenario) {
				for range 60 {
					n.advanceMinute()
					n.reconcile()
				}
				if len(n.volumesOf(n.foreignInstance)) != 1 {
					n.Error("the volume was detached from a running instance")
				}
				n.terminate(n.foreignInstance)
			},
		},
		{
			name: "a worker that never joins and fails its status checks is ended, and the next one joins",
			inject: func(n *scenario) {
				n.process.rewriteResponse = failStatusChecks
				n.sim.region.SetBootHook(failFirstWorkerBoots(1))
				n.terminate(n.instanceOf(workers))
			},
			within:     60 * time.Minute,
			wantReason: "instance i-…of autoscaling-group/nodes.ha.example.com did not join within 15 min (it has no node in Kubernetes); it is terminated, and",
			repair:     func(*scenario) {},
		},
		{
			name: "a worker that never joins in the middle of a roll is left to people, and then the roll goes on",
			inject: func(n *scenario) {
				first := failFirstWorkerBoots(1)
				n.commitManifest(newerImage, "newer")
				n.until("a new worker works", 2*time.Hour, func() bool {
					return strings.Contains(n.versions(workers)[0][1:], "2") && len(n.unbootedWorkers()) == 0
				})
				n.sim.region.SetBootHook(first)
			},
			within:     60 * time.Minute,
			wantReason: "has no node in Kubernetes; no other check confirms it…aws ec2 terminate-instances --instance-ids i-",
			repair: func(n *scenario) {
				stray := n.unbootedWorkers()
				if n.reconcileForMinutes(20); len(stray) != 1 || !slices.Equal(stray, n.unbootedWorkers()) || !n.last.Status.SyncReason().Is(condition.WorkerNotReady) {
					n.Fatalf("want one unbooted worker that stays, with code WorkerNotReady; %v became %v: %s", stray, n.unbootedWorkers(), n.last.Status.SyncReason().String())
				}
				n.terminate(stray[0])
			},
		},
		{
			name: "after three workers in a row people are told",
			inject: func(n *scenario) {
				n.process.rewriteResponse = failStatusChecks
				n.sim.region.SetBootHook(func(l awssim.Launch) bool { return l.Template != workers })
				n.terminate(n.instanceOf(workers))
			},
			within:     120 * time.Minute,
			wantReason: "never joined (it has no node in Kubernetes), nor did 3 before it; Quorate has stopped replacing them",
			repair: func(n *scenario) {
				n.sim.region.SetBootHook(nil)
				for _, id := range n.unbootedWorkers() {
					n.terminate(id)
				}
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				c.inject(n)
				if c.repair != nil {
					n.until("it is told", c.within, func() bool { return n.hasReported(c.wantReason) })
					c.repair(n)
				} else {
					n.advanceMinute() // otherwise the first reconcile would not see the fault yet
					n.until("it is repaired", c.within, n.isConverged)
				}
				n.until("the cluster is well", c.within, n.isConverged)
				if c.wantReason != "" {
					n.wantReported(c.wantReason)
				}
				n.wantQuorum()
			})
		})
	}
}

// withPause returns the manifest with the paused annotation.
func withPause(manifest string) string {
	return strings.Replace(manifest, "metadata:\n  name: ha.example.com\n", "metadata:\n  name: ha.example.com\n  annotations: {quorate.dev/paused: \"the auditors are here\"}\n", 1)
}

func TestNothingBeginsWhileAClusterIsPaused(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		before := n.versions(controlPlaneGroup("a"), controlPlaneGroup("b"), controlPlaneGroup("c"), workers)
		n.commitManifest(withPause(large), "large")
		if n.want.Policy.Paused == "" {
			t.Fatal("the manifest is not paused")
		}
		earlier := n.countMutations()
		for range 5 {
			n.reconcile()
			n.advanceMinute()
		}
		n.wantReported("paused: the auditors are here")
		if calls := n.countMutations() - earlier; calls != 0 {
			t.Errorf("got %d mutating calls while paused, want 0", calls)
		}
		// A lost node is still replaced.
		n.terminate(n.instanceOf(controlPlaneGroup("b")))
		n.advanceMinute()
		n.until("the control-plane node has recovered", 10*time.Minute, func() bool {
			return len(n.group(controlPlaneGroup("b")).Instances) == 1 && n.sim.countMembers("main") == 3
		})
		if d := cmp.Diff(before, n.versions(controlPlaneGroup("a"), controlPlaneGroup("b"), controlPlaneGroup("c"), workers)); d != "" {
			t.Errorf("template versions changed while paused (-want +got):\n%s", d)
		}
		n.commitManifest(large, "go on")
		n.until("the roll is done", 2*time.Hour, n.isConverged)
		n.wantQuorum()
	})
}

// TestAPauseWaitsForTheZoneInProgress pauses when the first zone has lost its instance.
func TestAPauseWaitsForTheZoneInProgress(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(large, "large")
		n.until("the first zone is in progress", time.Hour, func() bool { return slices.Contains([]string{"2 []", "2 [2]"}, n.versions(controlPlaneGroup("a"))[0]) })
		n.commitManifest(withPause(large), "pause")
		n.until("it has recovered", 30*time.Minute, func() bool {
			return n.versions(controlPlaneGroup("a"))[0] == "2 [2]" && n.sim.countMembers("main") == 3
		})
		for range 10 {
			n.advanceMinute()
			n.reconcile()
		}
		if got := n.versions(controlPlaneGroup("a"), controlPlaneGroup("b"), controlPlaneGroup("c")); !slices.Equal(got, []string{"2 [2]", "1 [1]", "1 [1]"}) {
			t.Errorf("control-plane versions = %v, want only the first zone at version 2", got)
		}
		n.wantReported("paused: the auditors are here")
		n.commitManifest(large, "go on")
		n.until("the roll is done", 2*time.Hour, n.isConverged)
		n.wantQuorum()
	})
}

// failFirstWorkerBoots returns a boot filter under which the first count workers fail to boot.
func failFirstWorkerBoots(count int) func(awssim.Launch) bool {
	dead := map[string]bool{}
	return func(l awssim.Launch) bool {
		if l.Template == workers && len(dead) < count {
			dead[l.Instance] = true
		}
		return !dead[l.Instance]
	}
}

// TestNoControlPlaneNodeIsTerminatedWhileAnotherIsDown breaks two nodes at once. Repairing either must not make that worse.
func TestNoControlPlaneNodeIsTerminatedWhileAnotherIsDown(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		a, b := n.instanceOf(controlPlaneGroup("a")), n.instanceOf(controlPlaneGroup("b"))
		n.sim.region.KillInstance(a)
		n.sim.region.KillInstance(b)
		for range 60 {
			n.advanceMinute()
			n.reconcile()
		}
		if nowA, nowB := n.instanceOf(controlPlaneGroup("a")), n.instanceOf(controlPlaneGroup("b")); nowA != a || nowB != b {
			t.Errorf("%s or %s was terminated while both were down", a, b)
		}
		n.wantReported("a repair waits for that: …it is terminated, and")
		n.sim.region.RebootInstance(b)
		n.until("the other one is repaired", time.Hour, n.isConverged)
		if n.instanceOf(controlPlaneGroup("a")) == a || n.instanceOf(controlPlaneGroup("b")) != b {
			t.Error("want the hung instance replaced and the rebooted instance kept")
		}
	})
}

func TestPanicInAStepDoesNotCrashTheProcess(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.process.rewriteResponse = func(body string) string {
			if strings.Contains(body, "<CreateLaunchTemplateVersionResponse") {
				panic("a bug")
			}
			return body
		}
		n.commitManifest(large, "large")
		n.until("the panic is reported", 10*time.Minute, func() bool { return n.last.Status.SyncReason().Is(condition.ReconcileCrashed) })
		n.process.rewriteResponse = nil
		n.until("the roll ends", time.Hour, n.isConverged)
	})
}
