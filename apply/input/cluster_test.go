package input

import (
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
)

func TestHasWaitedTooLong(t *testing.T) {
	for name, tc := range map[string]struct {
		mode   Mode
		outFor time.Duration
		want   bool
	}{
		"a pause leaves time to finish the node": {
			mode:   ModeFinishInFlight,
			outFor: 19 * time.Minute,
		},
		"a pause keeps no node out beyond the deadline": {
			mode:   ModeFinishInFlight,
			outFor: 21 * time.Minute,
			want:   true,
		},
		"a rollout that makes progress may take longer": {
			mode:   ModeApply,
			outFor: time.Hour,
		},
	} {
		t.Run(name, func(t *testing.T) {
			node := health.Node{Leaving: time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)}
			in := Cluster{Mode: tc.mode}
			in.At = node.Leaving.Add(tc.outFor)

			if got := in.HasWaitedTooLong(node); got != tc.want {
				t.Errorf("HasWaitedTooLong() = %t, want %t", got, tc.want)
			}
		})
	}
}
