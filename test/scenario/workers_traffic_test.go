//go:build integration

package scenario

import (
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/status"
)

const ingressPort = 30080

// An ingress is a target group that the workers of a scenario serve.
type ingress struct {
	*scenario
	arn string
	// isDeaf selects the instances that fail its health check.
	isDeaf func(awssim.Instance) bool
	// fewest is the lowest number of healthy targets that it has had since they were all healthy.
	fewest int
}

// createTargetGroups creates a load balancer with a listener for each of count target groups, and returns their ARNs.
func (n *scenario) createTargetGroups(name string, count int) (arns []string) {
	ctx := n.Context()
	all, err := n.ELB.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{})
	n.must(err)

	subnets := strings.Split(*n.group(workers).VPCZoneIdentifier, ",")
	balancer, err := n.ELB.CreateLoadBalancer(ctx, &elb.CreateLoadBalancerInput{Name: &name, Type: "network", Scheme: "internal", Subnets: subnets})
	n.must(err)

	for i := range count {
		group, err := n.ELB.CreateTargetGroup(ctx, &elb.CreateTargetGroupInput{
			Name:     new(fmt.Sprint(name, "-", i)),
			Port:     new(int32(ingressPort)),
			Protocol: "TCP",
			VpcId:    all.LoadBalancers[0].VpcId,
		})
		n.must(err)

		arn := group.TargetGroups[0].TargetGroupArn
		n.mustCall(n.ELB.CreateListener(ctx, &elb.CreateListenerInput{
			LoadBalancerArn: balancer.LoadBalancers[0].LoadBalancerArn,
			Port:            new(int32(1000 + i)),
			Protocol:        "TCP",
			DefaultActions:  []elbtypes.Action{{Type: "forward", TargetGroupArn: arn}},
		}))
		arns = append(arns, *arn)
	}
	return arns
}

// newIngress returns three workers that are healthy in a target group, which another tool has attached to their group.
func newIngress(t *testing.T, manifest string) *ingress {
	n := &ingress{scenario: newScenario(t, manifest), isDeaf: func(awssim.Instance) bool { return false }}
	n.runWorkloads()

	n.arn = n.createTargetGroups("shop", 1)[0]
	n.mustCall(n.AutoScaling.AttachLoadBalancerTargetGroups(n.Context(), &autoscaling.AttachLoadBalancerTargetGroupsInput{
		AutoScalingGroupName: new(workers),
		TargetGroupARNs:      []string{n.arn},
	}))
	n.serveUntil("all targets are healthy", func() bool { return n.countHealthy() == 3 })
	n.fewest = 3
	return n
}

func (n *ingress) countHealthy() (count int) {
	for _, isHealthy := range n.sim.region.HealthyTargets(n.arn) {
		if isHealthy {
			count++
		}
	}
	return count
}

// serveUntil is [scenario.until] with workers that answer the health check.
func (n *ingress) serveUntil(what string, done func() bool) {
	n.Helper()
	n.until(what, 2*time.Hour, func() bool {
		for _, instance := range n.sim.region.Instances() {
			address := netip.AddrPortFrom(instance.PrivateIP, ingressPort)
			n.sim.listening.Store(address, true)
			if n.isDeaf(instance) {
				n.sim.listening.Delete(address)
			}
		}

		n.fewest = min(n.fewest, n.countHealthy())
		return done()
	})
}

// withIngress returns a group of three workers with a name, that lists the target group.
func (n *ingress) withIngress(name string) string {
	group := strings.ReplaceAll(withSize(workerGroup, 3), ": nodes\n", ": "+name+"\n")
	return strings.Replace(group, "  role: Node\n", "  role: Node\n  externalLoadBalancers: [{targetGroupArn: \""+n.arn+"\"}]\n", 1)
}

func TestATargetGroupMovesOnlyOnceItsNewGroupServes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newIngress(t, fullGroup)
		n.commitManifest(controlPlaneOnly+n.withIngress("nodes"), "list the target group")
		n.serveUntil("it is applied", n.isConverged)

		n.isDeaf = func(instance awssim.Instance) bool { return instance.Type == "m5.large" }
		n.commitManifest(fullGroup+strings.Replace(n.withIngress("edge"), "t3.medium", "m5.large", 1), "move it")
		n.serveUntil("a person is asked", func() bool { return n.last.Status.Sync == status.Blocked })
		n.wantReported("stays attached, because load balancer shop-0 needs 3 healthy targets and would have 0")

		n.isDeaf = func(awssim.Instance) bool { return false }
		n.serveUntil("it has moved", n.isConverged)

		if n.fewest < 3 {
			t.Errorf("the target group had only %d healthy targets, want 3", n.fewest)
		}
		if left := n.group(workers).TargetGroupARNs; len(left) > 0 {
			t.Errorf("the old group still has %v", left)
		}
	})
}

func TestARolloutEndsIfDeregisteredTargetsOnlyLookUnhealthy(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newIngress(t, fullGroup)
		n.commitManifest(controlPlaneOnly+n.withIngress("nodes"), "list the target group")
		n.serveUntil("it is applied", n.isConverged)

		n.sim.region.SetTraits(awssim.Traits{KeepsFailedReason: true})
		n.commitManifest(strings.ReplaceAll(n.manifest, "t3.medium", "m5.large"), "replace all nodes")
		n.serveUntil("they are replaced", n.isConverged)

		n.sim.checkLostZones(t, rolledZones...)
		if n.fewest < 3 {
			t.Errorf("the target group had only %d healthy targets, want 3", n.fewest)
		}
	})
}

func TestARenameEmptiesATargetGroupOnlyWithAConfirmation(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newIngress(t, fullGroup)
		renamed := controlPlaneOnly + withSize(renamedWorkers[len(controlPlaneOnly):], 3)

		n.commitManifest(renamed, "rename")
		n.reconcileForMinutes(30)
		id := n.awaitRequest(confirm.EmptyBalancer)

		n.wantBlockedBy(condition.BalancersEmptied)
		if reason := n.last.Status.SyncReason().String(); !strings.Contains(reason, "shop-0") {
			t.Errorf("the status does not name the target group: %s", reason)
		}
		if healthy := n.countHealthy(); healthy < 3 {
			t.Errorf("the target group has %d healthy targets, want 3", healthy)
		}

		n.commitManifest(annotateCluster(renamed, "confirm", id), "confirm")
		n.serveUntil("the old group is gone", n.isConverged)
	})
}

func TestClosingThePortOfALoadBalancerIsNoSuccess(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		open := strings.Replace(fullGroup, "  kubernetesVersion:", "  nodePortAccess: [10.0.0.0/8]\n  kubernetesVersion:", 1)
		n := newIngress(t, open)

		n.commitManifest(fullGroup, "close the node ports")
		n.isDeaf = func(awssim.Instance) bool { return true }
		n.serveUntil("the change has ended", func() bool { return n.isConverged() || n.last.Status.Health.State == health.Degraded })

		if n.isConverged() {
			t.Fatal("the change has succeeded")
		}
		if reason := n.last.Status.SyncReason().String(); !strings.Contains(reason, "load balancer shop-0 has 0 of 3 healthy targets") {
			t.Errorf("the status does not count the targets: %s", reason)
		}

		// A revert gives the load balancer no target by itself.
		n.commitManifest(open, "revert")
		n.reconcileForMinutes(3)
		if state := n.last.Status.Health.State; state != health.Degraded {
			t.Errorf("the cluster is %s without a healthy target, want Degraded", state)
		}

		n.isDeaf = func(awssim.Instance) bool { return false }
		n.serveUntil("the targets have recovered", func() bool { return n.isConverged() && n.last.Status.Health.State == health.Healthy })
	})
}

func TestTheTargetGroupsOfOthersAreReadOnceForEachChange(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, fullGroup)
		n.runWorkloads()
		n.createTargetGroups("foreign", 20)

		var reads atomic.Int32
		n.sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
			if call.Operation == "DescribeTargetHealth" && strings.Contains(string(call.Body), "foreign") {
				reads.Add(1)
			}
			return awssim.Proceed
		})
		n.commitManifest(largerFullGroup, "larger")
		n.until("the rollout is done", 3*time.Hour, n.isConverged)

		if got := reads.Load(); got != 20 {
			t.Errorf("20 target groups were read %d times", got)
		}
	})
}

func TestMoreAndLargerWorkersLaunchWithTheNewType(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, oneWorker)
		n.runWorkloads()

		var outdated atomic.Int32
		n.sim.region.SetLaunchHook(func(l awssim.Launch) awssim.LaunchOutcome {
			if strings.HasPrefix(l.Template, "nodes.") && l.Version == 1 {
				outdated.Add(1)
			}
			return awssim.LaunchSucceeds
		})

		// The control plane rolls first, so the workers grow long before their turn.
		n.commitManifest(large[:len(large)-len(workerGroup)]+largerFullGroup[len(controlPlaneOnly):], "more and larger")
		n.until("the group has grown", 5*time.Minute, func() bool { return len(n.group(workers).Instances) >= 3 })
		n.until("the rollout is done", 3*time.Hour, n.isConverged)

		if got := outdated.Load(); got > 0 {
			t.Errorf("%d workers were launched with the old template", got)
		}
	})
}
