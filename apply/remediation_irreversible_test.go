package apply_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/groupstatus"
)

func TestAnIrreversibleRolloutIsRolledBackOnlyIfNothingWasLaunched(t *testing.T) {
	began := now.Add(-time.Hour)
	for name, c := range map[string]struct {
		instance string
		launch   actual.Launch
		good     string
	}{
		"an instance does not become ready":       {instance: "i-new"},
		"nothing is known about launches":         {},
		"an instance was launched, and then none": {launch: actual.Launch{Failure: noCapacityMessage, Succeeded: began.Add(time.Minute)}},
		"every launch failed":                     {launch: actual.Launch{Failure: noCapacityMessage, Succeeded: began.Add(-time.Minute)}, good: "6"},
	} {
		from := groupstatus.RollbackPoint{At: began, Version: "6", Irreversible: true}
		g := input.Group{Now: now, Version: "7", Marks: groupstatus.Marks{RolledFrom: from}, Launch: c.launch}
		if halt := (rollout.Record{}).HaltMark(input.Cluster{}, g, c.instance); halt.LastGoodVersion != c.good || halt.Irreversible != (c.good == "") {
			t.Errorf("%s: HaltMark() = %q, want a last good version only if every launch failed", name, halt)
		}
	}
}
