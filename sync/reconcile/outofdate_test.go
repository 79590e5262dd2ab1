package reconcile_test

import (
	"context"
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

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/topology"
)

// An autoscaler goes its own ways while the workers are replaced: no plan ever differs in capacity, the roll
// comes to its end, and the capacity is the autoscaler's.
func TestAnAutoscalerMovesTheCapacityInTheMiddleOfARoll(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, sixWorkers)
		o, l, reconciles := newOperator(t, sim), &life{region: sim.region}, 0
		l.converge(t, sim, clusterOf(t, sixLarge), "large", func(reconcile.Result) {
			if reconciles++; reconciles == 3 {
				_, err := o.AutoScaling.SetDesiredCapacity(t.Context(), &autoscaling.SetDesiredCapacityInput{AutoScalingGroupName: aws.String(workers), DesiredCapacity: aws.Int32(8)})
				o.must(err)
			}
			planned, err := l.planner(t, clusterOf(t, sixLarge)).Plan(t.Context(), clusterOf(t, sixLarge))
			o.must(err)
			for _, c := range planned.Plan.Changes {
				if c.Has("min") || c.Has("max") {
					t.Errorf("the plan differs in capacity: %+v", c.Fields)
				}
			}
		})
		if reconciles < 3 {
			t.Fatalf("%d passes are no middle of a roll", reconciles)
		}
		o.wantSizes(6, 8, 9)
	})
}

// A version of a template that somebody made again is the same to its instances, even if their group is
// pinned to it.
func TestAnEqualNewVersionReplacesNothing(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		o := newOperator(t, sim)
		spec := o.workers().LaunchTemplate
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
		l := &life{region: sim.region}
		planned, err := l.planner(t, clusterOf(t, small)).Plan(t.Context(), clusterOf(t, small))
		if err != nil || !planned.Plan.Empty() {
			t.Errorf("an equal version differs: %+v %v", planned.Plan.Changes, err)
		}
	})
}

// All instances of the cluster go, control-plane nodes zone by zone, and those that came since stay.
func TestAMomentThatHasComeReplacesEveryInstanceOnce(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		o, l := newOperator(t, sim), &life{region: sim.region}
		before := o.ids()
		at := time.Now().UTC().Add(time.Second)
		annotated := strings.Replace(small, "  name: ha.example.com\n", "  name: ha.example.com\n  annotations: {quorate.dev/roll-at: \""+at.Format(time.RFC3339Nano)+"\"}\n", 1)
		advance(time.Minute)
		l.converge(t, sim, clusterOf(t, annotated), "roll")
		advance(10 * time.Minute) // the last one is still on its way out
		after := o.ids()
		if slices.ContainsFunc(slices.Collect(maps.Keys(after)), func(id string) bool { return before[id] }) {
			t.Fatalf("of %v some are still there: %v", before, after)
		}
		sim.check(t, "us-east-1a", "us-east-1b", "us-east-1c")
		result := l.reconcile(t, sim, clusterOf(t, annotated), "roll")
		if again := o.ids(); !result.Status.Converged || !maps.Equal(after, again) {
			t.Errorf("it goes on: %v, then %v", after, again)
		}
		if !slices.ContainsFunc(result.Planned.State.Instances, func(m topology.Instance) bool { return m.Role == topology.ControlPlane && m.ReadyAfter > 0 }) {
			t.Error("no control-plane node says how long it took to come back")
		}
	})
}

// ids are the instances that run, or are about to.
func (o operator) ids() map[string]bool {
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

// annotated is a Kubernetes in which one node asks to be replaced.
type annotated struct {
	instance string
	err      error
}

func (a annotated) Nodes(context.Context) (map[string]kube.Node, error) {
	return map[string]kube.Node{a.instance: {Instance: a.instance, NeedsUpdate: true}}, a.err
}

func (annotated) DryRunDrain(context.Context, []kube.NodeGroup) ([][]kube.DrainBlocker, error) {
	return nil, nil
}

func TestANodeMayAskToBeReplaced(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		o, l := newOperator(t, sim), &life{region: sim.region}
		marked := *o.workers().Instances[0].InstanceId
		planner := l.planner(t, clusterOf(t, small))
		planner.Kubernetes = annotated{instance: marked}
		planned, err := planner.Plan(t.Context(), clusterOf(t, small))
		o.must(err)
		if len(planned.Plan.Changes) != 1 || len(planned.Plan.Changes[0].Old) != 1 || planned.Plan.Changes[0].Old[0].ID != marked {
			t.Errorf("%+v", planned.Plan.Changes)
		}
		planner.Kubernetes = annotated{instance: marked, err: context.DeadlineExceeded}
		planned, err = planner.Plan(t.Context(), clusterOf(t, small))
		o.must(err)
		if len(planned.Warnings) != 1 || !strings.HasPrefix(planned.Warnings[0], "whether nodes ask to be replaced, and whether instances can be drained, is unknown") {
			t.Errorf("it warns of %q", planned.Warnings)
		}
	})
}

// With access to etcd the plan tells how the members are, and what the gate says now.
func TestThePlanTellsTheQuorumOfARollout(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		l := &life{region: sim.region}
		planned, err := l.knowing(t, sim, clusterOf(t, large)).Plan(t.Context(), clusterOf(t, large))
		if err != nil {
			t.Fatal(err)
		}
		stages := planned.Rollout.Stages
		if len(stages) != 3 || stages[0].Now != "it may go" || stages[1].Now != "" || !strings.HasPrefix(planned.Rollout.Members, "members as etcd answered at ") {
			t.Fatalf("%+v", planned.Rollout)
		}
		for _, s := range stages {
			for i, want := range []string{"events 3/3 → 2/3 → 3/3, majority 2", "main 3/3 → 2/3 → 3/3, majority 2"} {
				if len(s.Margins) != 2 || s.Margins[i].String() != want {
					t.Errorf("%s: %v", s.Group, s.Margins)
				}
			}
		}
	})
}
