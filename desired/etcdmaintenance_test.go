package desired

import (
	"testing"
	"time"
)

func TestAScheduledDefragmentationIsDueForFifteenMinutes(t *testing.T) {
	p := EtcdPolicy{DefragSchedule: "0 3 * * *"}
	three := time.Date(2026, 12, 1, 3, 0, 0, 0, time.UTC).In(time.FixedZone("the service's", 9*3600))
	for after, want := range map[time.Duration]bool{-time.Second: false, 0: true, 14 * time.Minute: true, 16 * time.Minute: false} {
		if got := p.IsDefragDue(three.Add(after)); got != want {
			t.Errorf("due %s after 03:00 UTC: %t", after, got)
		}
	}
	if (EtcdPolicy{}).IsDefragDue(three) {
		t.Error("due without a schedule")
	}
}

func TestWrongDefragAnnotationsAreRefused(t *testing.T) {
	for _, value := range []string{"", "CRON_TZ=UTC", "@every 1h", "0 3 30 2 *", "weekly"} {
		if validateDefragSchedule(manifest{}, value) == "" {
			t.Errorf("the schedule %q is accepted", value)
		}
	}
	for _, value := range []string{"", "0", "91", "50%", "false"} {
		if validateDefragThreshold(manifest{}, value) == "" {
			t.Errorf("the threshold %q is accepted", value)
		}
	}
}
