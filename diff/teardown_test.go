package diff

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestOnlyTeardownRetiresEtcdVolumes(t *testing.T) {
	have := newTopology(t, vpc(), volume())
	plan := Teardown(have, nil)
	if !plan.IsTeardown() || countEffects(plan)[Retire] != 1 || countEffects(plan)[Delete] != 1 {
		t.Errorf("IsTeardown = %t with effects %v, want true with 1 retire and 1 delete", plan.IsTeardown(), countEffects(plan))
	}
	for name, want := range map[string]topology.Topology{"nothing wanted": newTopology(t), "the same wanted": have} {
		if plan := (Policy{}).Between(want, have, nil); plan.IsTeardown() || countEffects(plan)[Retire] != 0 {
			t.Errorf("%s: IsTeardown = %t with effects %v, want false and no retire", name, plan.IsTeardown(), countEffects(plan))
		}
	}
}

func TestTeardownKeepsSharedResources(t *testing.T) {
	shared := with(subnet("us-east-1a", "172.20.32.0/19"), func(s *topology.Subnet) { s.Name, s.Ownership, s.Tags = "subnet-1", topology.Shared, nil })
	if plan := Teardown(newTopology(t, vpc(), shared), nil); len(plan.Changes) != 1 || plan.Changes[0].Ref != vpc().Ref() {
		t.Errorf("changes = %+v, want only the VPC", plan.Changes)
	}
}

func TestCanceledTeardownReportsWhatHappensToVolumes(t *testing.T) {
	lost := with(volume(), func(v *topology.Volume) { v.Name, v.Member = "b.etcd-main.ha.example.com", "b" })
	retired := with(volume(), func(v *topology.Volume) {
		v.Tags = v.Tags.With(topology.Tags{topology.TagRetired: "2026-11-21T04:00:00Z"})
	})
	plan := Policy{}.Between(newTopology(t, volume(), lost), newTopology(t, retired), nil)
	got := map[topology.Ref]string{}
	for _, c := range plan.Changes {
		got[c.Ref] = c.Effect.String() + ": " + string(c.Reason.MessageID)
	}
	want := map[topology.Ref]string{volume().Ref(): "in-place: DeletionTakenBack", lost.Ref(): "create: VolumeRecreated"}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("reasons (-want +got):\n%s", d)
	}
}

// countEffects returns the number of changes with each effect.
func countEffects(p Plan) map[Effect]int {
	counts := map[Effect]int{}
	for _, c := range p.Changes {
		counts[c.Effect]++
	}
	return counts
}
