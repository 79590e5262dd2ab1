package actual

import (
	"testing"

	"github.com/quorate/quorate/topology"
)

func TestEveryKindHasARow(t *testing.T) {
	for _, kind := range topology.Kinds() {
		row, ok := kindObservers[kind]
		if !ok {
			t.Errorf("%s has no row", kind)
			continue
		}
		if row.description == "" || row.convert == nil || len(row.calls) == 0 || len(row.calls) > maxRounds {
			t.Errorf("the row of %s is not complete", kind)
		}
	}
	if len(kindObservers) != len(topology.Kinds()) {
		t.Errorf("there are %d rows for %d kinds", len(kindObservers), len(topology.Kinds()))
	}
}
