//go:build integration

package scenario

import (
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// fullGroup has three workers, and room for neither more nor fewer.
var (
	fullGroup       = controlPlaneOnly + withSize(workerGroup, 3)
	largerFullGroup = controlPlaneOnly + strings.Replace(withSize(workerGroup, 3), "t3.medium", "m5.large", 1)
)

// newBalancedScenario attaches a load balancer to a full group. No worker is healthy in it, which must stop nothing.
func newBalancedScenario(t *testing.T) *scenario {
	n := newScenario(t, fullGroup)
	n.mustCall(n.AutoScaling.AttachLoadBalancerTargetGroups(n.Context(), &autoscaling.AttachLoadBalancerTargetGroupsInput{
		AutoScalingGroupName: new(workers),
		TargetGroupARNs:      []string{n.createUnhealthyTargetGroup()},
	}))
	n.runWorkloads()
	return n
}

func (n *scenario) createClassicLoadBalancer(name string) {
	n.mustCall(n.ClassicELB.CreateLoadBalancer(n.Context(), &classicelb.CreateLoadBalancerInput{
		LoadBalancerName: &name,
		Subnets:          strings.Split(*n.group(workers).VPCZoneIdentifier, ","),
		Listeners:        []classictypes.Listener{{Protocol: new("TCP"), LoadBalancerPort: 80, InstancePort: new(int32(30080))}},
	}))
}

func (n *scenario) isRaised() bool { return *n.group(workers).DesiredCapacity > 3 }

// wantNoTraceOfSurge also checks that Quorate has chosen every instance that the group has lost.
func (n *scenario) wantNoTraceOfSurge(low, desired, high int32) {
	n.Helper()
	n.wantSizes(low, desired, high)
	n.workloads.wantNoNodeOrGroupBlocked()

	for _, tag := range n.group(workers).Tags {
		if *tag.Key == topology.TagSurge {
			n.Errorf("the group still has the tag %s=%s", *tag.Key, *tag.Value)
		}
	}

	for _, instance := range n.group(workers).Instances {
		if *instance.ProtectedFromScaleIn && instance.LifecycleState == "InService" {
			n.Errorf("%s still has scale-in protection", *instance.InstanceId)
		}
	}

	all, err := n.AutoScaling.DescribeScalingActivities(n.Context(), &autoscaling.DescribeScalingActivitiesInput{AutoScalingGroupName: new(workers)})
	n.must(err)
	for _, activity := range all.Activities {
		if strings.Contains(*activity.Cause, "actual capacity, shrinking") || strings.HasPrefix(*activity.Description, "Detaching") {
			n.Errorf("%s: %s", *activity.Description, *activity.Cause)
		}
	}
}

func TestARaisedGroupReturnsToItsSizes(t *testing.T) {
	t.Parallel()
	failLaunches := func(n *scenario) {
		n.sim.region.SetLaunchHook(func(l awssim.Launch) awssim.LaunchOutcome {
			if l.Version == 2 {
				return awssim.NoCapacity
			}
			return awssim.LaunchSucceeds
		})
	}
	crashPods := func(n *scenario) { n.workloads.crashOn = "m5.large" }

	for _, tc := range []struct {
		name  string
		fault func(*scenario)
		// commit follows once the group is raised.
		commit   string
		halts    bool
		wantSize int32
	}{
		{name: "after its rollout", wantSize: 3},
		{name: "after a rollback", fault: crashPods, halts: true, wantSize: 3},
		{name: "after a rollback of a template that cannot launch", fault: failLaunches, halts: true, wantSize: 3},
		{name: "after a revert", commit: fullGroup, wantSize: 3},
		{name: "after a revert of a template that cannot launch", fault: failLaunches, commit: fullGroup, wantSize: 3},
		{name: "after a commit that adds a worker", commit: withWorkers(largerFullGroup, 4), wantSize: 4},
		{name: "after a commit that removes a worker", commit: withWorkers(largerFullGroup, 2), wantSize: 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newBalancedScenario(t)
				if tc.fault != nil {
					tc.fault(n)
				}

				n.commitManifest(largerFullGroup, "larger")
				n.until("the group is raised", time.Hour, n.isRaised)
				if tc.commit != "" {
					n.commitManifest(tc.commit, "another")
				}

				isOver := n.isConverged
				if tc.halts {
					isOver = n.isHalted
				}
				n.until("the rollout is over", 3*time.Hour, isOver)
				if tc.halts {
					n.reconcileForMinutes(10) // a failed node's connections drain first
				}
				n.wantNoTraceOfSurge(tc.wantSize, tc.wantSize, tc.wantSize)
			})
		})
	}
}

func TestAGroupBehindAnExternalClassicLoadBalancerIsNotDetached(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, fullGroup)
		n.createClassicLoadBalancer("shop")
		n.runWorkloads()

		attach := strings.NewReplacer("  role: Node\n", "  role: Node\n  externalLoadBalancers: [{loadBalancerName: shop}]\n")
		n.commitManifest(attach.Replace(fullGroup), "attach")
		n.until("the load balancer is attached", time.Hour, n.isConverged)

		n.commitManifest(attach.Replace(largerFullGroup), "larger")
		n.until("the rollout is done", 3*time.Hour, n.isConverged)

		n.wantNoTraceOfSurge(3, 3, 3)
	})
}

func withWorkers(manifest string, size int) string {
	return controlPlaneOnly + withSize(manifest[len(controlPlaneOnly):], size)
}

func TestAnInterruptedSurgeLeavesNoRaisedSize(t *testing.T) {
	t.Parallel()
	// A surge begins with a protection, its record and the sizes, and ends with a termination, the protection, maxSize and the record.
	// Each new instance is protected in between.
	const writes = 10

	for lost := int32(1); lost <= writes; lost++ {
		t.Run(fmt.Sprint("before write ", lost), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newBalancedScenario(t)
				n.commitManifest(largerFullGroup, "larger")

				var sent atomic.Int32
				n.sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
					body := string(call.Body)
					resizes := strings.Contains(body, "MaxSize=") || strings.Contains(body, "ShouldDecrementDesiredCapacity=true")
					protects := strings.Contains(body, "Action=SetInstanceProtection")
					isForSurge := call.Service == "autoscaling" && (resizes || protects || strings.Contains(body, url.QueryEscape(topology.TagSurge)))
					if !isForSurge || sent.Add(1) != lost {
						return awssim.Proceed
					}
					n.process.killed.Store(true)
					return awssim.DropRequest
				})
				n.until("the service is killed", 3*time.Hour, n.process.killed.Load)
				n.process = n.process.successor()

				n.until("the rollout is done", 3*time.Hour, n.isConverged)
				n.wantNoTraceOfSurge(3, 3, 3)
			})
		})
	}
}

func TestTheWaitForAServiceBalancerEndsIfNoControllerDeregistersTheNode(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, fullGroup)
		n.runWorkloads()

		// A Service gets a Classic load balancer by default.
		n.createClassicLoadBalancer("shop")
		n.mustCall(n.ClassicELB.RegisterInstancesWithLoadBalancer(n.Context(), &classicelb.RegisterInstancesWithLoadBalancerInput{
			LoadBalancerName: new("shop"),
			Instances:        []classictypes.Instance{{InstanceId: new(n.instanceOf(workers))}},
		}))

		n.commitManifest(largerFullGroup, "larger")
		n.until("the rollout is done", 3*time.Hour, n.isConverged)

		n.wantReported("it is still a target of shop")
	})
}

func TestARolloutNamesTheCordonedNewNodeThatItWaitsFor(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, fullGroup)
		n.runWorkloads()
		old := n.nodes()

		// At the cluster's pace, other successors would stand in for it.
		var fresh string
		n.commitManifest(withWorkerSpec(largerFullGroup, "rollingUpdate: {maxSurge: 1}"), "larger")
		n.until("a new node has joined", time.Hour, func() bool {
			for id, node := range n.nodes() {
				if old[id].Name == "" {
					fresh = node.Name // the simulator names a node after its instance
				}
			}
			return fresh != ""
		})

		n.sim.kubernetes.UpdateNode(fresh, func(node *corev1.Node) { node.Spec.Unschedulable = true })
		n.reconcileForMinutes(6)

		n.wantReported("the node of " + fresh + " is cordoned")
		if n.hasReported("is being drained") {
			t.Error("a node was drained, although its pods have no room")
		}

		n.sim.kubernetes.UpdateNode(fresh, func(node *corev1.Node) { node.Spec.Unschedulable = false })
		n.until("the rollout is done", 3*time.Hour, n.isConverged)
	})
}
