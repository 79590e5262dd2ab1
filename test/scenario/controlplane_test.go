//go:build integration

package scenario

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// targetStates returns the state of an instance at each load balancer that it is registered with.
func (o operator) targetStates(instance string) []string {
	o.Helper()
	groups, err := o.ELB.DescribeTargetGroups(o.Context(), &elb.DescribeTargetGroupsInput{})
	o.must(err)
	var states []string
	classics, err := o.ClassicELB.DescribeLoadBalancers(o.Context(), &classicelb.DescribeLoadBalancersInput{})
	o.must(err)
	for _, b := range classics.LoadBalancerDescriptions {
		for _, i := range b.Instances {
			if aws.ToString(i.InstanceId) == instance {
				states = append(states, "a member of "+aws.ToString(b.LoadBalancerName))
			}
		}
	}
	for _, g := range groups.TargetGroups {
		health, err := o.ELB.DescribeTargetHealth(o.Context(), &elb.DescribeTargetHealthInput{TargetGroupArn: g.TargetGroupArn})
		o.must(err)
		for _, d := range health.TargetHealthDescriptions {
			if aws.ToString(d.Target.Id) == instance {
				states = append(states, string(d.TargetHealth.State))
			}
		}
	}
	return states
}

func (o operator) tagsOf(instance string) map[string]string {
	o.Helper()
	out, err := o.EC2.DescribeInstances(o.Context(), &ec2.DescribeInstancesInput{InstanceIds: []string{instance}})
	o.must(err)
	tags := map[string]string{}
	for _, t := range out.Reservations[0].Instances[0].Tags {
		tags[aws.ToString(t.Key)] = aws.ToString(t.Value)
	}
	return tags
}

func (o operator) snapshots(etcd string) []ec2types.Snapshot {
	o.Helper()
	out, err := o.EC2.DescribeSnapshots(o.Context(), &ec2.DescribeSnapshotsInput{Filters: []ec2types.Filter{
		{Name: aws.String("tag-key"), Values: []string{topology.TagBackup}},
		{Name: aws.String("tag-key"), Values: []string{topology.TagEtcdPrefix + etcd}},
	}})
	o.must(err)
	return out.Snapshots
}

// rolloutOrder returns the zones of the control-plane groups in the order in which the latest plan replaces them.
func (n *scenario) rolloutOrder() []string {
	var zones []string
	for _, s := range n.last.Planned.Steps {
		if s.Change.Effect == diff.Roll && s.Zone != "" {
			zones = append(zones, s.Zone)
		}
	}
	return zones
}

// setLeaders sets the leader of each etcd cluster.
func (g *sim) setLeaders(main, events string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaderOf = map[string]string{"main": main, "events": events}
}

func TestEtcdLeaderIsReplacedLastAfterTransferringLeadership(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.setLeaders("a", "a")
		n.commitManifest(large, "large")
		n.reconcile()
		if got, want := n.rolloutOrder(), []string{"us-east-1b", "us-east-1c", "us-east-1a"}; !slices.Equal(got, want) {
			t.Errorf("planned zone order = %v, want %v", got, want)
		}
		last := n.last.Planned.Steps[slices.IndexFunc(n.last.Planned.Steps, func(s order.Step) bool { return s.Zone == "us-east-1a" })]
		if !strings.Contains(last.OrderReason, "it leads etcd events and main") {
			t.Errorf("order reason of the leader's zone = %q, want it to mention the leadership", last.OrderReason)
		}
		n.until("the roll is done", 2*time.Hour, n.isConverged)
		n.sim.checkLostZones(t, "us-east-1b", "us-east-1c", "us-east-1a")
		if len(n.sim.lostLeaders) > 0 {
			t.Errorf("members %v were terminated while they were the leader", n.sim.lostLeaders)
		}
	})
}

func TestUnhealthyControlPlaneNodeIsReplacedFirst(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.mu.Lock()
		delete(n.sim.membersUp, "main/c")
		n.sim.mu.Unlock()
		n.commitManifest(large, "large")
		n.reconcile()
		if got, want := n.rolloutOrder(), []string{"us-east-1c", "us-east-1a", "us-east-1b"}; !slices.Equal(got, want) {
			t.Errorf("planned zone order = %v, want %v", got, want)
		}
		n.until("the roll is done", 2*time.Hour, n.isConverged)
		n.sim.checkLostZones(t, "us-east-1c", "us-east-1a", "us-east-1b")
	})
}

// wantSafeToTerminate checks an instance that has just been terminated. It must have the leaving tag and be deregistered from all
// load balancers, and both etcd clusters must have a recent snapshot.
func (n *scenario) wantSafeToTerminate(instance string) {
	n.Helper()
	if states := n.targetStates(instance); len(states) > 0 {
		n.Errorf("%s was terminated while it was still registered: %v", instance, states)
	}
	if n.tagsOf(instance)[topology.TagLeaving] == "" {
		n.Errorf("%s does not have the leaving tag", instance)
	}
	for _, etcd := range []string{"main", "events"} {
		if !slices.ContainsFunc(n.snapshots(etcd), func(s ec2types.Snapshot) bool {
			return s.State == ec2types.SnapshotStateCompleted && time.Since(*s.StartTime) <= 30*time.Minute
		}) {
			n.Errorf("%s was terminated without a recent snapshot of etcd %s", instance, etcd)
		}
	}
}

// TestControlPlaneNodeIsDeregisteredAndBackedUpBeforeTermination checks AWS right after each instance is terminated.
func TestControlPlaneNodeIsDeregisteredAndBackedUpBeforeTermination(t *testing.T) {
	t.Parallel()
	for name, manifests := range map[string][2]string{
		"behind a network load balancer": {small, large},
		"behind a Classic one":           {classic, strings.Replace(large, "class: Network", "class: Classic", 1)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, manifests[0])
				n.commitManifest(manifests[1], "large")
				terminated := 0
				n.until("the roll is done", 2*time.Hour, func() bool {
					for _, zone := range []string{"a", "b", "c"} {
						for _, i := range n.group(controlPlaneGroup(zone)).Instances {
							instance := aws.ToString(i.InstanceId)
							if reason := n.last.Report.Reason(); strings.Contains(reason, "instance "+instance) && strings.HasSuffix(reason, "is being replaced") {
								terminated++
								n.wantSafeToTerminate(instance)
							}
						}
					}
					return n.isConverged()
				})
				if terminated != 3 {
					t.Errorf("%d instances were terminated, want 3", terminated)
				}
				n.sim.checkLostZones(t, rolledZones...)
				for _, zone := range []string{"a", "b", "c"} {
					if took, err := time.ParseDuration(n.tagsOf(n.instanceOf(controlPlaneGroup(zone)))[topology.TagReadyAfter]); err != nil || took <= 0 || took > 30*time.Minute {
						t.Errorf("ready-after tag of the instance in zone %s = %v (error: %v), want a positive duration of at most 30m", zone, took, err)
					}
				}
			})
		})
	}
}

func TestRevertReturnsAControlPlaneNodeToService(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(controlPlaneGroup("a"))
		n.commitManifest(large, "large")
		n.until("the first instance leaves", 10*time.Minute, func() bool { return n.tagsOf(instance)[topology.TagLeaving] != "" })
		n.commitManifest(small, "back")
		n.until("all is as before", 30*time.Minute, n.isConverged)
		if got := n.instanceOf(controlPlaneGroup("a")); got != instance {
			t.Errorf("instance = %s, want the original %s", got, instance)
		}
		if states := n.targetStates(instance); !slices.Equal(states, []string{string(elbtypes.TargetHealthStateEnumHealthy)}) {
			t.Errorf("target states = %v, want [healthy]", states)
		}
		if tags := n.tagsOf(instance); tags[topology.TagLeaving] != "" {
			t.Errorf("the instance still has the leaving tag; tags: %v", slices.Sorted(maps.Keys(tags)))
		}
		n.sim.checkLostZones(t)
	})
}

func TestWorkersUseTheOldTemplateDuringAControlPlaneRollout(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, sixWorkers)
		n.commitManifest(strings.ReplaceAll(sixLarge, "machineType: t3.medium\n  minSize: 1\n", "machineType: m5.large\n  minSize: 1\n"), "large")
		n.until("the control plane rolls", 2*time.Hour, func() bool { return strings.HasPrefix(n.versions(controlPlaneGroup("a"))[0], "2 [") })
		_, err := n.AutoScaling.SetDesiredCapacity(n.Context(), &autoscaling.SetDesiredCapacityInput{AutoScalingGroupName: aws.String(workers), DesiredCapacity: aws.Int32(7)})
		n.must(err)
		seventh := false
		n.until("the last control-plane node is made anew", 2*time.Hour, func() bool {
			got := n.versions(workers)[0] // read first, so that a control plane that is not done below was not done here either
			done := n.versions(controlPlaneGroup("c"))[0] == "2 [2]"
			if !done && !strings.HasPrefix(got, "1 [1 1 1 1 1 1") {
				t.Fatalf("worker versions = %s before the control plane is done, want only version 1", got)
			}
			seventh = seventh || got == "1 [1 1 1 1 1 1 1]"
			return done
		})
		if !seventh {
			t.Error("the seventh worker was not launched during the control-plane rollout")
		}
		n.until("the roll is done", 3*time.Hour, n.isConverged)
		if attached, _ := n.countWorkers(); attached != 7 || !strings.HasPrefix(n.versions(workers)[0], "2 ") {
			t.Errorf("got %d workers with versions %s, want 7 in a group at version 2", attached, n.versions(workers)[0])
		}
	})
}

// withTwoZones moves the third control-plane node into the zone of the second.
func withTwoZones(t *testing.T, manifest string) string {
	t.Helper()
	const name = "  name: master-us-east-1c\n"
	before, rest, found := strings.Cut(manifest, name)
	moved := strings.Replace(rest, "  subnets:\n  - us-east-1c\n", "  subnets:\n  - us-east-1b\n", 1)
	if !found || moved == rest {
		t.Fatal("the example has no third control-plane node")
	}
	return before + name + moved
}

func TestTwoControlPlaneNodesInOneOfTwoZonesAreReplacedOneByOne(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withTwoZones(t, small))
		n.commitManifest(withTwoZones(t, large), "large")
		n.until("the roll is done", 2*time.Hour, n.isConverged)
		n.sim.checkLostZones(t, "us-east-1a", "us-east-1b", "us-east-1b")
	})
}
