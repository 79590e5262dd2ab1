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
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// withScaling is the small cluster with a CPU target for its workers.
var withScaling = strings.Replace(small, "  name: nodes\n", `  name: nodes
  annotations:
    quorate.dev/scaling-cpu-target: "60"
`, 1)

const workersName = "nodes." + clusterName

// scalingConfig returns the sorted names of all scaling policies, and of Quorate's tags on the workers.
func (o operator) scalingConfig() []string {
	o.Helper()
	policies, err := o.AutoScaling.DescribePolicies(o.Context(), &autoscaling.DescribePoliciesInput{})
	o.must(err)
	var names []string
	for _, p := range policies.ScalingPolicies {
		names = append(names, *p.PolicyName)
	}
	for _, t := range o.describeWorkerGroup().Tags {
		if strings.HasPrefix(*t.Key, "quorate.dev/") {
			names = append(names, *t.Key)
		}
	}
	slices.Sort(names)
	return names
}

func (o operator) describeWorkerGroup() asgtypes.AutoScalingGroup {
	o.Helper()
	out, err := o.AutoScaling.DescribeAutoScalingGroups(o.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{workersName}})
	o.must(err)
	return out.AutoScalingGroups[0]
}

// resize sets the sizes of the worker group, as a scheduled action or a user does.
func (o operator) resize(low, desired, high int32) {
	o.Helper()
	_, err := o.AutoScaling.UpdateAutoScalingGroup(o.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(workersName), MinSize: &low, DesiredCapacity: &desired, MaxSize: &high,
	})
	o.must(err)
}

// scheduleSizes creates a recurring scheduled action on the worker group.
func (o operator) scheduleSizes(name, recurrence string, low, high int32) {
	o.Helper()
	_, err := o.AutoScaling.PutScheduledUpdateGroupAction(o.Context(), &autoscaling.PutScheduledUpdateGroupActionInput{
		AutoScalingGroupName: aws.String(workersName),
		ScheduledActionName:  &name,
		Recurrence:           &recurrence,
		MinSize:              &low,
		MaxSize:              &high,
	})
	o.must(err)
}

func (o operator) wantSizes(low, desired, high int32) {
	o.Helper()
	if g := o.describeWorkerGroup(); *g.MinSize != low || *g.DesiredCapacity != desired || *g.MaxSize != high {
		o.Errorf("the workers are %d ≤ %d ≤ %d, want %d ≤ %d ≤ %d", *g.MinSize, *g.DesiredCapacity, *g.MaxSize, low, desired, high)
	}
}

func TestScalingIsCreatedAndRemoved(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, withScaling)
		o := newOperator(t, sim)
		want := []string{"quorate-cpu-target", "quorate.dev/scaling"}
		if diff := cmp.Diff(want, o.scalingConfig()); diff != "" {
			t.Error(diff)
		}

		noCrash.apply(t, sim, small, "small")
		if left := o.scalingConfig(); len(left) > 0 {
			t.Errorf("scaling configuration was left behind: %v", left)
		}
	})
}

func TestScheduledSizesSurviveARollout(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.scheduleSizes("morning", "0 7 29 2 *", 7, 7)
		n.commitManifest(withAnnotation(small, "nodes", `roll-at: "`+time.Now().UTC().Format(time.RFC3339)+`"`), "rolled")
		n.reconcile()
		if n.isConverged() {
			t.Fatal("no rollout is in progress")
		}
		n.resize(7, 7, 7)
		n.until("the rollout is finished", 2*time.Hour, n.isConverged)
		n.wantSizes(7, 7, 7)

		_, err := n.AutoScaling.DeleteScheduledAction(t.Context(), &autoscaling.DeleteScheduledActionInput{
			AutoScalingGroupName: aws.String(workersName),
			ScheduledActionName:  aws.String("morning"),
		})
		n.must(err)
		n.reconcileForMinutes(3)
		n.wantSizes(7, 7, 7)

		n.annotate("confirm", n.awaitRequest(confirm.CorrectDrift))
		n.until("the manifest's sizes apply again", time.Hour, n.isConverged)
		n.wantSizes(3, 6, 6)
	})
}

func TestCapacityWithinTheBoundsIsNeverDriftAndNeverWritten(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		o := newOperator(t, sim)
		low, high := *o.describeWorkerGroup().MinSize, *o.describeWorkerGroup().MaxSize
		o.resize(low, high, high)
		c := clusterOf(t, small)
		planned, err := (&serviceProcess{region: sim.region}).planner(t, c).Plan(t.Context(), c)
		if err != nil || !planned.Plan.Empty() {
			t.Errorf("want an empty plan, got changes %+v and error %v", planned.Plan.Changes, err)
		}
		noCrash.apply(t, sim, strings.Replace(small, "  role: Node\n", "  role: Node\n  maxInstanceLifetime: 48h\n", 1), "older")
		o.wantSizes(low, high, high)
	})
}

// Wherever the process is killed while it removes the scaling configuration, the next process removes the rest.
func TestKilledScalingRemovalLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	forEachCrash(t, func(t *testing.T, point crashPoint) (*sim, map[string]int) {
		sim := newSimWithCluster(t, small)
		noCrash.apply(t, sim, withScaling, "scaled")

		point.apply(t, sim, small, "small")

		if left := newOperator(t, sim).scalingConfig(); len(left) > 0 {
			t.Errorf("scaling configuration was left behind: %v", left)
		}
		return sim, inventory(sim.region)
	})
}

func TestScalingCostsNoCallWhereItIsNotUsed(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		c := clusterOf(t, small)
		proc := &serviceProcess{region: sim.region}
		if _, err := proc.planner(t, c).Plan(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		for operation, n := range proc.calls.ByOperation() {
			if strings.Contains(operation, "DescribePolicies") || strings.Contains(operation, "DescribeAlarms") {
				t.Errorf("got %d calls of %s, want 0", n, operation)
			}
		}
	})
}

// withAlarms is the small cluster with alarms.
var withAlarms = strings.Replace(small, "  name: "+clusterName+"\n", "  name: "+clusterName+"\n  annotations: {quorate.dev/alarms-topic: \"arn:aws:sns:us-east-1:123456789012:alarms\"}\n", 1)

// alarms returns the states of the cluster's CloudWatch alarms, by name.
func (o operator) alarms() map[string]string {
	o.Helper()
	out, err := o.CloudWatch.DescribeAlarms(o.Context(), &cloudwatch.DescribeAlarmsInput{AlarmNamePrefix: aws.String(topology.AlarmPrefix(clusterName))})
	o.must(err)
	states := map[string]string{}
	for _, a := range out.MetricAlarms {
		name := strings.TrimPrefix(*a.AlarmName, topology.AlarmPrefix(clusterName))
		if i := strings.Index(name, "/tcp-"); i > 0 {
			name = name[:i] // the rest is a digest
		}
		states[name] = string(a.StateValue)
	}
	return states
}

// awaitAlarms waits until the alarms are in the given states.
func (o operator) awaitAlarms(sim *sim, want map[string]string) {
	o.Helper()
	if !sim.pollUntil(func() bool { return maps.Equal(want, o.alarms()) }) {
		o.Fatalf("the alarms are %v, want %v", o.alarms(), want)
	}
}

// TestAlarmFiresForALostControlPlaneNode terminates a control-plane node while launches are suspended, and then resumes them.
func TestAlarmFiresForALostControlPlaneNode(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, withAlarms)
		o := newOperator(t, sim)
		allOK := map[string]string{
			"instances-lost/master-us-east-1a": "OK", "instances-lost/master-us-east-1b": "OK", "instances-lost/master-us-east-1c": "OK",
			"api-unhealthy": "OK", "api-down": "OK",
		}
		o.awaitAlarms(sim, allOK)

		group := aws.String("master-us-east-1b.masters." + clusterName)
		_, err := o.AutoScaling.SuspendProcesses(o.Context(), &autoscaling.SuspendProcessesInput{AutoScalingGroupName: group, ScalingProcesses: []string{"Launch"}})
		o.must(err)
		groups, err := o.AutoScaling.DescribeAutoScalingGroups(o.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{*group}})
		o.must(err)
		_, err = o.AutoScaling.TerminateInstanceInAutoScalingGroup(o.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
			InstanceId: groups.AutoScalingGroups[0].Instances[0].InstanceId, ShouldDecrementDesiredCapacity: aws.Bool(false),
		})
		o.must(err)
		alarmed := maps.Clone(allOK)
		alarmed["instances-lost/master-us-east-1b"] = "ALARM"
		o.awaitAlarms(sim, alarmed)
		notifications := sim.region.Notifications()
		if last := notifications[len(notifications)-1]; last.State != "ALARM" || last.Topic != "arn:aws:sns:us-east-1:123456789012:alarms" {
			t.Errorf("last notification = %+v, want ALARM on the alarms topic", last)
		}

		_, err = o.AutoScaling.ResumeProcesses(o.Context(), &autoscaling.ResumeProcessesInput{AutoScalingGroupName: group, ScalingProcesses: []string{"Launch"}})
		o.must(err)
		o.awaitAlarms(sim, allOK)

		noCrash.apply(t, sim, small, "small")
		if left := o.alarms(); len(left) > 0 {
			t.Errorf("alarms were left behind: %v", left)
		}
		if mark := itemsByName(sim, "auto-scaling-group")[*group].Tags[topology.TagAlarms]; mark != "" {
			t.Errorf("alarms tag = %q, want it removed", mark)
		}
	})
}

func TestAlarmsAreKeptUntilPruningIsAllowed(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, withAlarms)
		o := newOperator(t, sim)
		noCrash.apply(t, sim, withAnnotation(small, clusterName, `prune: "false"`), "kept")
		if kept := o.alarms(); len(kept) != 5 {
			t.Errorf("alarms without pruning = %v, want all five", kept)
		}
		noCrash.apply(t, sim, small, "pruned")
		if left := o.alarms(); len(left) > 0 {
			t.Errorf("alarms were left behind: %v", left)
		}
	})
}

func TestKilledAlarmRemovalLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	forEachCrash(t, func(t *testing.T, point crashPoint) (*sim, map[string]int) {
		sim := newSimWithCluster(t, small)
		noCrash.apply(t, sim, withAlarms, "watched")

		point.apply(t, sim, small, "small")

		if left := newOperator(t, sim).alarms(); len(left) > 0 {
			t.Errorf("alarms were left behind: %v", left)
		}
		return sim, inventory(sim.region)
	})
}
