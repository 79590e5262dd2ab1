package resource_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// world extends resource.World for tests that go through the packages that import resource.
type world struct{ *resource.World }

func (w world) client() *resource.Client {
	return resource.New(resource.Config{Clients: w.Clients(), Cluster: resource.TestCluster, Now: w.Region().Now, Bindings: w.IDs()})
}

func (w world) remover(plan diff.Plan) *node.Remover {
	// The gate sees no worker in service, and so keeps none.
	gate := &availability.Gate{
		Observe: func(context.Context, topology.Ref) (availability.Observation, error) {
			return availability.Observation{}, nil
		},
		CheckPause: apply.NeverPaused,
	}

	return node.NewRemover(node.Config{
		Clients: w.Clients(), Resources: w.client(), Gate: gate, Now: w.Region().Now,
		Reader: w.reader(), Log: slog.New(slog.DiscardHandler),
	}, input.Cluster{Mode: input.ModeApply, Target: input.Target{Plan: plan}})
}

func TestAGroupIsDeletedWithItsInstances(t *testing.T) {
	w := world{resource.SimulatedWorld(t)}
	subnet, security := w.Surroundings(t)
	template := resource.ALaunchTemplate(security)
	group := resource.AGroup(template, subnet)
	w.Create(t, template, group)
	w.Settle(t)
	if err := w.client().Delete(t.Context(), group); err == nil || len(w.Groups(t)) != 1 {
		t.Errorf("Client.Delete returned %v, want it to refuse and keep the group", err)
	}
	for _, waits := range []bool{true, true, false, false} {
		if !waits {
			w.Settle(t)
		}
		if err := w.remover(diff.Plan{}).WithoutDrain().DeleteGroup(t.Context(), group.Name); condition.IsWait(err) != waits || !waits && err != nil {
			t.Fatalf("got %v, want a wait: %t", err, waits)
		}
	}
	if left := w.Groups(t); len(left) != 0 {
		t.Errorf("still present after deletion: %v", left)
	}
}

func TestTerminatedInstanceIsReplaced(t *testing.T) {
	w := world{resource.SimulatedWorld(t)}
	subnet, group := w.Surroundings(t)
	template := resource.ALaunchTemplate(group)
	w.Create(t, template, resource.AGroup(template, subnet))
	w.Settle(t)
	old := aws.ToString(w.Groups(t)[0].Instances[0].InstanceId)
	for range 2 {
		if err := w.remover(diff.Plan{}).Calls().Terminate(t.Context(), old); err != nil {
			t.Fatal(err)
		}
		w.Settle(t)
	}
	found := w.Groups(t)[0]
	if aws.ToInt32(found.DesiredCapacity) != 1 || len(found.Instances) != 1 || aws.ToString(found.Instances[0].InstanceId) == old {
		t.Errorf("desired capacity %d, instances %v; want one instance other than %s", aws.ToInt32(found.DesiredCapacity), found.Instances, old)
	}
}

// A user may have registered an instance manually. No Auto Scaling group deregisters such an instance.
func TestManuallyRegisteredInstanceIsDeregisteredFromClassicELB(t *testing.T) {
	w := world{resource.SimulatedWorld(t)}
	subnet, group := w.Surroundings(t)
	elb, template := resource.AClassicELB(group, subnet), resource.ALaunchTemplate(group)
	instances := resource.AGroup(template, subnet)
	w.Create(t, resource.AnInternetGateway(), elb, template, instances)
	w.Advance(5 * time.Minute)
	id := w.Groups(t)[0].Instances[0].InstanceId
	if _, err := w.Clients().ClassicELB.RegisterInstancesWithLoadBalancer(t.Context(), &classicelb.RegisterInstancesWithLoadBalancerInput{
		LoadBalancerName: &elb.AWSName, Instances: []classictypes.Instance{{InstanceId: id}},
	}); err != nil {
		t.Fatal(err)
	}
	w.Advance(5 * time.Minute)
	if err := w.remover(diff.Plan{}).DeregisterAllInstances(t.Context(), elb.Ref()); err != nil {
		t.Fatal(err)
	}
	if !condition.IsWait(w.client().Delete(t.Context(), elb)) {
		t.Error("Delete did not wait for connection draining")
	}
	w.Advance(6 * time.Minute)
	w.Remove(t, elb)
}

func TestWarmPoolInstancesAreReplacedAllAtOnce(t *testing.T) {
	w := world{resource.SimulatedWorld(t)}
	subnet, group := w.Surroundings(t)
	template := resource.ALaunchTemplate(group)
	want := resource.AGroup(template, subnet)
	want.Role, want.Max = topology.Worker, 3
	want.WarmPool = topology.WarmPool{State: topology.WarmPoolStopped, MinSize: 2, MaxPrepared: topology.GroupMaximum}
	w.Create(t, template, want)
	w.Settle(t)
	template.InstanceType = "t3.large"
	w.Update(t, template)
	if err := w.client().FollowLatest(t.Context(), want); err != nil {
		t.Fatal(err)
	}
	old := want.Template
	want.Template = template.Digest()
	serving := topology.Instance{ID: "i-serving", Group: want.Ref(), Template: old, State: "running", Lifecycle: "InService", Healthy: true}
	instances := append(w.observedWarmInstances(t, want, old), serving)
	claimed := topology.Instance{ID: "i-taken", Group: want.Ref(), Template: old, State: "running", Lifecycle: "Warmed:Stopped"}
	instances = append(instances, claimed) // AWS has since taken it from the warm pool
	plan := planner.Between(diff.Policy{}, topologyWithOnly(t, want), topologyWithOnly(t, want), instances)
	waits, err := w.remover(plan).RenewWarmPool(t.Context(), want)
	if err != nil {
		t.Fatal(err)
	}
	if !condition.First(waits...).Is(condition.InstancesEnding) {
		t.Errorf("got %v, want to wait for terminating instances", waits)
	}
	w.Settle(t)
	w.Settle(t)
	for _, m := range w.warmPoolInstances(t, want) {
		if aws.ToString(m.LaunchTemplate.Version) != "2" || m.LifecycleState != asgtypes.LifecycleStateWarmedStopped {
			t.Errorf("%s is %s at template version %s, want Warmed:Stopped at version 2", aws.ToString(m.InstanceId), m.LifecycleState, aws.ToString(m.LaunchTemplate.Version))
		}
	}
}

// topologyWithOnly returns a topology that contains only the group, without its dependencies.
func topologyWithOnly(t *testing.T, group topology.AutoScalingGroup) topology.Topology {
	t.Helper()
	group.LaunchTemplate, group.Subnets, group.TargetGroups = topology.Ref{}, nil, nil
	only, err := topology.New(group)
	if err != nil {
		t.Fatal(err)
	}
	return only
}

func (w world) warmPoolInstances(t *testing.T, group topology.AutoScalingGroup) []asgtypes.Instance {
	t.Helper()
	out, err := w.Clients().AutoScaling.DescribeWarmPool(t.Context(), &autoscaling.DescribeWarmPoolInput{AutoScalingGroupName: &group.Name})
	if err != nil {
		t.Fatal(err)
	}
	if len(out.Instances) != group.WarmPool.MinSize {
		t.Fatalf("the warm pool has %d instances, want its minimum size", len(out.Instances))
	}
	return out.Instances
}

// observedWarmInstances returns the warm pool's instances as package actual would report them.
func (w world) observedWarmInstances(t *testing.T, group topology.AutoScalingGroup, template string) []topology.Instance {
	t.Helper()
	var instances []topology.Instance
	for _, i := range w.warmPoolInstances(t, group) {
		instances = append(instances, topology.Instance{
			ID: aws.ToString(i.InstanceId), Group: group.Ref(), Template: template, State: "stopped", Lifecycle: string(i.LifecycleState), Healthy: true,
		})
	}
	return instances
}

func (w world) reader() actual.Reader {
	return discovery.AWSReader{Clients: w.Clients(), Cluster: resource.TestCluster}
}
