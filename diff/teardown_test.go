package diff

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/topology"
)

func TestOnlyTheEndOfAClusterRetiresItsVolumes(t *testing.T) {
	have := made(t, vpc(), volume())
	plan := Teardown(have, nil)
	if !plan.IsTeardown() || counts(plan)[Retire] != 1 || counts(plan)[Delete] != 1 {
		t.Errorf("ends %t, counts %v", plan.IsTeardown(), counts(plan))
	}
	for name, want := range map[string]topology.Topology{"nothing wanted": made(t), "the same wanted": have} {
		if plan := (Policy{}).Between(want, have, nil); plan.IsTeardown() || counts(plan)[Retire] != 0 {
			t.Errorf("%s: ends %t, counts %v", name, plan.IsTeardown(), counts(plan))
		}
	}
}

func TestWhatIsSharedOutlivesTheCluster(t *testing.T) {
	shared := with(subnet("us-east-1a", "172.20.32.0/19"), func(s *topology.Subnet) { s.Name, s.Ownership, s.Tags = "subnet-1", topology.Shared, nil })
	if plan := Teardown(made(t, vpc(), shared), nil); len(plan.Changes) != 1 || plan.Changes[0].Ref != vpc().Ref() {
		t.Errorf("changes: %+v", plan.Changes)
	}
}

func TestADeletionTakenBackSaysWhatBecomesOfTheData(t *testing.T) {
	lost := with(volume(), func(v *topology.Volume) { v.Name, v.Member = "b.etcd-main.ha.example.com", "b" })
	marked := with(volume(), func(v *topology.Volume) {
		v.Tags = v.Tags.With(topology.Tags{topology.TagRetired: "2026-11-21T04:00:00Z"})
	})
	plan := Policy{}.Between(made(t, volume(), lost), made(t, marked), nil)
	got := map[topology.Ref]string{}
	for _, c := range plan.Changes {
		got[c.Ref] = c.Effect.String() + ": " + string(c.Reason.Code)
	}
	want := map[topology.Ref]string{volume().Ref(): "in-place: DeletionTakenBack", lost.Ref(): "create: VolumeRecreated"}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("reasons (-want +got):\n%s", d)
	}
}

// counts tells how many changes there are of each effect.
func counts(p Plan) map[Effect]int {
	counts := map[Effect]int{}
	for _, c := range p.Changes {
		counts[c.Effect]++
	}
	return counts
}
