//go:build integration

package scenario

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
)

// An autoscaler changes the desired capacity while the workers are replaced. No plan changes the group's size, the rollout
// finishes, and the autoscaler's capacity is kept.
func TestRolloutKeepsCapacitySetByAnAutoscaler(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, sixWorkers)
		o, proc, reconciles := newOperator(t, sim), &serviceProcess{region: sim.region}, 0
		proc.converge(t, sim, sixLarge, "large", func(reconcile.Result) {
			if reconciles++; reconciles == 3 {
				// An autoscaler adds to the capacity that it sees, which includes the surge. An operator may mean the same number in all.
				_, err := o.AutoScaling.SetDesiredCapacity(t.Context(), &autoscaling.SetDesiredCapacityInput{
					AutoScalingGroupName: aws.String(workers),
					DesiredCapacity:      aws.Int32(*o.describeWorkerGroup().DesiredCapacity + 2),
				})
				o.must(err)
			}
			planned, err := proc.planner(t, clusterOf(t, sixLarge)).Plan(t.Context(), clusterOf(t, sixLarge))
			o.must(err)
			for _, c := range planned.Plan.Changes {
				if c.Has("min") || c.Has("max") {
					t.Errorf("the plan changes the group's size: %+v", c.Fields)
				}
			}
		})
		if reconciles < 3 {
			t.Fatalf("the rollout took only %d reconciles, so the capacity was never changed", reconciles)
		}
		o.wantSizes(6, 9, 9)
	})
}

// Scale-in protection keeps the old workers, so Auto Scaling launches nothing until Quorate has drained those that are too many.
func TestRolloutFinishesIfTheCapacityIsLoweredBeforeTheCanaryIsReady(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		withMinSize := strings.NewReplacer("minSize: 6", "minSize: 3")
		n := newScenario(t, withMinSize.Replace(sixWorkers))
		setCapacity := func(count int32) {
			_, err := n.AutoScaling.SetDesiredCapacity(n.Context(), &autoscaling.SetDesiredCapacityInput{
				AutoScalingGroupName: aws.String(workers),
				DesiredCapacity:      &count,
			})
			n.must(err)
		}
		setCapacity(6)
		advance(5 * time.Minute)

		n.commitManifest(withMinSize.Replace(sixLarge), "large")
		n.until("the group surges", time.Hour, func() bool { return *n.describeWorkerGroup().DesiredCapacity > 6 })
		setCapacity(3)
		n.until("the rollout is done", 2*time.Hour, n.isConverged)

		if got := n.versions(workers)[0]; got != "2 [2 2 2]" {
			t.Errorf("worker versions = %s, want three workers of version 2", got)
		}
	})
}

// A new launch template version with identical content does not make instances outdated, even if their group is pinned to it.
func TestIdenticalTemplateVersionReplacesNothing(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		o := newOperator(t, sim)
		spec := o.describeWorkerGroup().LaunchTemplate
		versions, err := o.EC2.DescribeLaunchTemplateVersions(t.Context(), &ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateId: spec.LaunchTemplateId, Versions: []string{*spec.Version}})
		o.must(err)
		made, err := o.EC2.CreateLaunchTemplateVersion(t.Context(), &ec2.CreateLaunchTemplateVersionInput{
			LaunchTemplateId: spec.LaunchTemplateId, SourceVersion: spec.Version,
			LaunchTemplateData: &ec2types.RequestLaunchTemplateData{ImageId: versions.LaunchTemplateVersions[0].LaunchTemplateData.ImageId},
		})
		o.must(err)
		version := strconv.FormatInt(*made.LaunchTemplateVersion.VersionNumber, 10)
		if version == *spec.Version {
			t.Fatal("there is no new version")
		}
		_, err = o.AutoScaling.UpdateAutoScalingGroup(t.Context(), &autoscaling.UpdateAutoScalingGroupInput{
			AutoScalingGroupName: aws.String(workers), LaunchTemplate: &asgtypes.LaunchTemplateSpecification{LaunchTemplateId: spec.LaunchTemplateId, Version: &version},
		})
		o.must(err)
		proc := &serviceProcess{region: sim.region}
		planned, err := proc.planner(t, clusterOf(t, small)).Plan(t.Context(), clusterOf(t, small))
		if err != nil || !planned.Plan.Empty() {
			t.Errorf("want an empty plan for an identical version, got changes %+v and error %v", planned.Plan.Changes, err)
		}
	})
}

// quorate.dev/roll-at replaces all instances, control-plane nodes zone by zone. Instances launched after that time stay.
func TestRollAtReplacesEveryInstanceOnce(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		o, proc := newOperator(t, sim), &serviceProcess{region: sim.region}
		before := o.runningInstanceIDs()
		at := time.Now().UTC().Add(time.Second)
		annotated := strings.Replace(small, "  name: ha.example.com\n", "  name: ha.example.com\n  annotations: {quorate.dev/roll-at: \""+at.Format(time.RFC3339Nano)+"\"}\n", 1)
		advance(time.Minute)
		proc.converge(t, sim, annotated, "roll")
		advance(10 * time.Minute) // the last instance is still shutting down
		after := o.runningInstanceIDs()
		if slices.ContainsFunc(slices.Collect(maps.Keys(after)), func(id string) bool { return before[id] }) {
			t.Fatalf("some instances were not replaced: before %v, after %v", before, after)
		}
		sim.checkLostZones(t, "us-east-1a", "us-east-1b", "us-east-1c")
		result := proc.reconcile(t, sim, annotated, "roll")
		if again := o.runningInstanceIDs(); !result.Status.Converged || !maps.Equal(after, again) {
			t.Errorf("want a converged cluster with the same instances, got %v, then %v", after, again)
		}
		if !slices.ContainsFunc(result.Planned.State.Instances, func(m topology.Instance) bool { return m.Role == topology.ControlPlane && m.ReadyAfter > 0 }) {
			t.Error("no control-plane instance has a ReadyAfter duration")
		}
	})
}

// runningInstanceIDs returns the IDs of the instances that are running or pending.
func (o operator) runningInstanceIDs() map[string]bool {
	o.Helper()
	out, err := o.EC2.DescribeInstances(o.Context(), &ec2.DescribeInstancesInput{})
	o.must(err)
	ids := map[string]bool{}
	for _, r := range out.Reservations {
		for _, i := range r.Instances {
			if i.State.Name == "running" || i.State.Name == "pending" {
				ids[*i.InstanceId] = true
			}
		}
	}
	return ids
}

func TestNodeThatNeedsAnUpdateIsPlannedForReplacement(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		o, proc := newOperator(t, sim), &serviceProcess{region: sim.region}
		marked := *o.describeWorkerGroup().Instances[0].InstanceId
		planner := proc.planner(t, clusterOf(t, small))
		planner.Kubernetes = sim.client
		sim.kubernetes.UpdateNode(marked, func(node *corev1.Node) {
			node.Annotations = map[string]string{"kops.k8s.io/needs-update": ""}
		})
		planned, err := planner.Plan(t.Context(), clusterOf(t, small))
		o.must(err)
		if len(planned.Plan.Changes) != 1 || len(planned.Plan.Changes[0].Old) != 1 || planned.Plan.Changes[0].Old[0].ID != marked {
			t.Errorf("changes = %+v, want only the marked instance replaced", planned.Plan.Changes)
		}

		for _, node := range sim.kubelets {
			node.SetAPIServer(false)
		}
		planned, err = planner.Plan(t.Context(), clusterOf(t, small))
		o.must(err)
		if len(planned.Warnings) != 1 || !strings.HasPrefix(planned.Warnings[0], "whether nodes ask to be replaced, and whether instances can be drained, is unknown") {
			t.Errorf("warnings = %q, want one that the state of the nodes is unknown", planned.Warnings)
		}
	})
}

// With access to etcd, the plan shows the health of the members and the current verdict of the gate.
func TestPlanShowsTheQuorumMarginsOfARollout(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		proc := &serviceProcess{region: sim.region}
		planned, err := proc.plannerWithEtcd(t, sim, clusterOf(t, large)).Plan(t.Context(), clusterOf(t, large))
		if err != nil {
			t.Fatal(err)
		}
		stages := planned.Rollout.Stages
		if len(stages) != 3 || stages[0].Now != "the node can be replaced" || stages[1].Now != "" || !strings.HasPrefix(planned.Rollout.Members, "members as etcd answered at ") {
			t.Fatalf("rollout = %+v, want three stages, a verdict only for the first, and observed members", planned.Rollout)
		}
		for _, s := range stages {
			for i, want := range []string{"events 3/3 → 2/3 → 3/3, majority 2", "main 3/3 → 2/3 → 3/3, majority 2"} {
				if len(s.Margins) != 2 || s.Margins[i].String() != want {
					t.Errorf("stage %s has the wrong quorum margins: %v", s.Group, s.Margins)
				}
			}
		}
	})
}
