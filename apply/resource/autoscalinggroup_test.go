package resource

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestGroupIsCreatedAndUpdated(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		subnet, group := w.createPrerequisites(t)
		b := aSubnet("b", "172.20.64.0/19")
		b.Zone = testRegion + "b"
		other := aTargetGroup()
		other.Name = "tls-ha-example-com-80u4hk"
		template := aLaunchTemplate(group)
		want := aGroup(template, subnet)
		want.SuspendedProcesses, want.MaxInstanceLifetime, want.ProtectFromScaleIn = []string{"AZRebalance"}, 86400, true
		w.create(t, b, other, template, want)
		wantGroup(t, w, want, topology.LatestVersion)

		want.Role, want.Min, want.Max, want.Tags = topology.Worker, 2, 4, want.Tags.With(topology.Tags{"kops.k8s.io/instancegroup": "blue"})
		want.Subnets, want.Zones = append(want.Subnets, b.Ref()), append(want.Zones, b.Zone)
		want.TargetGroups, want.Metrics = []topology.Ref{other.Ref()}, append(slices.Clone(want.Metrics), "GroupMaxSize")
		want.SuspendedProcesses, want.MaxInstanceLifetime = []string{"ReplaceUnhealthy"}, 0
		want.ProtectFromScaleIn, want.CapacityRebalance = false, true
		w.update(t, want)
		wantGroup(t, w, want, topology.LatestVersion)

		want.TargetGroups, want.SuspendedProcesses, want.Tags = nil, nil, template.Tags
		if w.simulated { // moto cannot disable metrics collection
			want.Metrics = nil
		}
		w.update(t, want)
		wantGroup(t, w, want, topology.LatestVersion)

		w.deleteGroup(t, want.Ref())
	})
}

// pinAsTerraform makes a group name version 1 of its launch template.
func (w *world) pinAsTerraform(t *testing.T, group topology.AutoScalingGroup) {
	t.Helper()

	groups := newGroups(w.env)
	live, err := groups.Describe(t.Context(), group)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := groups.api.UpdateAutoScalingGroup(t.Context(), setVersionInput(live, "1")); err != nil {
		t.Fatal(err)
	}
}

func TestAPinnedGroupKeepsItsVersionUntilItFollowsLatest(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		subnet, group := w.createPrerequisites(t)
		template := aLaunchTemplate(group)
		want := aGroup(template, subnet)
		w.create(t, template, want)
		w.pinAsTerraform(t, want)

		template.InstanceType = "t3.large"
		w.update(t, template)
		want.Template, want.Max = template.Digest(), 3
		w.update(t, want)
		wantGroup(t, w, want, "1")

		if err := New(Config{Clients: w.env.clients, Bindings: w.ids}).FollowLatest(t.Context(), want); err != nil {
			t.Fatal(err)
		}
		wantGroup(t, w, want, topology.LatestVersion)
	})
}

func TestClassicLoadBalancersAreAttachedAndDetached(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.skipOnMoto(t, "has none without calls that this product does not make")
		for _, name := range []string{"api", "web"} {
			w.region.AddClassicLoadBalancer(name)
		}
		subnet, group := w.createPrerequisites(t)
		template := aLaunchTemplate(group)
		want := aGroup(template, subnet)
		want.ClassicLoadBalancers = []topology.Ref{topology.Given("api")}
		w.create(t, template, want)
		for _, names := range [][]topology.Ref{{topology.Given("api"), topology.Given("web")}, {topology.Given("web")}, nil} {
			want.ClassicLoadBalancers = names
			w.update(t, want)
			wantGroup(t, w, want, topology.LatestVersion)
		}
	})
}

func TestMoreBalancersThanOneCallTakesAreAttachedAndDetached(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.skipOnMoto(t, "has no limits")
		subnet, group := w.createPrerequisites(t)
		template := aLaunchTemplate(group)
		without := aGroup(template, subnet)
		without.TargetGroups = nil
		w.create(t, template, without)

		with := without
		for n := range 11 {
			targets := aTargetGroup()
			targets.Name = fmt.Sprintf("web-%02d", n)
			w.create(t, targets)
			with.TargetGroups = append(with.TargetGroups, targets.Ref())

			w.region.AddClassicLoadBalancer(targets.Name)
			with.ClassicLoadBalancers = append(with.ClassicLoadBalancers, topology.Given(targets.Name))
		}

		for _, want := range []topology.AutoScalingGroup{with, without} {
			w.update(t, want)
			wantGroup(t, w, want, topology.LatestVersion)
		}
	})
}

// Only a minimum size above the desired capacity changes the desired capacity.
func TestGroupUpdateKeepsDesiredCapacity(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		subnet, group := w.createPrerequisites(t)
		template := aLaunchTemplate(group)
		want := aGroup(template, subnet)
		want.Max = 5
		w.create(t, template, want)
		_, err := w.env.clients.AutoScaling.SetDesiredCapacity(t.Context(), &autoscaling.SetDesiredCapacityInput{
			AutoScalingGroupName: aws.String(want.Name), DesiredCapacity: aws.Int32(3),
		})
		if err != nil {
			t.Fatal(err)
		}
		want.Max, want.Min = 6, 2
		w.update(t, want)
		if got := aws.ToInt32(w.groups(t)[0].DesiredCapacity); got != 3 {
			t.Errorf("desired capacity = %d, want it to stay 3", got)
		}
	})
}

func TestLostResponseCreatesNoDuplicateGroup(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.skipOnMoto(t, "overwrites a group by another of its name")
		subnet, group := w.createPrerequisites(t)
		template := aLaunchTemplate(group)
		want := aGroup(template, subnet)
		w.create(t, template)
		w.transport.dropNextResponse("CreateAutoScalingGroup")
		if err := w.tryCreate(t, want); err == nil {
			t.Fatal("the call succeeded, want an error from the dropped response")
		}
		err := w.tryCreate(t, want)
		if _, waits := errors.AsType[*condition.WaitError](err); !waits {
			t.Errorf("got %v, want a wait error", err)
		}
		if n := len(w.groups(t)); n != 1 {
			t.Errorf("got %d groups, want 1", n)
		}
	})
}

func TestForeignGroupIsNotAdopted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.skipOnMoto(t, "overwrites a group by another of its name")
		subnet, group := w.createPrerequisites(t)
		template := aLaunchTemplate(group)
		foreign := aGroup(template, subnet)
		foreign.Tags = topology.Tags{"team": "red"}
		w.create(t, template, foreign)
		err := w.tryCreate(t, aGroup(template, subnet))
		if _, waits := errors.AsType[*condition.WaitError](err); waits || err == nil {
			t.Errorf("got %v, want an error other than a wait", err)
		}
	})
}

func (w *world) groups(t *testing.T) []asgtypes.AutoScalingGroup {
	t.Helper()
	out, err := w.env.clients.AutoScaling.DescribeAutoScalingGroups(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return out.AutoScalingGroups
}

// wantGroup checks that exactly one group exists, that it matches want, and that it is pinned to the given template version.
func wantGroup(t *testing.T, w *world, want topology.AutoScalingGroup, version string) {
	t.Helper()
	found := w.groups(t)
	if len(found) != 1 {
		t.Fatalf("got %d groups, want 1", len(found))
	}
	g, refs := found[0], w.refs()
	got := want
	got.Min, got.Max, got.MaxInstanceLifetime = int(aws.ToInt32(g.MinSize)), int(aws.ToInt32(g.MaxSize)), int(aws.ToInt32(g.MaxInstanceLifetime))
	got.ProtectFromScaleIn, got.CapacityRebalance = aws.ToBool(g.NewInstancesProtectedFromScaleIn), aws.ToBool(g.CapacityRebalance)
	got.ClassicLoadBalancers = nil
	for _, name := range g.LoadBalancerNames {
		got.ClassicLoadBalancers = append(got.ClassicLoadBalancers, topology.Given(name))
	}
	got.Subnets, got.TargetGroups, got.Metrics, got.SuspendedProcesses, got.Tags = nil, nil, nil, nil, topology.Tags{}
	for subnet := range strings.SplitSeq(aws.ToString(g.VPCZoneIdentifier), ",") {
		got.Subnets = append(got.Subnets, refs[subnet])
	}
	for _, arn := range g.TargetGroupARNs {
		got.TargetGroups = append(got.TargetGroups, refs[arn])
	}
	for _, m := range g.EnabledMetrics {
		got.Metrics = append(got.Metrics, aws.ToString(m.Metric))
	}
	for _, p := range g.SuspendedProcesses {
		got.SuspendedProcesses = append(got.SuspendedProcesses, aws.ToString(p.ProcessName))
	}
	for _, tag := range g.Tags {
		got.Tags[aws.ToString(tag.Key)] = aws.ToString(tag.Value)
		if !aws.ToBool(tag.PropagateAtLaunch) {
			t.Errorf("tag %s is not propagated at launch", aws.ToString(tag.Key))
		}
	}
	slices.Sort(got.Metrics)
	if !w.simulated { // moto does not store these, and keeps only the last metric
		got.MaxInstanceLifetime, got.CapacityRebalance, got.Metrics = want.MaxInstanceLifetime, want.CapacityRebalance, want.Metrics
	}
	got.Subnets = topology.SortRefs(got.Subnets)
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("group (-want +got):\n%s", diff)
	}
	spec := g.LaunchTemplate
	if !want.Mixed.IsZero() {
		spec = g.MixedInstancesPolicy.LaunchTemplate.LaunchTemplateSpecification
	}
	if aws.ToString(spec.LaunchTemplateId) != w.ids[want.LaunchTemplate] || aws.ToString(spec.Version) != version {
		t.Errorf("the group is pinned to %s version %s, want %s", aws.ToString(spec.LaunchTemplateId), aws.ToString(spec.Version), version)
	}
}
