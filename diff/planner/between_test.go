package planner_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestEqualTopologiesYieldEmptyPlan(t *testing.T) {
	topo := difftest.NewTopology(t, difftest.VPC(), difftest.Subnet("us-east-1a", "172.20.32.0/19"), difftest.Volume(), difftest.Template("t3.medium"), difftest.Group(topology.ControlPlane, difftest.Template("t3.medium")))
	if plan := planner.Between(diff.Policy{}, topo, topo, nil); !plan.Empty() {
		t.Errorf("changes = %+v, want none for a topology compared with itself", plan.Changes)
	}
}

func TestInstancesOfAnOlderTemplateRollTheirGroup(t *testing.T) {
	lt := difftest.Template("t3.medium")
	g := difftest.Group(topology.Worker, lt)
	instances := []topology.Instance{
		{ID: "i-new", Group: g.Ref(), Template: lt.Digest(), State: "running"},
		{ID: "i-old", Group: g.Ref(), Template: "older", State: "running"},
		{ID: "i-leaving", Group: g.Ref(), Template: "older", State: "running", Lifecycle: "Terminating"},
		{ID: "i-elsewhere", Template: "older", State: "running"},
	}
	plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, lt, g), difftest.NewTopology(t, lt, g), instances)
	if len(plan.Changes) != 1 || plan.Changes[0].Effect != diff.Roll {
		t.Fatalf("want one roll, got %+v", plan.Changes)
	}
	if have := plan.Changes[0].Fields[0].Have; !strings.HasPrefix(have, "i-old made") {
		t.Errorf("the current value is %q, want it to start with \"i-old made\"", have)
	}
}

func TestEtcdVolumeRemovedFromManifestIsKept(t *testing.T) {
	have := difftest.NewTopology(t, difftest.VPC(), difftest.Volume())
	for name, policy := range map[string]diff.Policy{"default": {}, "no pruning": {KeepUnwanted: true}} {
		plan := planner.Between(policy, difftest.NewTopology(t), have, nil)
		kept := slices.ContainsFunc(plan.Kept, func(k diff.Kept) bool { return k.Ref == difftest.Volume().Ref() })
		touched := slices.ContainsFunc(plan.Changes, func(c diff.Change) bool { return c.Ref == difftest.Volume().Ref() })
		if !kept || touched {
			t.Errorf("%s: the volume is kept = %t, changed = %t; want true, false", name, kept, touched)
		}
	}
}

func TestRemovingControlPlaneGroupIsForbidden(t *testing.T) {
	lt := difftest.Template("t3.medium")
	plan := planner.Between(diff.Policy{}, difftest.NewTopology(t), difftest.NewTopology(t, lt, difftest.Group(topology.ControlPlane, lt)), nil)
	if forbidden := plan.Forbidden(); len(forbidden) != 1 || forbidden[0].Ref.Kind != topology.KindAutoScalingGroup {
		t.Errorf("forbidden changes = %+v, want only the group", forbidden)
	}
}

func TestSharedSubnetIsNeverChangedOrDeleted(t *testing.T) {
	shared := difftest.With(difftest.Subnet("us-east-1a", "172.20.32.0/19"), func(s *topology.Subnet) { s.Name, s.Ownership, s.Tags = "subnet-1", topology.Shared, nil })
	tagged := difftest.With(shared, func(s *topology.Subnet) { s.Tags, s.DNS64 = topology.Tags{"a": "b"}, true })
	elsewhere := difftest.With(shared, func(s *topology.Subnet) { s.Zone = "us-east-1b" })

	if plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.VPC(), shared), difftest.NewTopology(t, difftest.VPC(), tagged), nil); !plan.Empty() {
		t.Errorf("changes = %+v, want none for the settings of a shared subnet", plan.Changes)
	}
	found := difftest.With(shared, func(s *topology.Subnet) { s.Tags = topology.Tags{"kubernetes.io/role/elb": "1"} })
	if plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.VPC(), found), difftest.NewTopology(t, difftest.VPC(), tagged), nil); len(plan.Changes) != 1 || plan.Changes[0].Effect != diff.InPlace || len(plan.Changes[0].Fields) != 1 {
		t.Errorf("changes = %+v, want only the tag that Kubernetes uses to find the shared subnet", plan.Changes)
	}
	if plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.VPC()), difftest.NewTopology(t, difftest.VPC(), shared), nil); !plan.Empty() {
		t.Errorf("changes = %+v, want none for a shared subnet that is not in the manifest", plan.Changes)
	}
	if plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.VPC(), shared), difftest.NewTopology(t, difftest.VPC(), elsewhere), nil); len(plan.Forbidden()) != 1 {
		t.Errorf("changes = %+v, want a shared subnet in another zone to be forbidden", plan.Changes)
	}
	if plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.VPC(), shared), difftest.NewTopology(t, difftest.VPC()), nil); len(plan.Forbidden()) != 1 {
		t.Errorf("changes = %+v, want a missing shared subnet to be forbidden", plan.Changes)
	}
}

func TestOIDCProviderIsNotDeletedWhileRolesTrustIt(t *testing.T) {
	provider := topology.OIDCProvider{Issuer: "https://issuer.example.com/a", Ownership: topology.Owned}
	for issuer, want := range map[string]diff.Effect{"a": diff.Forbid, "another": diff.Delete} {
		role := topology.IAMRole{Name: "web", TrustPolicy: `"arn:aws:iam::1:oidc-provider/issuer.example.com/` + issuer + `"`, Ownership: topology.Owned}
		if got := planner.Between(diff.Policy{}, difftest.NewTopology(t, role), difftest.NewTopology(t, role, provider), nil).Change(provider.Ref()).Effect; got != want {
			t.Errorf("with a role that trusts issuer %s, the provider's effect is %s, want %s", issuer, got, want)
		}
	}
}
