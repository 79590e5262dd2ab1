package apply

import (
	"testing"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestNoNodeStaysOutOfServiceBehindALongWait(t *testing.T) {
	for name, tc := range map[string]struct {
		endsIn time.Duration
		want   bool
	}{
		"six hours return the node at once": {
			endsIn: 6 * time.Hour,
			want:   true,
		},
		"two minutes do not undo a drain": {
			endsIn: 2 * time.Minute,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var e executor
			volume := topology.Volume{Name: "a.etcd-main"}.Ref()
			wait := condition.Of(condition.VolumeJustChanged).WithPeriod(e.in.At, e.in.At.Add(tc.endsIn))
			report := Report{Outcomes: []Outcome{
				{Ref: volume, State: Waiting, Reason: wait},
				{Effect: diff.Roll, State: Waiting, BlockedBy: volume},
			}}

			if got := e.isRolloutBlocked(report); got != tc.want {
				t.Errorf("isRolloutBlocked() = %t, want %t", got, tc.want)
			}
		})
	}
}
