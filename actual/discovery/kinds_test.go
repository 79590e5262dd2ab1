package discovery

import (
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func TestEveryKindHasAnObserver(t *testing.T) {
	for _, kind := range topology.Kinds() {
		row, ok := kindObservers[kind]
		if !ok {
			t.Errorf("%s has no entry in kindObservers", kind)
			continue
		}
		if row.convert == nil || len(row.calls) == 0 || len(row.calls) > maxRounds {
			t.Errorf("the kindObservers entry of %s needs a convert function and 1 to maxRounds calls", kind)
		}
	}
	if len(kindObservers) != len(topology.Kinds()) {
		t.Errorf("kindObservers has %d entries, want %d", len(kindObservers), len(topology.Kinds()))
	}
}
