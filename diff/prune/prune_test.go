package prune_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/diff/prune"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestWithoutPruningRemovedResourcesAreKept(t *testing.T) {
	lt := difftest.Template("t3.medium")
	have := difftest.NewTopology(t, difftest.VPC(), lt, difftest.Group(topology.Worker, lt))
	plan := planner.Between(diff.Policy{KeepUnwanted: true}, difftest.NewTopology(t, difftest.VPC()), have, nil)
	if !plan.Empty() || len(plan.Kept) != 2 {
		t.Errorf("got changes %+v and kept %+v, want no changes and 2 kept resources", plan.Changes, plan.Kept)
	}
	if plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.VPC()), have, nil); countEffects(plan)[diff.Delete] != 2 || len(plan.Kept) != 0 {
		t.Errorf("with pruning: got changes %+v and kept %+v, want 2 deletions and nothing kept", plan.Changes, plan.Kept)
	}
}

func TestWithoutPruningSecurityGroupRulesAreStillDeleted(t *testing.T) {
	sg := topology.SecurityGroup{Name: "masters.ha.example.com", VPC: difftest.VPC().Ref(), Ownership: topology.Owned}
	rule := topology.SecurityGroupRule{Group: sg.Ref(), Protocol: "tcp", FromPort: 443, ToPort: 443, Ownership: topology.Owned}
	plan := planner.Between(diff.Policy{KeepUnwanted: true}, difftest.NewTopology(t, difftest.VPC(), sg), difftest.NewTopology(t, difftest.VPC(), sg, rule), nil)
	if countEffects(plan)[diff.Delete] != 1 {
		t.Errorf("got changes %+v and kept %+v, want the rule deleted", plan.Changes, plan.Kept)
	}
	plan = planner.Between(diff.Policy{KeepUnwanted: true}, difftest.NewTopology(t, difftest.VPC()), difftest.NewTopology(t, difftest.VPC(), sg, rule), nil)
	if kept := slices.ContainsFunc(plan.Kept, func(k diff.Kept) bool { return k.Ref == rule.Ref() }); !kept {
		t.Errorf("changes = %+v, want the rule to be kept with its security group", plan.Changes)
	}
}

func TestWithoutPruningRemovingControlPlaneGroupIsForbidden(t *testing.T) {
	lt := difftest.Template("t3.medium")
	plan := planner.Between(diff.Policy{KeepUnwanted: true}, difftest.NewTopology(t), difftest.NewTopology(t, lt, difftest.Group(topology.ControlPlane, lt)), nil)
	if len(plan.Forbidden()) != 1 {
		t.Errorf("changes = %+v, want one forbidden change", plan.Changes)
	}
}

// untagged lists the kinds that have no tags but are independent resources, not settings of another resource.
var untagged = []topology.Kind{topology.KindVPCCIDR, topology.KindDNSRecord, topology.KindZoneAssociation, topology.KindStoreSecret, topology.KindStoreFile}

// A resource without tags has no ownership record in AWS, and is most likely a setting of its parent resource. Settings must be
// deleted when they leave the manifest, even if pruning is disabled.
func TestEveryUntaggedKindIsASettingOrListed(t *testing.T) {
	parent := topology.SecurityGroup{Name: "parent"}
	for _, r := range difftest.EveryStruct {
		if _, tagged := reflect.TypeOf(r).FieldByName("Tags"); tagged {
			continue
		}
		setting := reflect.New(reflect.TypeOf(r)).Elem()
		for _, field := range setting.Fields() {
			if field.Type() == reflect.TypeFor[topology.Ref]() {
				field.Set(reflect.ValueOf(parent.Ref()))
			}
		}
		got := prune.IsSetting(difftest.NewTopology(t, parent), setting.Interface().(topology.Resource))
		if kind := r.Ref().Kind; got == slices.Contains(untagged, kind) {
			t.Errorf("%s has no tags: add a case to isSetting (policy.go), or add it to untagged if it is an independent resource", kind)
		}
	}
}

// countEffects returns the number of changes with each effect.
func countEffects(p diff.Plan) map[diff.Effect]int {
	counts := map[diff.Effect]int{}
	for _, c := range p.Changes {
		counts[c.Effect]++
	}
	return counts
}

func TestAnElasticIPIsReleasedOnlyOnRequest(t *testing.T) {
	address := topology.ElasticIP{Name: "a", Ownership: topology.Owned}
	gateway := topology.NATGateway{Name: "a", ElasticIP: address.Ref(), Ownership: topology.Owned}
	have := difftest.NewTopology(t, address, gateway)

	plan := planner.Between(diff.Policy{}, topology.Topology{}, have, nil)
	if len(plan.Changes) != 1 || plan.Change(gateway.Ref()).Effect != diff.Delete {
		t.Errorf("changes = %+v, want only the deletion of the gateway", plan.Changes)
	}
	if len(plan.Kept) != 1 || plan.Kept[0].Ref != address.Ref() {
		t.Errorf("kept = %+v, want the address", plan.Kept)
	}

	requested := diff.Policy{Unmanaged: []diff.Unmanaged{{Item: diff.Item{Ref: address.Ref()}, Remove: true}}}
	if !planner.Between(requested, topology.Topology{}, have, nil).Change(address.Ref()).ReleasesAddress() {
		t.Error("an address that quorate.dev/remove-unmanaged names is not released")
	}
	if !diff.Teardown(have, nil).Change(address.Ref()).ReleasesAddress() {
		t.Error("the address is not released with its cluster")
	}
}
