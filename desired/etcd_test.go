package desired

import (
	"testing"
	"time"
)

func TestAScheduledDefragmentationIsDueForFifteenMinutes(t *testing.T) {
	p := EtcdPolicy{DefragSchedule: "0 3 * * *"}
	scheduled := time.Date(2026, 12, 1, 3, 0, 0, 0, time.UTC).In(time.FixedZone("the service's", 9*3600))
	for offset, want := range map[time.Duration]bool{-time.Second: false, 0: true, 14 * time.Minute: true, 16 * time.Minute: false} {
		if got := p.IsDefragDue(scheduled.Add(offset)); got != want {
			t.Errorf("IsDefragDue %s after 03:00 UTC = %t, want the opposite", offset, got)
		}
	}
	if (EtcdPolicy{}).IsDefragDue(scheduled) {
		t.Error("IsDefragDue = true without a schedule, want false")
	}
}

func TestInvalidDefragAnnotationsAreRejected(t *testing.T) {
	for _, value := range []string{"", "CRON_TZ=UTC", "@every 1h", "0 3 30 2 *", "weekly"} {
		if validateDefragSchedule(manifest{}, value) == "" {
			t.Errorf("the invalid schedule %q was accepted", value)
		}
	}
	for _, value := range []string{"", "0", "91", "50%", "false"} {
		if validateDefragThreshold(manifest{}, value) == "" {
			t.Errorf("the invalid threshold %q was accepted", value)
		}
	}
}
