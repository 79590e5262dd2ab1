package repair

import (
	"testing"
	"time"
)

func TestAnIrreversibleRolloutIsRolledBackOnlyIfNothingWasLaunched(t *testing.T) {
	began := now.Add(-time.Hour)
	for name, c := range map[string]struct {
		instance string
		launch   Launch
		good     string
	}{
		"an instance does not become ready":       {instance: "i-new"},
		"nothing is known about launches":         {},
		"an instance was launched, and then none": {launch: Launch{Failure: noCapacityMessage, Succeeded: began.Add(time.Minute)}},
		"every launch failed":                     {launch: Launch{Failure: noCapacityMessage, Succeeded: began.Add(-time.Minute)}, good: "6"},
	} {
		from := parseMark(Mark{At: began, Version: "6", Irreversible: true}.String())
		g := Group{Now: now, Pinned: "7", Marks: Marks{RolledFrom: from}, Launch: c.launch}
		if halt := g.HaltMark(Advice{Instance: c.instance}, ""); halt.LastGoodVersion != c.good || halt.Irreversible != (c.good == "") {
			t.Errorf("%s: HaltMark() = %q, want a last good version only if every launch failed", name, halt)
		}
	}
}
