package status

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/rules"
)

func TestOutlook(t *testing.T) {
	const waits = "The change waits for a soak, then the next window."
	waiting := blockedBy(condition.OutsideWindows, false)

	for name, c := range map[string]struct {
		in       Input
		earliest time.Time
		exempt   ExemptPart
		want     string
	}{
		"the start is to come": {
			in:       waiting,
			earliest: noon.Add(time.Hour),
			want:     waits + " Earliest start: Sun 1 Mar 13:00 UTC.",
		},
		"a start that has passed is left out": {
			in:       waiting,
			earliest: noon.Add(-time.Hour),
			want:     waits,
		},
		"a revert goes ahead of the rest": {
			in:     waitingFor(condition.InstanceReplaced),
			exempt: ExemptRevert,
			want:   waits + " The revert waits for no window, freeze or earlier environment.",
		},
		"a halted change does not start when the window opens": {
			in: haltedWith(condition.RollHalted, "retry-1"),
		},
		"neither does a refused one": {
			in: Input{Refusals: []condition.Condition{conditionOf(condition.StoppedCannotChange)}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.in.Outlook = Outlook{
				Outlook: rules.Outlook{Waits: []string{"a soak", "the next window"}, Earliest: c.earliest, Zone: "UTC"},
				Exempt:  c.exempt,
			}
			if got := Build(c.in).Outlook.Describe(noon); got != c.want {
				t.Errorf("outlook = %q, want %q", got, c.want)
			}
		})
	}
}
