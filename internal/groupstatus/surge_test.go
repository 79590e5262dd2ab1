package groupstatus

import "testing"

func TestASurgeIsReadFromTheSizesOfItsGroup(t *testing.T) {
	recorded := Surge{Size: 4, Count: 2, Max: 4}
	surge, _ := parseSurge(recorded.String())
	if surge != recorded {
		t.Fatalf("parseSurge() = %v, want %v", surge, recorded)
	}

	for _, tc := range []struct {
		name                   string
		min, desired, max      int
		wantRemaining, wantMax int
	}{
		{name: "the group is raised", min: 4, desired: 6, max: 6, wantRemaining: 2, wantMax: 4},
		{name: "the service was killed before it raised the group", min: 4, desired: 4, max: 4, wantRemaining: 0, wantMax: 4},
		{name: "an instance has ended without a replacement", min: 4, desired: 5, max: 6, wantRemaining: 1, wantMax: 4},
		{name: "a higher minimum size takes the surge over", min: 6, desired: 6, max: 6, wantRemaining: 0, wantMax: 4},
		{name: "an operator has scaled the group up", min: 4, desired: 9, max: 9, wantRemaining: 0, wantMax: 9},
		{name: "an operator has scaled the group down", min: 1, desired: 2, max: 2, wantRemaining: 0, wantMax: 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := surge.Remaining(tc.min, tc.desired); got != tc.wantRemaining {
				t.Errorf("Remaining() = %d, want %d", got, tc.wantRemaining)
			}
			if got := surge.RestoredMax(tc.max); got != tc.wantMax {
				t.Errorf("RestoredMax() = %d, want %d", got, tc.wantMax)
			}
		})
	}
}
