package groupstatus

import (
	"reflect"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

func TestASurgeIsReadFromTheSizesOfItsGroup(t *testing.T) {
	recorded := Surge{Size: 4, Count: 2, Max: 4}
	surge, _ := parseSurge(recorded.String())
	if surge != recorded {
		t.Fatalf("parseSurge() = %v, want %v", surge, recorded)
	}

	for _, tc := range []struct {
		name                   string
		min, desired, max      int
		wantRemaining, wantMax int
	}{
		{name: "the group is raised", min: 4, desired: 6, max: 6, wantRemaining: 2, wantMax: 4},
		{name: "the service was killed before it raised the group", min: 4, desired: 4, max: 4, wantRemaining: 0, wantMax: 4},
		{name: "an instance has ended without a replacement", min: 4, desired: 5, max: 6, wantRemaining: 1, wantMax: 4},
		{name: "a higher minimum size takes the surge over", min: 6, desired: 6, max: 6, wantRemaining: 0, wantMax: 4},
		{name: "an operator has scaled the group up", min: 4, desired: 9, max: 9, wantRemaining: 0, wantMax: 9},
		{name: "an operator has scaled the group down", min: 1, desired: 2, max: 2, wantRemaining: 0, wantMax: 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := surge.Remaining(tc.min, tc.desired); got != tc.wantRemaining {
				t.Errorf("Remaining() = %d, want %d", got, tc.wantRemaining)
			}
			if got := surge.RestoredMax(tc.max); got != tc.wantMax {
				t.Errorf("RestoredMax() = %d, want %d", got, tc.wantMax)
			}
		})
	}
}

func TestAnOlderTagOfASurgeIsWrittenAgain(t *testing.T) {
	for _, tc := range []struct {
		name                        string
		saved, found, desired, want int
	}{
		{name: "an older tag is put back", saved: 2, found: 1, desired: 6, want: 2},
		{name: "the service was killed after it raised the group", saved: 1, found: 2, desired: 6, want: 2},
		{name: "the service was killed after a termination", saved: 2, found: 1, desired: 5, want: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tags := func(count int) topology.Tags {
				return topology.Tags{topology.TagSurge: Surge{Size: 4, Count: count, Max: 4}.String()}
			}
			seen := Observation{Marks: ParseMarks(tags(tc.found)), Desired: tc.desired}

			next := Advance(Status{Tags: tags(tc.saved)}, seen, Revision{}, time.Now())
			if got := next.SavedMarks().Surge.Count; got != tc.want {
				t.Errorf("the count is %d, want %d", got, tc.want)
			}
			if writes := next.ListUnpublished(seen.Marks); (len(writes) > 0) != (tc.want != tc.found) {
				t.Errorf("ListUnpublished() = %v", writes)
			}
		})
	}
}

func TestACordonOutlastsItsAnnotations(t *testing.T) {
	since := time.Unix(1e9, 0)
	saved := Cordons{"i-1": {Since: since, Prior: "unschedulable"}}
	later := Cordons{"i-1": {Since: since.Add(time.Hour)}}

	for name, tc := range map[string]struct{ seen, want Cordons }{
		"its time is lost":              {seen: Cordons{"i-1": {}}, want: saved},
		"what a user had set is lost":   {seen: Cordons{"i-1": {Since: since}}, want: saved},
		"another drain has begun":       {seen: later, want: later},
		"a user cordons the next alone": {seen: Cordons{"i-2": {}}},
	} {
		got := Advance(Status{Cordons: saved}, Observation{Cordons: tc.seen}, Revision{}, since).Cordons
		if !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestOnlyAnUnbrokenProtectionStaysQuorates(t *testing.T) {
	both := Protections{ScaleIn: []string{"i-1"}, ScaleDown: []string{"i-1"}}
	raised := ParseMarks(topology.Tags{topology.TagSurge: Surge{Size: 4, Count: 1, Max: 4}.String()})
	all := both.With(Protections{ScaleIn: []string{"i-2"}, ScaleDown: []string{"i-2"}})

	for _, tc := range []struct {
		name string
		seen []Observation
		want Protections
	}{
		{name: "a user protects another instance", seen: []Observation{{Marks: raised, Protected: all}}, want: both},
		{name: "the group shrinks", seen: []Observation{{Shrinks: true, Protected: both}}, want: both},
		{name: "a user protects it after a break", seen: []Observation{{Marks: raised}, {Marks: raised, Protected: both}}},
		{name: "an older record is put back after the rollout", seen: []Observation{{Protected: both}}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			status := Status{Protections: both}
			for _, seen := range tc.seen {
				status = Advance(status, seen, Revision{}, time.Now())
			}
			if !reflect.DeepEqual(status.Protections, tc.want) {
				t.Errorf("got %v, want %v", status.Protections, tc.want)
			}
		})
	}
}
