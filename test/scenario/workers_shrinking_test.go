//go:build integration

package scenario

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile"
)

// terminationsByAWS returns the causes of the worker terminations that Auto Scaling initiated itself.
func (o operator) terminationsByAWS() []string {
	o.Helper()
	out, err := o.AutoScaling.DescribeScalingActivities(o.Context(), &autoscaling.DescribeScalingActivitiesInput{AutoScalingGroupName: aws.String(workers), IncludeDeletedGroups: aws.Bool(true)})
	o.must(err)
	var chosen []string
	for _, a := range out.Activities {
		if strings.HasPrefix(aws.ToString(a.Description), "Terminating") && !strings.Contains(aws.ToString(a.Cause), "user request") {
			chosen = append(chosen, aws.ToString(a.Cause))
		}
	}
	return chosen
}

// workersByZone counts the workers that are in service, by zone.
func (o operator) workersByZone() map[string]int {
	o.Helper()
	out, err := o.AutoScaling.DescribeAutoScalingGroups(o.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{workers}})
	o.must(err)
	count := map[string]int{}
	for _, g := range out.AutoScalingGroups {
		for _, i := range g.Instances {
			if i.LifecycleState == "InService" {
				count[strings.TrimPrefix(aws.ToString(i.AvailabilityZone), "us-east-")]++
			}
		}
	}
	return count
}

// No commit may cause Auto Scaling itself to terminate workers: it would terminate several at once, without draining them.
func TestWorkersAreRemovedAtThePaceOfTheirGroup(t *testing.T) {
	t.Parallel()
	at := strings.LastIndex(sixWorkers, "---\n")
	group := func(old, by string) string { return sixWorkers[:at] + strings.Replace(sixWorkers[at:], old, by, 1) }
	twoZones := group("  - us-east-1c\n", "")
	others := strings.Replace(strings.ReplaceAll(sixWorkers[at:], ": nodes\n", ": others\n"), sixNodes, "minSize: 1\n  maxSize: 1\n", 1)
	for name, c := range map[string]struct {
		before, after string
		risk          diff.Risk
		leave         int
		left          map[string]int
	}{
		"a lower maxSize":             {sixWorkers, group(sixNodes, "minSize: 1\n  maxSize: 3\n"), diff.RiskRolling, 3, map[string]int{"1a": 1, "1b": 1, "1c": 1}},
		"a lower minSize ends nobody": {sixWorkers, group(sixNodes, "minSize: 1\n  maxSize: 9\n"), diff.RiskInPlace, 0, map[string]int{"1a": 2, "1b": 2, "1c": 2}},
		"a zone less":                 {sixWorkers, twoZones, diff.RiskRolling, 2, map[string]int{"1a": 3, "1b": 3}},
		"a zone more ends nobody":     {twoZones, sixWorkers, diff.RiskInPlace, 0, map[string]int{"1a": 3, "1b": 3}},
		"no such group any more":      {sixWorkers + others, sixWorkers[:at] + others, diff.RiskDestructive, 6, map[string]int{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				sim := newSimWithCluster(t, c.before)
				o := newOperator(t, sim)
				proc := &serviceProcess{region: sim.region}
				want := clusterOf(t, c.after)
				planned, err := proc.planner(t, want).Plan(t.Context(), want)
				o.must(err)
				leave := 0
				for _, stage := range planned.Rollout.Stages {
					leave += len(stage.Instances)
				}
				if leave != c.leave || planned.Plan.Risk() != c.risk {
					t.Errorf("the plan is %s and names %d instances, want %s and %d", planned.Plan.Risk(), leave, c.risk, c.leave)
				}
				most, before := 0, 6
				proc.converge(t, sim, c.after, "after", func(reconcile.Result) {
					now := 0
					for _, n := range o.workersByZone() {
						now += n
					}
					most, before = max(most, before-now), now
				})
				if most > 1 {
					t.Errorf("%d instances were removed at once, want at most 1", most)
				}
				if chosen := o.terminationsByAWS(); len(chosen) > 0 {
					t.Errorf("Auto Scaling terminated workers by itself: %q", chosen)
				}
				if got := o.workersByZone(); !maps.Equal(got, c.left) {
					t.Errorf("workers in service by zone = %v, want %v", got, c.left)
				}
			})
		})
	}
}

func TestScalingThatCanTerminateWorkersHasRollingRisk(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitFrozen(withAnnotation(small, "nodes", `scaling-cpu-target: "99"`))
		if n.reconcile(); n.last.Planned.Plan.Risk() != diff.RiskRolling {
			t.Errorf("risk = %s, want rolling", n.last.Planned.Plan.Risk())
		}
	})
}

func TestInstancesLeaveASubnetThatIsRemoved(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		at := strings.LastIndex(small, "  subnets:\n")
		workersIn := func(subnet, cidr string) string {
			subnets := "  - {name: " + subnet + ", cidr: " + cidr + ", type: Private, zone: us-east-1a, egress: External}\n  topology:\n"
			return strings.Replace(small[:at], "  topology:\n", subnets, 1) + "  subnets: [" + subnet + "]\n"
		}
		n := newScenario(t, workersIn("small", "172.20.128.0/24"))
		stays := n.instanceOf(controlPlaneGroup("a"))
		n.commitManifest(workersIn("large", "172.20.192.0/18"), "moved")
		n.until("the old subnet is gone", time.Hour, n.isConverged)
		if n.instanceOf(controlPlaneGroup("a")) != stays || len(n.terminationsByAWS()) > 0 {
			t.Errorf("the control-plane node was replaced, or Auto Scaling terminated workers by itself: %s", n.reasons)
		}
		n.wantQuorum()
	})
}

func TestAGroupThatIsRemovedInTheMiddleOfItsRollLeavesNoInstance(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		at := strings.LastIndex(small, "---\n")
		others := strings.ReplaceAll(small[at:], ": nodes\n", ": others\n")
		n := newScenario(t, small+others)
		n.commitManifest(small[:at]+strings.Replace(small[at:], "t3.medium", "m5.large", 1)+others, "large")
		n.until("the group is raised", 10*time.Minute, func() bool { return n.hasReported("is launching 1 more instance") })
		n.commitManifest(small[:at]+others, "without nodes")
		n.until("the group is gone", 2*time.Hour, n.isConverged)
		for _, m := range n.last.Planned.State.Instances {
			if m.Group.IsZero() && !m.IsGone() {
				t.Errorf("instance %s is still running, and belongs to no group", m.ID)
			}
		}
	})
}

func TestAnInterruptedScaleDownCostsNoOtherWorker(t *testing.T) {
	t.Parallel()
	withSize := func(size string) string {
		return strings.Replace(sixWorkers, sixNodes, "minSize: "+size+"\n  maxSize: "+size+"\n", 1)
	}

	for name, c := range map[string]struct {
		// interruption is committed when three of the six workers are left, and last ten minutes after that.
		interruption, last string
		// isUnbalanced cordons both workers of a zone, which then go first.
		isUnbalanced bool
		want         int
	}{
		"the size was a typo": {interruption: withSize("3"), last: withSize("3"), want: 3},
		"it is paused":        {interruption: annotateCluster(withSize("1"), "paused", "lunch"), last: withSize("1"), want: 1},
		"it is paused while a zone has no instances": {interruption: annotateCluster(withSize("1"), "paused", "lunch"), last: withSize("1"), isUnbalanced: true, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, sixWorkers)
				for _, instance := range n.group(workers).Instances {
					if c.isUnbalanced && aws.ToString(instance.AvailabilityZone) == "us-east-1a" {
						n.cordon(aws.ToString(instance.InstanceId))
					}
				}

				n.commitManifest(withSize("1"), "one worker")
				n.until("three are left", time.Hour, func() bool { return *n.group(workers).DesiredCapacity <= 3 })
				n.commitManifest(c.interruption, "the interruption")
				n.reconcileForMinutes(10)
				n.commitManifest(c.last, "the last commit")
				n.until("the group has its size", 30*time.Minute, n.isConverged)

				if attached, _ := n.countWorkers(); attached != c.want {
					t.Errorf("the group has %d workers, want %d", attached, c.want)
				}
				if causes := n.terminationsByAWS(); len(causes) > 0 && !c.isUnbalanced {
					t.Errorf("Auto Scaling has terminated workers: %q", causes)
				}
			})
		})
	}
}
