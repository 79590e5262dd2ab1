package render

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/confirm"
)

func TestAPlanPromisesNoAvailabilityInAnOutage(t *testing.T) {
	p := Plan{Confirmations: []confirm.Request{{Action: confirm.ReplaceNode}}}

	if got := p.availabilityLine(); !strings.Contains(got, "the API may be down now") {
		t.Errorf("availabilityLine() = %q, want it to name the outage", got)
	}
}
