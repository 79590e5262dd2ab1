package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
)

func TestEachStepOfARotationThatWaitsIsAnEvent(t *testing.T) {
	var incidents Incidents
	now := noon
	for _, step := range []string{"promote", "distrust"} {
		wait := condition.Of(condition.RotationUnconfirmed, "step", step, "keysets", "", "prepare", "", "confirm", step+"-1")
		s := Build(Input{Health: health.Report{State: health.Healthy, ObservedAt: now}, Rotation: Rotation{IsOwed: true, Wait: wait}})

		var events []Event
		for range 3 {
			events = append(events, incidents.Observe(s, now)...)
			now = now.Add(time.Minute)
		}
		if !slices.ContainsFunc(events, func(e Event) bool { return e.Kind == EventBlocked && strings.Contains(e.Remedy, step+"-1") }) {
			t.Errorf("the wait before %s has the events %+v, want one with its ID", step, events)
		}
	}
}
