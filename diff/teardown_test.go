package diff_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestOnlyTeardownRetiresEtcdVolumes(t *testing.T) {
	have := difftest.NewTopology(t, difftest.VPC(), difftest.Volume())
	plan := diff.Teardown(have, nil)
	if !plan.IsTeardown() || countEffects(plan)[diff.Retire] != 1 || countEffects(plan)[diff.Delete] != 1 {
		t.Errorf("IsTeardown = %t with effects %v, want true with 1 retire and 1 delete", plan.IsTeardown(), countEffects(plan))
	}
	for name, want := range map[string]topology.Topology{"nothing wanted": difftest.NewTopology(t), "the same wanted": have} {
		if plan := planner.Between(diff.Policy{}, want, have, nil); plan.IsTeardown() || countEffects(plan)[diff.Retire] != 0 {
			t.Errorf("%s: IsTeardown = %t with effects %v, want false and no retire", name, plan.IsTeardown(), countEffects(plan))
		}
	}
}

func TestTeardownKeepsSharedResources(t *testing.T) {
	shared := difftest.With(difftest.Subnet("us-east-1a", "172.20.32.0/19"), func(s *topology.Subnet) { s.Name, s.Ownership, s.Tags = "subnet-1", topology.Shared, nil })
	if plan := diff.Teardown(difftest.NewTopology(t, difftest.VPC(), shared), nil); len(plan.Changes) != 1 || plan.Changes[0].Ref != difftest.VPC().Ref() {
		t.Errorf("changes = %+v, want only the VPC", plan.Changes)
	}
}

// A deletion does not read the state store, so none of its files is observed.
func TestTeardownSaysThatKeysAndBackupsStay(t *testing.T) {
	kept := diff.Teardown(difftest.NewTopology(t, difftest.VPC()), nil).Kept
	if len(kept) != 1 || !strings.Contains(kept[0].Reason, "state store stays, with its keys and the backups") {
		t.Errorf("kept = %+v, want the state store", kept)
	}
}

func TestCanceledTeardownReportsWhatHappensToVolumes(t *testing.T) {
	lost := difftest.With(difftest.Volume(), func(v *topology.Volume) { v.Name, v.Member = "b.etcd-main.ha.example.com", "b" })
	retired := difftest.With(difftest.Volume(), func(v *topology.Volume) {
		v.Tags = v.Tags.With(topology.Tags{topology.TagRetired: "2026-11-21T04:00:00Z"})
	})
	plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.Volume(), lost), difftest.NewTopology(t, retired), nil)
	got := map[topology.Ref]string{}
	for _, c := range plan.Changes {
		got[c.Ref] = c.Effect.String() + ": " + string(c.Reason.MessageID)
	}
	want := map[topology.Ref]string{difftest.Volume().Ref(): "in-place: DeletionTakenBack", lost.Ref(): "create: VolumeRecreated"}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("reasons (-want +got):\n%s", d)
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
