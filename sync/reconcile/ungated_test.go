package reconcile_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
)

// With maxSize put back, Auto Scaling would end the oldest instance of each group: all members of etcd at once.
func TestControlPlaneGroupsThatAUserScaledUpAreLeftToTheOperator(t *testing.T) {
	t.Parallel()
	for story, minutes := range map[string]int{"the second instances run": 5, "they are yet to be launched": 0} {
		t.Run(story, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				first := map[string]string{}
				for _, zone := range []string{"a", "b", "c"} {
					group := masterIn(zone)
					first[group] = n.instanceOf(group)
					n.scale(group, 2)
				}
				for range minutes {
					n.minute()
				}
				if n.reconciles(30); n.last.Status.SyncReason().Code != condition.ControlPlaneScaled {
					t.Errorf("the operator is told: %s", n.last.Status.SyncReason().String())
				}

				for group, stays := range first {
					for _, i := range n.group(group).Instances {
						if *i.InstanceId != stays {
							n.did(n.AutoScaling.TerminateInstanceInAutoScalingGroup(t.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
								InstanceId: i.InstanceId, ShouldDecrementDesiredCapacity: new(true),
							}))
						}
					}
				}
				n.until("the groups are as their manifests say", time.Hour, n.well)
				for group, stays := range first {
					if now := n.instanceOf(group); now != stays {
						t.Errorf("%s has %s in place of %s", group, now, stays)
					}
				}
				n.wantQuorum()
			})
		})
	}
}

func TestProcessesAreNotResumedIfAWSWouldEndControlPlaneNodes(t *testing.T) {
	t.Parallel()
	for story, happens := range map[string]func(n *scenario, group string){
		"Auto Scaling finds them unhealthy": func(n *scenario, group string) {
			n.suspend(group, "ReplaceUnhealthy")
			n.did(n.AutoScaling.SetInstanceHealth(n.Context(), &autoscaling.SetInstanceHealthInput{
				InstanceId: new(n.instanceOf(group)), HealthStatus: new("Unhealthy"), ShouldRespectGracePeriod: new(false),
			}))
		},
		"the groups were scaled up and down again": func(n *scenario, group string) {
			n.scale(group, 2)
			n.minute()
			n.suspend(group, "Terminate")
			n.scale(group, 1)
		},
	} {
		t.Run(story, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				for _, zone := range []string{"a", "b", "c"} {
					happens(n, masterIn(zone))
				}
				n.reconciles(30)
				if !slices.ContainsFunc(n.last.Report.Outcomes, func(o apply.Outcome) bool {
					return o.Reason.Code == condition.ChangeGated && o.Reason.Who == condition.Operator
				}) {
					t.Errorf("the operator is told: %s", n.last.Status.SyncReason().String())
				}
				n.wantQuorum()

				// The remedy: by hand, one group at a time.
				for _, zone := range []string{"a", "b", "c"} {
					n.did(n.AutoScaling.ResumeProcesses(t.Context(), &autoscaling.ResumeProcessesInput{AutoScalingGroupName: new(masterIn(zone))}))
					for range 15 {
						n.minute()
					}
				}
				n.until("the groups are as their manifests say", time.Hour, n.well)
				n.wantQuorum()
			})
		})
	}
}

func TestAControlPlaneGroupWithoutAnInstanceIsPutRight(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		group := masterIn("a")
		n.suspend(group, "Launch")
		n.scale(group, 2)
		n.terminate(n.instanceOf(group))
		for range 5 {
			n.minute()
		}
		n.until("the zone has its instance", time.Hour, n.well)
	})
}

func TestALoadBalancerDoesNotGetToEndControlPlaneNodes(t *testing.T) {
	t.Parallel()
	for story, manifest := range map[string]string{"in place": small, "with a roll": large} {
		t.Run(story, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				for _, zone := range []string{"a", "b", "c"} {
					n.did(n.AutoScaling.UpdateAutoScalingGroup(t.Context(), &autoscaling.UpdateAutoScalingGroupInput{
						AutoScalingGroupName: new(masterIn(zone)), HealthCheckType: new("ELB"), HealthCheckGracePeriod: new(int32(300)),
					}))
				}
				attached := "  role: Master\n  externalLoadBalancers:\n  - targetGroupArn: " + n.targetGroupOfAClosedPort() + "\n"
				n.commits(strings.ReplaceAll(manifest, "  role: Master\n", attached), "another load balancer")
				n.reconciles(20)
				n.wantQuorum()
			})
		})
	}
}

// scale sets the maximum and the desired capacity of a group.
func (n *scenario) scale(group string, size int32) {
	n.did(n.AutoScaling.UpdateAutoScalingGroup(n.Context(), &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &group, MaxSize: &size, DesiredCapacity: &size}))
}

// targetGroupOfAClosedPort makes one behind another load balancer, at which no instance is healthy.
func (n *scenario) targetGroupOfAClosedPort() (arn string) {
	ctx, port := n.Context(), new(int32(19999))
	all, err := n.ELB.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{})
	n.must(err)
	api := all.LoadBalancers[0]
	made, err := n.ELB.CreateTargetGroup(ctx, &elb.CreateTargetGroupInput{Name: new("closed"), Port: port, Protocol: "TCP", VpcId: api.VpcId})
	n.must(err)
	var subnets []string
	for _, zone := range api.AvailabilityZones {
		subnets = append(subnets, *zone.SubnetId)
	}
	other, err := n.ELB.CreateLoadBalancer(ctx, &elb.CreateLoadBalancerInput{Name: new("other"), Type: "network", Scheme: "internal", Subnets: subnets})
	n.must(err)
	n.did(n.ELB.CreateListener(ctx, &elb.CreateListenerInput{
		LoadBalancerArn: other.LoadBalancers[0].LoadBalancerArn, Port: port, Protocol: "TCP",
		DefaultActions: []elbtypes.Action{{Type: "forward", TargetGroupArn: made.TargetGroups[0].TargetGroupArn}},
	}))
	return *made.TargetGroups[0].TargetGroupArn
}
