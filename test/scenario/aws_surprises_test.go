//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/status"
)

// IAM's simulator cannot see every denial, such as one of a service control policy with conditions.
func TestANodeServesAgainIfAWSDeniesItsTermination(t *testing.T) {
	t.Parallel()
	for name, changed := range map[string]string{
		"a control-plane node": strings.Replace(fullGroup, "t3.medium", "m5.large", 1),
		"a worker":             largerFullGroup,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				const terminate = "TerminateInstanceInAutoScalingGroup"
				n := newScenario(t, fullGroup)
				n.sim.region.SetIntercept(awssim.OnOperation("autoscaling", terminate, awssim.Deny))
				n.commitManifest(changed, "larger nodes")

				n.until("the termination is denied", time.Hour, func() bool { return n.last.Status.Sync == status.Failed })
				for id, node := range n.nodes() {
					if !node.Schedulable {
						t.Errorf("%s is still cordoned after the reconcile that was denied", id)
					}
				}

				// The delays of 1, 2, 4, 8, 16, 32 and 60 minutes leave room for seven attempts.
				n.reconcileForMinutes(120)
				if attempts := n.process.calls.ByOperation()[terminate]; attempts > 7 {
					t.Errorf("a node was drained %d times in two hours", attempts)
				}
				if s := n.last.Status; s.Sync != status.Blocked || s.SyncReason().Code != condition.CodeAccessDenied {
					t.Errorf("the cluster is %s, want Blocked by the denial: %s", s.Sync, s.SyncReason())
				}
				if !n.last.Status.Health.IsSteady() {
					t.Errorf("the cluster is not healthy while it waits: %+v", n.last.Status.Health)
				}

				n.sim.region.SetIntercept(nil)
				n.until("the rollout ends", 2*time.Hour, n.isConverged)
			})
		})
	}
}

func TestTheInstancesOfAWarmPoolAreReplaced(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		withPool := strings.NewReplacer("  role: Node\n", "  role: Node\n  warmPool: {minSize: 1, maxSize: 1}\n")
		n := newScenario(t, withPool.Replace(fullGroup))
		findWarmInstance := func() asgtypes.Instance {
			n.reconcileForMinutes(5)
			pool, err := n.AutoScaling.DescribeWarmPool(n.Context(), &autoscaling.DescribeWarmPoolInput{AutoScalingGroupName: new(workers)})
			n.must(err)
			if len(pool.Instances) != 1 {
				t.Fatalf("the pool has %d instances, want one", len(pool.Instances))
			}
			return pool.Instances[0]
		}
		old := findWarmInstance()
		isOld := func(instance asgtypes.Instance) bool { return *instance.InstanceId == *old.InstanceId }

		// If the old instance stayed in the pool, the surge would put it into service, and the rollout would end all the same.
		n.commitManifest(withPool.Replace(largerFullGroup), "larger workers")
		n.until("the rollout ends", 2*time.Hour, func() bool {
			if slices.ContainsFunc(n.group(workers).Instances, isOld) {
				t.Fatal("the outdated instance of the pool was put into service")
			}
			return n.isConverged()
		})

		if got := *findWarmInstance().InstanceType; got != "m5.large" {
			t.Errorf("the instance in the pool is a %s, want the new type", got)
		}
	})
}

// otherAutoScaling answers each open question about Auto Scaling in the way that the simulator does not assume.
var otherAutoScaling = awssim.Traits{
	DeregistersAgain:            true,
	LaunchesAfterSuspension:     true,
	SecondTerminationDecrements: true,
	SuspensionStopsTerminations: true,
}

func TestWorkersRollAndShrinkWhateverIsUnknownOfAutoScaling(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newBalancedScenario(t)
		n.sim.region.SetTraits(otherAutoScaling)

		// After each termination, the next observation still shows the groups as they were. The live reads name only one group.
		var lastObserved string
		var terminations int
		n.process.rewriteResponse = func(body string) string {
			if !strings.Contains(body, "<DescribeAutoScalingGroupsResponse") || strings.Count(body, "<AutoScalingGroupARN>") < 2 {
				return body
			}
			if count := n.process.calls.ByOperation()["TerminateInstanceInAutoScalingGroup"]; count > terminations {
				terminations = count
				return lastObserved
			}
			lastObserved = body
			return body
		}

		surging := strings.Replace(largerFullGroup, "  role: Node\n", "  role: Node\n  rollingUpdate: {maxSurge: 3}\n", 1)
		n.commitManifest(strings.Replace(surging, "minSize: 3", "minSize: 1", 1), "larger workers")
		n.until("the rollout ends", 2*time.Hour, n.isConverged)
		n.wantNoTraceOfSurge(1, 3, 3)

		n.commitManifest(strings.Replace(n.manifest, "maxSize: 3", "maxSize: 2", 1), "fewer workers")
		n.until("the group has shrunk", time.Hour, n.isConverged)
		n.wantNoTraceOfSurge(1, 2, 2)
		n.workloads.wantNoPodLost()
	})
}

func TestAClusterStopsAlthoughTerminationsAreSuspended(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, strings.Replace(fullGroup, "  role: Node\n", "  role: Node\n  suspendProcesses: [Terminate]\n", 1))
		n.sim.region.SetTraits(otherAutoScaling)

		stop := strings.NewReplacer("minSize: 1", "minSize: 0", "maxSize: 1", "maxSize: 0", "minSize: 3", "minSize: 0", "maxSize: 3", "maxSize: 0")
		n.commitManifest(stop.Replace(withAllowDowntime(n.manifest)), "stop")
		n.until("the cluster has stopped", 2*time.Hour, n.isApplied)
	})
}
