//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
)

// If maxSize were restored, Auto Scaling would terminate the oldest instance of each group, and so all etcd members at once.
func TestControlPlaneGroupsThatAUserScaledUpAreLeftToTheOperator(t *testing.T) {
	t.Parallel()
	for name, minutes := range map[string]int{"the second instances run": 5, "they are yet to be launched": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				first := map[string]string{}
				for _, zone := range []string{"a", "b", "c"} {
					group := controlPlaneGroup(zone)
					first[group] = n.instanceOf(group)
					n.scale(group, 2)
				}
				for range minutes {
					n.advanceMinute()
				}
				if n.reconcileForMinutes(30); !n.last.Status.SyncReason().Is(condition.ControlPlaneScaled) {
					t.Errorf("want code ControlPlaneScaled, got: %s", n.last.Status.SyncReason().String())
				}

				for group, original := range first {
					for _, i := range n.group(group).Instances {
						if *i.InstanceId != original {
							n.mustCall(n.AutoScaling.TerminateInstanceInAutoScalingGroup(t.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
								InstanceId: i.InstanceId, ShouldDecrementDesiredCapacity: new(true),
							}))
						}
					}
				}
				n.until("the groups are as their manifests say", time.Hour, n.isConverged)
				for group, original := range first {
					if now := n.instanceOf(group); now != original {
						t.Errorf("instance of %s = %s, want the original %s", group, now, original)
					}
				}
				n.wantQuorum()
			})
		})
	}
}

func TestProcessesAreNotResumedIfAWSWouldTerminateControlPlaneNodes(t *testing.T) {
	t.Parallel()
	for name, setUp := range map[string]func(n *scenario, group string){
		"Auto Scaling finds them unhealthy": func(n *scenario, group string) {
			n.suspend(group, "ReplaceUnhealthy")
			n.mustCall(n.AutoScaling.SetInstanceHealth(n.Context(), &autoscaling.SetInstanceHealthInput{
				InstanceId: new(n.instanceOf(group)), HealthStatus: new("Unhealthy"), ShouldRespectGracePeriod: new(false),
			}))
		},
		"the groups were scaled up and down again": func(n *scenario, group string) {
			n.scale(group, 2)
			n.advanceMinute()
			n.suspend(group, "Terminate")
			n.scale(group, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				for _, zone := range []string{"a", "b", "c"} {
					setUp(n, controlPlaneGroup(zone))
				}
				n.reconcileForMinutes(30)
				if !slices.ContainsFunc(n.last.Report.Outcomes, func(o apply.Outcome) bool {
					return o.Reason.Is(condition.ChangeGated) && o.Reason.Who == condition.Operator
				}) {
					t.Errorf("want a ChangeGated outcome for the operator, got: %s", n.last.Status.SyncReason().String())
				}
				n.wantQuorum()

				// The remedy is to resume the processes manually, one group at a time.
				for _, zone := range []string{"a", "b", "c"} {
					n.mustCall(n.AutoScaling.ResumeProcesses(t.Context(), &autoscaling.ResumeProcessesInput{AutoScalingGroupName: new(controlPlaneGroup(zone))}))
					for range 15 {
						n.advanceMinute()
					}
				}
				n.until("the groups are as their manifests say", time.Hour, n.isConverged)
				n.wantQuorum()
			})
		})
	}
}

func TestEmptyControlPlaneGroupIsCorrected(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		group := controlPlaneGroup("a")
		n.suspend(group, "Launch")
		n.scale(group, 2)
		n.terminate(n.instanceOf(group))
		for range 5 {
			n.advanceMinute()
		}
		n.until("the zone has its instance", time.Hour, n.isConverged)
	})
}

func TestELBHealthCheckCannotTerminateControlPlaneNodes(t *testing.T) {
	t.Parallel()
	for name, manifest := range map[string]string{"in place": small, "with a roll": large} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				for _, zone := range []string{"a", "b", "c"} {
					n.mustCall(n.AutoScaling.UpdateAutoScalingGroup(t.Context(), &autoscaling.UpdateAutoScalingGroupInput{
						AutoScalingGroupName: new(controlPlaneGroup(zone)), HealthCheckType: new("ELB"), HealthCheckGracePeriod: new(int32(300)),
					}))
				}
				attached := "  role: Master\n  externalLoadBalancers:\n  - targetGroupArn: " + n.createUnhealthyTargetGroup() + "\n"
				n.commitManifest(strings.ReplaceAll(manifest, "  role: Master\n", attached), "another load balancer")
				n.reconcileForMinutes(20)
				n.wantQuorum()
			})
		})
	}
}

// scale sets the maximum and the desired capacity of a group.
func (n *scenario) scale(group string, size int32) {
	n.mustCall(n.AutoScaling.UpdateAutoScalingGroup(n.Context(), &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &group, MaxSize: &size, DesiredCapacity: &size}))
}

// createUnhealthyTargetGroup creates a second load balancer with a target group for a closed port, where no target is healthy.
func (n *scenario) createUnhealthyTargetGroup() (arn string) {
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
	n.mustCall(n.ELB.CreateListener(ctx, &elb.CreateListenerInput{
		LoadBalancerArn: other.LoadBalancers[0].LoadBalancerArn, Port: port, Protocol: "TCP",
		DefaultActions: []elbtypes.Action{{Type: "forward", TargetGroupArn: made.TargetGroups[0].TargetGroupArn}},
	}))
	return *made.TargetGroups[0].TargetGroupArn
}
