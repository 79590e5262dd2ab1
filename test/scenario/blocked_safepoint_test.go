//go:build integration

package scenario

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

var twoWorkers = strings.Replace(sixWorkers, sixNodes, "minSize: 1\n  maxSize: 2\n", 1)

// onSpot returns the manifest with Spot Instances in the groups of a role.
func onSpot(manifest, role string) string {
	return strings.ReplaceAll(manifest, "  role: "+role+"\n", "  role: "+role+"\n  mixedInstancesPolicy: {instances: [t3.medium], onDemandAboveBase: 0}\n")
}

// Rules that block a plan pause it in the same way.
func TestAPausedGroupDoesNotShrink(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, sixWorkers)
		n.commitManifest(twoWorkers, "fewer")
		n.annotate("paused", "it is Friday")
		n.reconcileForMinutes(3)
		if g := n.group(workers); len(g.Instances) != 6 || aws.ToInt32(g.MinSize) != 6 || len(g.SuspendedProcesses) > 0 {
			t.Errorf("while paused, got %d instances, minSize %d and %d suspended processes, want 6, 6 and 0", len(g.Instances), aws.ToInt32(g.MinSize), len(g.SuspendedProcesses))
		}
		n.annotate("paused", "")
		n.reconcileForMinutes(1)
		n.annotate("paused", "it is Friday again")
		n.reconcileForMinutes(6)
		if attached, _ := n.countWorkers(); attached != 5 {
			t.Errorf("got %d workers, want 5: only the removal that had started may finish", attached)
		}
	})
}

func TestWorkerIsUncordonedIfNoPlanRemovesIt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		worker := aws.ToString(n.group(workers).Instances[0].InstanceId)
		n.cordon(worker)
		n.reconcileForMinutes(1)
		if !n.nodes()[worker].Schedulable {
			t.Errorf("%s is still cordoned", worker)
		}
	})
}

func TestOldWorkerIsNotTerminatedOnlyForAMissingNode(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		advance(2 * time.Hour)
		worker := n.instanceOf(workers)
		n.sim.kubernetes.DeleteNode(worker)
		for range 4 {
			n.reconcile()
			advance(time.Hour)
		}
		if zones := n.workersByZone(); len(zones) != 3 || n.instanceOf(workers) != worker {
			t.Errorf("the worker was terminated; reported reasons: %s", n.reasons)
		}
		n.wantReported("no other check confirms it…aws ec2 terminate-instances --instance-ids " + worker)
	})
}

func TestNewWorkerIsTerminatedOnlyIfTwoChecksFailAndNodeIsNotReady(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ nodeless, noKubernetes, pending, impaired, terminated bool }{
		"Kubernetes alone":                         {nodeless: true},
		"Kubernetes and EC2":                       {nodeless: true, impaired: true, terminated: true},
		"Kubernetes and Auto Scaling":              {nodeless: true, pending: true, terminated: true},
		"Auto Scaling alone, without Kubernetes":   {noKubernetes: true, pending: true},
		"Auto Scaling and EC2, without Kubernetes": {noKubernetes: true, pending: true, impaired: true, terminated: true},
		"Auto Scaling and EC2, of a ready node":    {pending: true, impaired: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				worker := n.instanceOf(workers)
				state := regexp.MustCompile(`(?s)(<InstanceId>` + worker + `</InstanceId>.*?<LifecycleState>)\w+`)
				n.noKubernetes, n.process.rewriteResponse = c.noKubernetes, func(body string) string {
					if c.pending {
						body = state.ReplaceAllString(body, "${1}Pending:Wait")
					}
					if c.impaired {
						body = failStatusChecks(body)
					}
					return body
				}
				if c.nodeless {
					n.sim.kubernetes.DeleteNode(worker)
				}
				advance(20 * time.Minute)
				n.reconcileForMinutes(3)
				first := n.group(workers).Instances[0]
				if terminated := aws.ToString(first.InstanceId) != worker || first.LifecycleState != "InService"; terminated != c.terminated {
					t.Errorf("terminated = %t, want the opposite; reported reasons: %s", terminated, n.reasons)
				}
				if !c.terminated {
					n.wantReported("aws ec2 terminate-instances --instance-ids " + worker)
				}
			})
		})
	}
}

func TestOnlyWorkersCanSwitchToSpot(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(onSpot(small, "Master"), "spot")
		n.reconcileForMinutes(1)
		if !n.last.Blocker.Is(condition.SpotControlPlane) || slices.ContainsFunc(allGroups, func(g string) bool { return n.group(g).MixedInstancesPolicy != nil }) {
			t.Errorf("want SpotControlPlane and no group changed, got: %s", n.last.Status.SyncReason())
		}
		n.commitManifest(onSpot(small, "Node"), "spot workers")
		n.reconcileForMinutes(1)
		if warnings := strings.Join(n.last.Planned.Plan.Warnings, "; "); !strings.Contains(warnings, "share of spot") {
			t.Errorf("warnings = %q, want one about the share of spot instances", warnings)
		}
		n.until("it is applied", time.Hour, n.isConverged)
		if n.group(workers).MixedInstancesPolicy == nil {
			t.Error("the workers have no mixed instances policy")
		}
	})
}

func TestARefusedCommitDoesNotLeaveAZoneOutOfService(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(controlPlaneGroup("a"))
		n.commitManifest(large, "large")
		n.until("the first instance leaves", 10*time.Minute, func() bool { return n.tagsOf(instance)[topology.TagLeaving] != "" })
		n.commitManifest(onSpot(large, "Master"), "refused")
		n.until("nothing is left to do", 30*time.Minute, func() bool { return n.isIdle() })
		if states := n.targetStates(instance); !slices.Equal(states, []string{"healthy"}) {
			t.Errorf("target states = %v, want [healthy]", states)
		}
		n.sim.checkLostZones(t)
	})
}

func TestRefusedCommitDoesNotBlockARollback(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBootHook(failBootsOfVersion(2))
		n.commitManifest(newerImage, "newer")
		n.until("the first instance has ended", time.Hour, func() bool { return strings.HasPrefix(n.sim.describeLosses(), "us-east-1a taken out") })
		n.commitManifest(onSpot(newerImage, "Master"), "refused")
		n.until("nothing is left to do", 2*time.Hour, func() bool { return !n.last.Status.Operation.InFlight })
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantQuorum()
		n.commitManifest(onSpot(newestImage, "Master"), "refused again")
		if n.reconcileForMinutes(2); !n.last.Report.Halted() {
			t.Error("a refused commit lifted the halt")
		}
	})
}

func TestAStepThatKeepsFailingDoesNotLeaveAZoneOutOfService(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(controlPlaneGroup("a"))
		n.sim.blockDrains()
		n.commitManifest(newerImage, "newer")
		n.until("the first node is drained", 10*time.Minute, func() bool { return n.countCordoned() > 0 })
		n.sim.region.SetIntercept(func(c awssim.Call) awssim.Outcome {
			if c.Operation == "CreateLaunchTemplateVersion" && !strings.Contains(string(c.Body), "DryRun=true") {
				return awssim.Deny
			}
			return awssim.Proceed
		})
		n.commitManifest(newestImage, "newest")
		n.reconcileForMinutes(3)
		if states := n.targetStates(instance); !slices.Equal(states, []string{"healthy"}) || n.countCordoned() > 0 {
			t.Errorf("target states = %v and %d nodes are cordoned, want [healthy] and 0: %s", states, n.countCordoned(), n.last.Status.SyncReason().String())
		}
		n.sim.region.SetIntercept(nil)
		n.sim.unblockDrains()
		n.until("the roll is done", 3*time.Hour, n.isConverged)
		n.wantQuorum()
	})
}
