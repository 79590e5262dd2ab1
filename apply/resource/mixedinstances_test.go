package resource

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/internal/topology"
)

func aMixedPolicy() topology.MixedInstances {
	return topology.MixedInstances{
		Overrides:        []topology.InstanceOverride{{InstanceType: "m5.xlarge"}, {InstanceType: "m5.large"}},
		OnDemandStrategy: topology.OnDemandPrioritized, OnDemandBase: 1, OnDemandPercent: 50,
		SpotStrategy: topology.SpotLowestPrice, SpotPools: 3, SpotMaxPrice: "0.1",
	}
}

// Changing the mixed instances policy must not change the launch template version.
func TestMixedInstancesPolicyChangesKeepTheTemplateVersion(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		subnet, group := w.createPrerequisites(t)
		template := aLaunchTemplate(group)
		want := aGroup(template, subnet)
		w.create(t, template, want)
		w.pinAsTerraform(t, want)
		template.InstanceType = "t3.large"
		w.update(t, template)

		want.Mixed = aMixedPolicy()
		w.update(t, want)
		wantMixedPolicy(t, w, want, "1")

		want.Mixed.Overrides = []topology.InstanceOverride{{Requirements: topology.InstanceRequirements{
			VCPUs: topology.Bounds{Min: 2, Max: 16}, MemoryMiB: topology.Bounds{Min: 2048}, Excluded: []string{"c5*"}, Burstable: "included",
		}}}
		want.Mixed.OnDemandStrategy, want.Mixed.SpotStrategy, want.Mixed.SpotPools = topology.OnDemandLowestPrice, "price-capacity-optimized", 0
		want.Mixed.OnDemandBase, want.Mixed.SpotMaxPrice = 0, ""
		w.update(t, want)
		wantMixedPolicy(t, w, want, "1")

		want.Template = template.Digest()
		if err := New(Config{Clients: w.env.clients, Bindings: w.ids}).FollowLatest(t.Context(), want); err != nil {
			t.Fatal(err)
		}
		wantMixedPolicy(t, w, want, topology.LatestVersion)

		want.Mixed = topology.MixedInstances{}
		w.update(t, want)
		wantMixedPolicy(t, w, want, topology.LatestVersion)
	})
}

func TestGroupIsCreatedWithMixedInstancesPolicy(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		subnet, group := w.createPrerequisites(t)
		template := aLaunchTemplate(group)
		want := aGroup(template, subnet)
		want.Mixed = aMixedPolicy()
		w.create(t, template, want)
		wantMixedPolicy(t, w, want, topology.LatestVersion)
	})
}

// wantMixedPolicy checks the mixed instances policy and the launch template of the only group.
func wantMixedPolicy(t *testing.T, w *world, want topology.AutoScalingGroup, version string) {
	t.Helper()
	template := &asgtypes.LaunchTemplateSpecification{LaunchTemplateId: aws.String(w.ids[want.LaunchTemplate]), Version: aws.String(version)}
	only, mixed := templateOrMixedPolicy(want, template)
	g := w.groups(t)[0]
	if diff := cmp.Diff(mixed, g.MixedInstancesPolicy, ignoreAWSDefaults...); diff != "" {
		t.Errorf("policy (-want +got):\n%s", diff)
	}
	if mixed != nil && !w.simulated {
		return // moto keeps returning the previous launch template together with the policy
	}
	if diff := cmp.Diff(only, g.LaunchTemplate, ignoreAWSDefaults...); diff != "" {
		t.Errorf("template (-want +got):\n%s", diff)
	}
}

// ignoreAWSDefaults ignores the fields that AWS fills in, and treats a nil and an empty spot price as equal.
var ignoreAWSDefaults = cmp.Options{
	cmpopts.IgnoreUnexported(asgtypes.MixedInstancesPolicy{}, asgtypes.LaunchTemplate{}, asgtypes.LaunchTemplateSpecification{}, asgtypes.InstancesDistribution{},
		asgtypes.LaunchTemplateOverrides{}, asgtypes.InstanceRequirements{}, asgtypes.VCpuCountRequest{}, asgtypes.MemoryMiBRequest{}),
	cmpopts.IgnoreFields(asgtypes.LaunchTemplateSpecification{}, "LaunchTemplateName"),
	cmpopts.EquateEmpty(),
	cmp.FilterPath(func(p cmp.Path) bool { return p.Last().String() == ".SpotMaxPrice" }, cmp.Comparer(func(a, b *string) bool { return aws.ToString(a) == aws.ToString(b) })),
}
