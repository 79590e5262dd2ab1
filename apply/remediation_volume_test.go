package apply_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/internal/condition"
)

// detachCases lists, for each instance state, whether a volume may be detached, and whether by force.
var detachCases = []struct {
	state         string
	attached      time.Time
	detach, force bool
}{
	{"pending", now.Add(-2 * time.Hour), false, false},
	{"running", now.Add(-2 * time.Hour), false, false},
	{"stopping", now.Add(-2 * time.Hour), true, false},
	{"shutting-down", now.Add(-2 * time.Hour), true, false},
	{"stopped", now.Add(-2 * time.Hour), true, true},
	{"terminated", time.Time{}, true, true},
	{"", now.Add(-2 * time.Hour), false, false},
	{"a state that EC2 adds later", now.Add(-2 * time.Hour), false, false},
	{actual.StateNotListed, now.Add(-61 * time.Minute), true, true},
	{actual.StateNotListed, now.Add(-59 * time.Minute), false, false},
	{actual.StateNotListed, time.Time{}, false, false},
}

func TestCanDetachDependsOnTheInstanceState(t *testing.T) {
	for _, h := range detachCases {
		v := actual.EtcdVolume{InstanceState: h.state, AttachedAt: h.attached}
		if detach, force := v.CanDetach(now), v.CanForceDetach(now); detach != h.detach || force != h.force {
			t.Errorf("%+v: CanDetach() = %t and CanForceDetach() = %t, want the values of the case", h, detach, force)
		}
	}
}

func TestAVolumeIsDetachedAfterFiveMinutesAndForcedAfterTen(t *testing.T) {
	ages := []time.Duration{0, 5*time.Minute - time.Second, 5 * time.Minute, 10*time.Minute - time.Second, 10 * time.Minute}
	for _, h := range detachCases {
		for _, launched := range ages {
			for _, shutDown := range ages {
				n := failingNode(launched)
				n.Volumes = append(n.Volumes, actual.EtcdVolume{ID: "vol-free"}, actual.EtcdVolume{
					ID: "vol-2", AttachedTo: "i-old", InstanceState: h.state, ShutdownBegan: now.Add(-shutDown), Attachment: "attached", AttachedAt: h.attached,
				})
				var want action.Verb
				switch waited := min(launched, shutDown); {
				case waited >= 10*time.Minute && h.force:
					want = action.VerbForceDetach
				case waited >= 5*time.Minute && h.detach:
					want = action.VerbDetach
				case waited >= 5*time.Minute:
					want = action.VerbWait
				}
				a := apply.Remediate(n)
				if a.Verb != want || want != "" && (a.Volume != "vol-2" || a.Instance != "i-old" || !a.AttachedAt.Equal(h.attached)) {
					t.Fatalf("%+v for %s, successor launched %s ago: %+v, want %q", h, shutDown, launched, a, want)
				}
				n.Volumes[2].InstanceTerminating = true
				if a := apply.Remediate(n); !a.IsEmpty() && !a.Reason.Is(condition.PredecessorHasVolumes) {
					t.Fatalf("%+v: got %q while the group is still terminating the instance, want no action", h, a.Verb)
				}
			}
		}
	}
}
