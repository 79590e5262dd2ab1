package desired

import (
	"testing"

	"github.com/quorate/quorate/desired/kopsspec"
)

func TestAnOnDemandBaseKeepsTheControlPlaneOffSpot(t *testing.T) {
	for base, want := range map[int]bool{0: true, 1: false} {
		var group kopsspec.InstanceGroup
		group.Spec.MixedInstancesPolicy = &kopsspec.MixedInstancesPolicy{OnDemandBase: base, OnDemandAboveBase: new(int)}
		if got := usesSpotInstances(group); got != want {
			t.Errorf("usesSpotInstances() with onDemandBase %d = %t, want %t", base, got, want)
		}
	}
}
