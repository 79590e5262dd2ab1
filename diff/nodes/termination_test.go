package nodes_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

// A scalingWorld is a group with four healthy on-demand instances, before and after a change.
type scalingWorld struct {
	want, have             topology.AutoScalingGroup
	wantPolicy, havePolicy topology.ScalingPolicy
	instances              []topology.Instance
	observed               diff.Policy
}

func newScalingWorld(role topology.Role) *scalingWorld {
	group := difftest.Group(role, difftest.Template("t3.medium"))
	group.Min = 2
	group.Max = 5

	now := time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)
	w := &scalingWorld{want: group, have: group, observed: diff.Policy{Now: now, Capacities: map[topology.Ref]int{group.Ref(): 4}}}
	for i := range 4 {
		w.instances = append(w.instances, topology.Instance{
			ID: fmt.Sprint("i-", i), Group: group.Ref(), Role: role, Template: group.Template,
			State: "running", Lifecycle: "InService", Healthy: true, Launched: now.Add(-48 * time.Hour),
		})
	}
	return w
}

func (w *scalingWorld) resume(process string) { w.have.SuspendedProcesses = []string{process} }

func (w *scalingWorld) trackCPU(before, after float64) {
	w.wantPolicy = topology.ScalingPolicy{
		Name: topology.CPUPolicyName, Group: w.want.Ref(), Type: topology.TargetTracking, Metric: topology.AverageCPU,
		Target: after, ScaleIn: true, Enabled: true, Ownership: topology.Owned,
	}
	w.havePolicy = w.wantPolicy
	w.havePolicy.Target = before
}

func (w *scalingWorld) topologies(t *testing.T) (want, have topology.Topology) {
	build := func(group topology.AutoScalingGroup, policy topology.ScalingPolicy) topology.Topology {
		resources := []topology.Resource{difftest.Template("t3.medium"), group}
		if policy.Name != "" {
			resources = append(resources, policy)
		}
		return difftest.NewTopology(t, resources...)
	}
	return build(w.want, w.wantPolicy), build(w.have, w.havePolicy)
}

func TestWritesAfterWhichAWSTerminatesInstancesAreRolling(t *testing.T) {
	for name, test := range map[string]struct {
		edit      func(*scalingWorld)
		wantCount int
		// needsApproval is whether a pull request with the change is rolling. It knows nothing of the instances.
		needsApproval bool
	}{
		"Terminate is resumed above the desired capacity": {
			edit:      func(w *scalingWorld) { w.resume("Terminate"); w.observed.Capacities[w.want.Ref()] = 1 },
			wantCount: 3, needsApproval: true,
		},
		"Terminate is resumed for expired instances": {
			edit: func(w *scalingWorld) {
				w.resume("Terminate")
				w.want.MaxInstanceLifetime, w.have.MaxInstanceLifetime = 86400, 86400
			},
			wantCount: 4, needsApproval: true,
		},
		"Terminate is resumed with nothing to end": {
			edit:          func(w *scalingWorld) { w.resume("Terminate") },
			needsApproval: true,
		},
		"ReplaceUnhealthy is resumed for a marked instance": {
			edit:      func(w *scalingWorld) { w.resume("ReplaceUnhealthy"); w.instances[0].Healthy = false },
			wantCount: 1, needsApproval: true,
		},
		"HealthCheck is resumed for a stopped instance": {
			edit:      func(w *scalingWorld) { w.resume("HealthCheck"); w.instances[0].State = "stopped" },
			wantCount: 1, needsApproval: true,
		},
		"AlarmNotification is resumed above the minimum": {
			edit:      func(w *scalingWorld) { w.resume("AlarmNotification") },
			wantCount: 2, needsApproval: true,
		},
		"ScheduledActions is resumed for an action": {
			edit: func(w *scalingWorld) {
				w.resume("ScheduledActions")
				w.observed.ScheduledActions = map[topology.Ref][]topology.ScheduledAction{w.want.Ref(): {{Name: "night"}}}
			},
			wantCount: 4, needsApproval: true,
		},
		"InstanceRefresh is resumed": {
			edit:      func(w *scalingWorld) { w.resume("InstanceRefresh") },
			wantCount: 4, needsApproval: true,
		},
		"Launch is resumed": {
			edit: func(w *scalingWorld) { w.resume("Launch") },
		},
		"a process is suspended": {
			edit: func(w *scalingWorld) { w.want.SuspendedProcesses = []string{"Terminate"} },
		},
		"a lifetime is set": {
			edit:      func(w *scalingWorld) { w.want.MaxInstanceLifetime = 7 * 86400 },
			wantCount: 4, needsApproval: true,
		},
		"a lifetime is removed": {
			edit: func(w *scalingWorld) { w.have.MaxInstanceLifetime = 7 * 86400 },
		},
		"Spot capacity is rebalanced": {
			edit: func(w *scalingWorld) {
				w.want.Mixed, w.have.Mixed = mixedPolicy(75), mixedPolicy(75)
				w.want.CapacityRebalance = true
				w.instances[0].Spot = true
			},
			wantCount: 1, needsApproval: true,
		},
		"there is no Spot capacity to rebalance": {
			edit: func(w *scalingWorld) { w.want.CapacityRebalance = true },
		},
		"a first policy meets the Spot Instances of an earlier one": {
			edit:      func(w *scalingWorld) { w.want.Mixed = mixedPolicy(100); w.instances[0].Spot = true },
			wantCount: 1,
		},
		"the share of Spot changes, but not for one instance or for five": {
			edit:      func(w *scalingWorld) { w.want.Mixed, w.have.Mixed = mixedPolicy(60), mixedPolicy(50) },
			wantCount: 1, needsApproval: true,
		},
		"the minimum falls under a CPU target": {
			edit:      func(w *scalingWorld) { w.trackCPU(60, 60); w.have.Min = 4 },
			wantCount: 2, needsApproval: true,
		},
		"the minimum falls without one": {
			edit: func(w *scalingWorld) { w.have.Min = 4 },
		},
		"the CPU target rises": {
			edit:      func(w *scalingWorld) { w.trackCPU(40, 60) },
			wantCount: 2, needsApproval: true,
		},
		"a disabled policy is enabled": {
			edit:      func(w *scalingWorld) { w.trackCPU(60, 60); w.havePolicy.Enabled = false },
			wantCount: 2, needsApproval: true,
		},
		"a group with ELB health checks gets a target group": {
			edit: func(w *scalingWorld) {
				w.want.TargetGroups = []topology.Ref{topology.Given("arn:web")}
				w.observed.UsesBalancerHealth = map[topology.Ref]bool{w.want.Ref(): true}
			},
			wantCount: 4,
		},
		"a group with EC2 health checks gets one": {
			edit: func(w *scalingWorld) { w.want.TargetGroups = []topology.Ref{topology.Given("arn:web")} },
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newScalingWorld(topology.Worker)
			test.edit(w)
			want, have := w.topologies(t)

			plan := planner.Between(w.observed, want, have, w.instances)
			proposal := planner.BetweenCommits(planner.Commit{Topology: have}, planner.Commit{Topology: want})

			if len(plan.Changes) != 1 {
				t.Fatalf("changes = %+v, want one", plan.Changes)
			}
			count := 0
			for _, termination := range plan.Changes[0].Terminations {
				count += termination.Count
			}
			if count != test.wantCount {
				t.Errorf("AWS may terminate %d instances, want %d", count, test.wantCount)
			}
			if isRolling := plan.Risk() == diff.RiskRolling; isRolling != (test.wantCount > 0) {
				t.Errorf("the plan's risk is %s, with %d instances that may end", plan.Risk(), test.wantCount)
			}
			if isRolling := proposal.Risks()[diff.RiskRolling] > 0; isRolling != test.needsApproval {
				t.Errorf("the pull request is rolling = %t, want %t", isRolling, test.needsApproval)
			}
		})
	}
}

func TestAControlPlaneNodeThatAWSWouldTerminateAffectsQuorum(t *testing.T) {
	w := newScalingWorld(topology.ControlPlane)
	w.resume("ReplaceUnhealthy")
	w.instances[0].Healthy = false
	want, have := w.topologies(t)

	if risk := planner.Between(w.observed, want, have, w.instances).Risk(); risk != diff.RiskQuorum {
		t.Errorf("risk = %s, want %s", risk, diff.RiskQuorum)
	}
}
