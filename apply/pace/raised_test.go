package pace

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/topology"
)

func oldIn(zone, id string) Instance { return Instance{ID: id, Zone: zone, Old: true, Ready: true} }
func newIn(zone, id string) Instance { return Instance{ID: id, Zone: zone, Ready: true} }

func idle(inst Instance) Instance {
	inst.Idle = true
	return inst
}

func blocked(inst Instance) Instance {
	inst.Draining, inst.Blocked = true, true
	return inst
}

func TestOnlyWhatServesIsCapacity(t *testing.T) {
	const waits = "wait: 2 of 2 instances are ready, and 0 may be unavailable, so the next drain waits for one more"

	for _, tc := range []struct {
		name      string
		desired   int
		raised    int
		instances []Instance
		want      string
	}{
		{
			name:      "a raised group waits for its canary",
			desired:   2,
			raised:    1,
			instances: []Instance{oldIn("a", "1"), oldIn("b", "2")},
			want:      "wait: the first new instance must be ready before the others are replaced",
		},
		{
			name:      "the old instance in the zone of the surge goes last",
			desired:   2,
			raised:    1,
			instances: []Instance{oldIn("a", "1"), oldIn("b", "2"), newIn("a", "3")},
			want:      "replace 2",
		},
		{
			name:      "a new instance that does not serve frees no old one",
			desired:   2,
			raised:    1,
			instances: []Instance{oldIn("a", "1"), oldIn("b", "2"), idle(newIn("a", "3"))},
			want:      waits,
		},
		{
			name:      "an old instance that does not serve goes before one that does",
			desired:   2,
			raised:    1,
			instances: []Instance{idle(oldIn("a", "1")), oldIn("b", "2"), newIn("a", "3")},
			want:      "replace 1",
		},
		{
			name:      "old instances that are all cordoned still go one at a time",
			desired:   2,
			raised:    1,
			instances: []Instance{idle(oldIn("a", "1")), idle(oldIn("b", "2")), newIn("a", "3")},
			want:      "replace 2",
		},
		{
			name:      "a blocked drain goes on if its node would not serve anyway",
			desired:   2,
			raised:    1,
			instances: []Instance{oldIn("a", "1"), blocked(idle(oldIn("b", "2"))), newIn("a", "3")},
			want:      "replace 2",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			batch := Next(Group{
				Desired:   tc.desired,
				Raised:    tc.raised,
				Instances: tc.instances,
				Settings:  topology.RollingUpdate{MaxSurge: topology.Count{N: 1}},
			})

			if got := formatDecision(batch); got != tc.want {
				t.Errorf("Next() = %q, want %q", got, tc.want)
			}
		})
	}
}

func TestSelectUnreplaced(t *testing.T) {
	for _, tc := range []struct {
		name      string
		raised    int
		instances []Instance
		drained   []string
		want      []string
	}{
		{
			name:      "a group that is not raised replaces every instance",
			instances: []Instance{oldIn("a", "1"), newIn("a", "2")},
			drained:   []string{"1"},
		},
		{
			name:      "the surge stays while another old instance needs it",
			raised:    1,
			instances: []Instance{oldIn("a", "1"), oldIn("a", "2"), newIn("a", "3")},
			drained:   []string{"1"},
		},
		{
			name:      "the last old instance ends the surge",
			raised:    1,
			instances: []Instance{oldIn("a", "1"), newIn("a", "2"), newIn("b", "3")},
			drained:   []string{"1"},
			want:      []string{"1"},
		},
		{
			name:      "it is replaced if its zone would be left short",
			raised:    1,
			instances: []Instance{oldIn("b", "1"), newIn("a", "2"), newIn("a", "3")},
			drained:   []string{"1"},
		},
		{
			name:      "a batch gives up its instances from the largest zone down",
			raised:    2,
			instances: []Instance{oldIn("b", "1"), oldIn("a", "2"), newIn("a", "3"), newIn("c", "4")},
			drained:   []string{"1", "2"},
			want:      []string{"2", "1"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := SelectUnreplaced(Group{Raised: tc.raised, Instances: tc.instances}, tc.drained)

			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("SelectUnreplaced() (-want +got):\n%s", diff)
			}
		})
	}
}
