package render

import (
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestReplacingANATGatewayCutsEgress(t *testing.T) {
	plan := Plan{Lines: []Line{{Change: diff.Change{Ref: topology.NATGateway{Name: "a"}.Ref(), Effect: diff.Replace}}}}

	got := plan.availabilityLine()

	if want := "⚠ Private subnets have no way out for some minutes, while their NAT gateway is replaced."; got != want {
		t.Errorf("availability = %q, want %q", got, want)
	}
}
