package status

import (
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
)

func TestDamageIsNotifiedAsSoonAsItIsSeenTwice(t *testing.T) {
	var incident healthIncident
	findings := []condition.Condition{condition.Of(condition.WorkloadNotRecovered)}

	for i, want := range []int{0, 1, 0} {
		now := noon.Add(time.Duration(i) * time.Second)
		events := incident.observe(health.Report{State: health.Degraded, Findings: findings, ObservedAt: now}, now)
		if len(events) != want {
			t.Errorf("observation %d caused %d events, want %d", i+1, len(events), want)
		}
	}
}
