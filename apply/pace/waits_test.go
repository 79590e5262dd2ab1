package pace

import (
	"slices"
	"testing"
)

func TestAnInstanceThatWaitsIsNeitherReplacedNorACanary(t *testing.T) {
	g := Group{
		Desired: 3,
		Instances: []Instance{
			{ID: "a", Old: true, Ready: true, Waits: true},
			{ID: "b", Old: true, Ready: true},
			{ID: "c", Old: true, Ready: true},
		},
	}
	g.Settings.MaxUnavailable.N = 3

	if got, want := Next(g).Actions, []Action{{Replace, "b"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
