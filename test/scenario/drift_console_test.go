//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status"
)

func (n *scenario) deleteGroup(name string) {
	n.Helper()
	n.mustCall(n.AutoScaling.DeleteAutoScalingGroup(n.Context(), &autoscaling.DeleteAutoScalingGroupInput{
		AutoScalingGroupName: &name,
		ForceDelete:          new(true),
	}))
	advance(5 * time.Minute)
}

func (n *scenario) countHooks(group string) int {
	n.Helper()
	hooks, err := n.AutoScaling.DescribeLifecycleHooks(n.Context(), &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: &group})
	n.must(err)
	return len(hooks.LifecycleHooks)
}

func TestADeletedGroupReturnsAsItWasDuringAFreeze(t *testing.T) {
	t.Parallel()
	for name, group := range map[string]string{
		"a group of workers":    workers,
		"a control-plane group": controlPlaneGroup("b"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				n.commitFrozen(withWorkerSpec(newerImage, "capacityRebalance: true"))
				n.until("the commit waits", 10*time.Minute, n.onlyWaitsForFreeze)
				hooks := n.countHooks(group)

				n.deleteGroup(group)
				n.reconcile()
				if got := n.last.Status.Health; !got.NeedsAttention() || got.State == health.Unknown {
					t.Errorf("the health without the group is %s, want Degraded or Down", got.State)
				}

				n.until("the group is ready again", 20*time.Minute, func() bool { return n.last.Status.Health.IsSteady() })
				n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
				if got := n.countHooks(group); got != hooks {
					t.Errorf("the group has %d lifecycle hooks, want %d as before", got, hooks)
				}
				if rebalances := n.group(workers).CapacityRebalance; rebalances != nil && *rebalances {
					t.Error("the group has a setting of the commit that waits")
				}
			})
		})
	}
}

func TestADeletedGroupThatMayNotReturnIsMissing(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name              string
		annotation, value string
		group             string
		wantHealth        health.State
		wantSync          status.Sync
	}{
		{
			name:       "the cluster is paused",
			annotation: "paused", value: "incident",
			group:      workers,
			wantHealth: health.Down, wantSync: status.Paused,
		},
		{
			name:       "drift is only reported, and the workers are gone",
			annotation: "drift", value: "report",
			group:      workers,
			wantHealth: health.Down, wantSync: status.Blocked,
		},
		{
			name:       "drift is only reported, and a control-plane group is gone",
			annotation: "drift", value: "report",
			group:      controlPlaneGroup("b"),
			wantHealth: health.Degraded, wantSync: status.Blocked,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				n.annotate(test.annotation, test.value)
				n.reconcileForMinutes(3)

				n.deleteGroup(test.group)
				n.process = n.process.successor()
				n.reconcileForMinutes(3)

				got := n.last.Status
				isAboutGroup := func(c condition.Condition) bool {
					return strings.Contains(c.Cause(), test.group+" has been deleted in AWS")
				}
				if got.Health.State != test.wantHealth || !slices.ContainsFunc(got.Health.Findings, isAboutGroup) {
					t.Errorf("the cluster is %s, want %s for the deleted group: %s", got.Health.State, test.wantHealth, got.Health.Findings)
				}
				if got.Sync != test.wantSync {
					t.Errorf("the sync is %s, want %s: %s", got.Sync, test.wantSync, got.Conditions)
				}
			})
		})
	}
}

func TestAConfirmationReturnsADeletedGroupDuringAFreeze(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.annotate("drift", "report")
		n.reconcileForMinutes(3)
		n.frozen = true

		n.deleteGroup(workers)
		n.reconcileForMinutes(3)
		n.annotate("confirm", n.last.Planned.Drift.Correct.Value)

		n.until("the group is ready again", 20*time.Minute, func() bool { return n.last.Status.Health.IsSteady() })
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
	})
}

func TestAPortThatIsOpenToTheWorldKeepsAClusterFromBeingSynced(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		const nodes = "security-group/nodes." + clusterName
		n := newScenario(t, small)
		n.reconcile()
		n.ids = n.last.Planned.State.Bindings

		n.mustCall(n.EC2.AuthorizeSecurityGroupIngress(n.Context(), &ec2.AuthorizeSecurityGroupIngressInput{
			GroupId: new(n.id(nodes)),
			IpPermissions: []ec2types.IpPermission{{
				IpProtocol: new("tcp"),
				FromPort:   new(int32(31080)),
				ToPort:     new(int32(31080)),
				IpRanges:   []ec2types.IpRange{{CidrIp: new("0.0.0.0/0"), Description: new("kubernetes.io/rule/nlb/client=a1b2")}},
			}},
		}))
		n.reconcile()
		if s := n.last.Status; s.Sync != status.Synced {
			t.Errorf("with the rule of a Service's load balancer, the cluster is %s: %s", s.Sync, s.SyncReason())
		}

		n.allowIngress(nodes, 10250, "0.0.0.0/0")
		n.reconcile()
		why := n.last.Status.SyncReason()
		if n.last.Status.Sync != status.Blocked || !why.Is(condition.UnmanagedRuleExposes) {
			t.Fatalf("with the kubelet's port open, the cluster is %s: %s", n.last.Status.Sync, why)
		}

		n.annotate("remove-unmanaged", why.Args["entries"].(string))
		n.until("the remedy has closed the port", 10*time.Minute, func() bool { return n.last.Status.Sync == status.Synced })
		if left := n.last.Planned.Plan.Unmanaged; len(left) != 1 || left[0].Exposes != "" {
			t.Errorf("the unmanaged items are %+v, want only the Service's rule", left)
		}
	})
}
