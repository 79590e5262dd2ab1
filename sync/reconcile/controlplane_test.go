package reconcile_test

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
	"github.com/quorate/quorate/topology"
)

// targets are the states of an instance's targets; empty if no load balancer knows it.
func (o operator) targets(instance string) []string {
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

// order is that of the control-plane groups in the latest plan, by zone.
func (n *scenario) order() []string {
	var zones []string
	for _, s := range n.last.Planned.Steps {
		if s.Change.Effect == diff.Roll && s.Zone != "" {
			zones = append(zones, s.Zone)
		}
	}
	return zones
}

// leaders makes a member of each etcd cluster its leader.
func (g *sim) leaders(main, events string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leads = map[string]string{"main": main, "events": events}
}

func TestLeadersGoLastAndLeadNoMoreWhenTheyGo(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.leaders("a", "a")
		n.commits(large, "large")
		n.reconcile()
		if got, want := n.order(), []string{"us-east-1b", "us-east-1c", "us-east-1a"}; !slices.Equal(got, want) {
			t.Errorf("the plan says %v, want %v", got, want)
		}
		last := n.last.Planned.Steps[slices.IndexFunc(n.last.Planned.Steps, func(s order.Step) bool { return s.Zone == "us-east-1a" })]
		if !strings.Contains(last.OrderReason, "it leads etcd events and main") {
			t.Errorf("the plan says of the leader %q", last.OrderReason)
		}
		n.until("the roll is done", 2*time.Hour, n.well)
		n.sim.check(t, "us-east-1b", "us-east-1c", "us-east-1a")
		if len(n.sim.fallen) > 0 {
			t.Errorf("instances ended while they led: %v", n.sim.fallen)
		}
	})
}

func TestAnUnhealthyControlPlaneNodeGoesFirst(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.mu.Lock()
		delete(n.sim.up, "main/c")
		n.sim.mu.Unlock()
		n.commits(large, "large")
		n.reconcile()
		if got, want := n.order(), []string{"us-east-1c", "us-east-1a", "us-east-1b"}; !slices.Equal(got, want) {
			t.Errorf("the plan says %v, want %v", got, want)
		}
		n.until("the roll is done", 2*time.Hour, n.well)
		n.sim.check(t, "us-east-1c", "us-east-1a", "us-east-1b")
	})
}

// wantNotNeeded asks of an instance that was told to end a moment ago that it bears its mark, that no load
// balancer knows it, and that what it knew is in a snapshot.
func (n *scenario) wantNotNeeded(instance string) {
	n.Helper()
	if states := n.targets(instance); len(states) > 0 {
		n.Errorf("%s was told to end while its targets were %v", instance, states)
	}
	if n.tagsOf(instance)[topology.TagLeaving] == "" {
		n.Errorf("%s bears no mark", instance)
	}
	for _, etcd := range []string{"main", "events"} {
		if !slices.ContainsFunc(n.snapshots(etcd), func(s ec2types.Snapshot) bool {
			return s.State == ec2types.SnapshotStateCompleted && time.Since(*s.StartTime) <= 30*time.Minute
		}) {
			n.Errorf("%s was told to end without a fresh snapshot of etcd %s", instance, etcd)
		}
	}
}

// TestAControlPlaneNodeGoesOnlyWhenNothingNeedsItAnyMore checks the world at the moment at which each instance is told
// to end.
func TestAControlPlaneNodeGoesOnlyWhenNothingNeedsItAnyMore(t *testing.T) {
	t.Parallel()
	for name, manifests := range map[string][2]string{
		"behind a network load balancer": {small, large},
		"behind a Classic one":           {classic, strings.Replace(large, "class: Network", "class: Classic", 1)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, manifests[0])
				n.commits(manifests[1], "large")
				ended := 0
				n.until("the roll is done", 2*time.Hour, func() bool {
					for _, zone := range []string{"a", "b", "c"} {
						for _, i := range n.group(masterIn(zone)).Instances {
							instance := aws.ToString(i.InstanceId)
							if told := n.last.Report.Reason(); strings.Contains(told, "instance "+instance) && strings.HasSuffix(told, "is being replaced") {
								ended++
								n.wantNotNeeded(instance)
							}
						}
					}
					return n.well()
				})
				if ended != 3 {
					t.Errorf("%d instances were told to end", ended)
				}
				n.sim.check(t, rolledZones...)
				for _, zone := range []string{"a", "b", "c"} {
					if took, err := time.ParseDuration(n.tagsOf(n.instanceOf(masterIn(zone)))[topology.TagReadyAfter]); err != nil || took <= 0 || took > 30*time.Minute {
						t.Errorf("the instance in %s was back after %v (%v)", zone, took, err)
					}
				}
			})
		})
	}
}

func TestAControlPlaneNodeIsGivenBackWhenTheCommitIsTakenBack(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(masterIn("a"))
		n.commits(large, "large")
		n.until("the first instance leaves", 10*time.Minute, func() bool { return n.tagsOf(instance)[topology.TagLeaving] != "" })
		n.commits(small, "back")
		n.until("all is as before", 30*time.Minute, n.well)
		if got := n.instanceOf(masterIn("a")); got != instance {
			t.Errorf("%s took the place of %s", got, instance)
		}
		if states := n.targets(instance); !slices.Equal(states, []string{string(elbtypes.TargetHealthStateEnumHealthy)}) {
			t.Errorf("its targets are %v", states)
		}
		if tags := n.tagsOf(instance); tags[topology.TagLeaving] != "" {
			t.Errorf("it bears the mark still: %v", slices.Sorted(maps.Keys(tags)))
		}
		n.sim.check(t)
	})
}

func TestWorkersLaunchedMeanwhileAreOfTheOldTemplate(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, sixWorkers)
		n.commits(strings.ReplaceAll(sixLarge, "machineType: t3.medium\n  minSize: 1\n", "machineType: m5.large\n  minSize: 1\n"), "large")
		n.until("the control plane rolls", 2*time.Hour, func() bool { return strings.HasPrefix(n.versions(masterIn("a"))[0], "2 [") })
		_, err := n.AutoScaling.SetDesiredCapacity(n.Context(), &autoscaling.SetDesiredCapacityInput{AutoScalingGroupName: aws.String(workers), DesiredCapacity: aws.Int32(7)})
		n.must(err)
		seventh := false
		n.until("the last control-plane node is made anew", 2*time.Hour, func() bool {
			got := n.versions(workers)[0] // checked first: what is done of the control-plane nodes then stays done
			done := n.versions(masterIn("c"))[0] == "2 [2]"
			if !done && !strings.HasPrefix(got, "1 [1 1 1 1 1 1") {
				t.Fatalf("the workers are %s before the control plane is done", got)
			}
			seventh = seventh || got == "1 [1 1 1 1 1 1 1]"
			return done
		})
		if !seventh {
			t.Error("no worker was launched meanwhile")
		}
		n.until("the roll is done", 3*time.Hour, n.well)
		if attached, _ := n.running(); attached != 7 || !strings.HasPrefix(n.versions(workers)[0], "2 ") {
			t.Errorf("%d workers run at the end: %s", attached, n.versions(workers)[0])
		}
	})
}

// twoZones puts the third control-plane node into the zone of the second.
func twoZones(t *testing.T, manifest string) string {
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
		n := newScenario(t, twoZones(t, small))
		n.commits(twoZones(t, large), "large")
		n.until("the roll is done", 2*time.Hour, n.well)
		n.sim.check(t, "us-east-1a", "us-east-1b", "us-east-1b")
	})
}
