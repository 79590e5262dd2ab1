package topology

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var now = time.Date(2026, 11, 21, 4, 0, 0, 0, time.UTC)

// These values are on the groups of running clusters, so every later version must read them.
func TestTagsKeepTheirStoredFormat(t *testing.T) {
	for text, mark := range map[string]Mark{
		"at=2026-11-21T04:00:00Z version=10":                                       {At: now.In(time.FixedZone("", 3600)), Version: "10"},
		"at=2026-11-21T04:00:00Z instance=i-1 doubt=true":                          {At: now, Instance: "i-1", Inconclusive: true},
		"at=2026-11-21T04:00:00Z for=d1 instance=i-1 count=3":                      {At: now, Digest: "d1", Instance: "i-1", Count: 3},
		"at=2026-11-21T04:00:00Z for=d1 instance=i-1 version=7 good=6 image=ami-7": {At: now, Digest: "d1", Instance: "i-1", Version: "7", LastGoodVersion: "6", Image: "ami-7"},
	} {
		if got := mark.String(); got != text {
			t.Errorf("written as %q, want %q", got, text)
		}
		if d := cmp.Diff(mark, parseMark(text+" field=of-a-later-version")); d != "" {
			t.Errorf("%q is read as (-want +got):\n%s", text, d)
		}
	}
}

func TestEachMarkHasItsOwnTag(t *testing.T) {
	mark := func(instance string) Mark { return Mark{At: now, Digest: "first", Instance: instance} }
	keys := []string{"quorate.dev/ended", "quorate.dev/halted", "quorate.dev/rolled-from", "quorate.dev/unhealthy"}
	tags := Tags{"team": mark("i-0").String()}
	for i, instance := range []string{"i-1", "i-2", "i-3", "i-4"} {
		tags[keys[i]] = mark(instance).String()
	}
	want := Marks{Terminated: mark("i-1"), Halt: mark("i-2"), RolledFrom: mark("i-3"), Unhealthy: mark("i-4"), TagKeys: keys}
	if d := cmp.Diff(want, ParseMarks(tags)); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestEveryMarkRoundTripsAndFitsInATag(t *testing.T) {
	for _, fields := range subsets(
		func(m *Mark) { m.Digest = strings.Repeat("f", 20) },
		func(m *Mark) { m.Addons = strings.Repeat("ffff,", 15) + "ffff" },
		func(m *Mark) { m.Instance = "i-0123456789abcdef0" },
		func(m *Mark) { m.Version = "10000" },
		func(m *Mark) { m.LastGoodVersion = "9999" },
		func(m *Mark) { m.Image = "ami-0123456789abcdef0" },
		func(m *Mark) { m.Count = 10 },
		func(m *Mark) { m.Limit = 100*time.Hour + 30*time.Second },
		func(m *Mark) { m.Inconclusive = true },
	) {
		mark := Mark{At: now}
		for _, set := range fields {
			set(&mark)
		}
		text := mark.String()
		if d := cmp.Diff(mark, parseMark(text)); d != "" || len(text) > 256 || len(strings.Fields(text)) != len(fields)+1 {
			t.Fatalf("%q is read as (-want +got):\n%s", text, d)
		}
	}
}

// subsets returns every subset of the items. Each subset keeps their order.
func subsets[T any](items ...T) [][]T {
	all := [][]T{nil}
	for _, item := range items {
		for _, without := range all {
			all = append(all, append(slices.Clone(without), item))
		}
	}
	return all
}
