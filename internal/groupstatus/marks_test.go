package groupstatus

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

var now = time.Date(2026, 11, 21, 4, 0, 0, 0, time.UTC)

// These values are on the groups of running clusters, so every later version must read them.
func TestTagsKeepTheirStoredFormat(t *testing.T) {
	const at = "at=2026-11-21T04:00:00Z"
	addons := strings.Repeat("ffff,", 13) + "ffff"

	marks := Marks{
		IsHalted: true,
		Other:    topology.Tags{topology.TagLimits: at},
		Halt: Halt{
			At:           now,
			Version:      "10000",
			Digest:       "0123456789ab",
			Instance:     "i-0123456789abcdef0",
			Manifests:    ManifestDigests{Spec: "01234567", Boot: "89abcdef"},
			Addons:       addons,
			Count:        3,
			Refused:      "9999",
			Irreversible: true,
		},
		RolledFrom: RollbackPoint{
			At:           now.In(time.FixedZone("", 3600)),
			Version:      "6",
			Digest:       "d1",
			Accepted:     "7",
			Copy:         "8",
			Launch:       "l1",
			Manifests:    ManifestDigests{Spec: "s1", Boot: "b1"},
			Restores:     "mixed,subnets",
			Limit:        time.Hour,
			Irreversible: true,
			Held:         true,
		},
		Terminated: Termination{At: now, Instance: "i-1", Count: 3, Digest: "d1"},
		Unhealthy:  UnhealthyInstance{At: now, Instance: "i-2", Inconclusive: true},
		Round:      Round{At: now},
		TagKeys:    topology.MarkTags,
	}
	stored := topology.Tags{
		"quorate.dev/halted": at + " for=0123456789ab addons=" + addons + " instance=i-0123456789abcdef0 version=10000" +
			" count=3 refused=9999 spec=01234567 boot=89abcdef irreversible=true",
		"quorate.dev/rolled-from": at + " for=d1 version=6 limit=1h0m0s accepted=7 copy=8 launch=l1 spec=s1 boot=b1" +
			" restores=mixed,subnets irreversible=true held=true",
		"quorate.dev/ended":     at + " for=d1 instance=i-1 count=3",
		"quorate.dev/unhealthy": at + " instance=i-2 doubt=true",
		"quorate.dev/limits":    at,
	}

	written := marks.Tags()
	if d := cmp.Diff(stored, written); d != "" {
		t.Errorf("written tags (-want +got):\n%s", d)
	}
	if length := len(written[topology.TagHalted]); length > 256 {
		t.Errorf("the longest halt has %d characters, want at most 256", length)
	}

	stored[topology.TagHalted] += " good=6 keep=true field=of-a-later-version"
	marks.Halt.LastGoodVersion = "6"
	marks.Halt.KeepsNodes = true
	if d := cmp.Diff(marks, ParseMarks(stored)); d != "" {
		t.Errorf("parsed marks (-want +got):\n%s", d)
	}
}

func TestADamagedMarkIsNoAbsence(t *testing.T) {
	saved := Status{Tags: topology.Tags{
		topology.TagHalted: Halt{At: now, Version: "2"}.String(),
		topology.TagSurge:  Surge{Size: 2, Count: 1, Max: 2}.String(),
	}}

	for key, values := range map[string][]string{
		topology.TagHalted: {"", "yes", "version=2", "at=today", "at=2026-11-21T04:00:00Z count=x", "at=2026-11-21T04:00:00Z keep=y"},
		topology.TagSurge:  {"", "size=2", "size=2 count=one max=2", "size=2 count=-1 max=2", "size=2 count=1 max=2x"},
	} {
		for _, value := range values {
			marks := ParseMarks(saved.Tags.With(topology.Tags{key: value}))
			if marks.Damaged[key] == nil || len(marks.Damaged) != 1 {
				t.Errorf("%s: %q has the errors %v", key, value, marks.Damaged)
			}

			next := Advance(saved, Observation{Marks: marks}, Revision{}, now)
			if d := cmp.Diff(saved.Tags, next.Tags); d != "" {
				t.Errorf("%s: %q changes the saved copy:\n%s", key, value, d)
			}
			if writes := next.ListUnpublished(marks); len(writes) > 0 {
				t.Errorf("%s: %q is overwritten with %v", key, value, writes)
			}
		}
	}
}

func TestATruncatedHaltStillNamesWhatFailedOrIsDamaged(t *testing.T) {
	for _, whole := range []Halt{
		{At: now, Digest: "0123456789ab", Instance: "i-1", Version: "2", Manifests: ManifestDigests{Spec: "01234567", Boot: "89abcdef"}},
		{At: now, Digest: "0123456789ab", Instance: "i-1", Version: "2", Launch: "01234567"},
	} {
		value := whole.String()
		for length := range len(value) + 1 {
			marks := ParseMarks(topology.Tags{topology.TagHalted: value[:length]})
			if halt := marks.Halt; len(marks.Damaged) == 0 && !halt.IsTruncated() {
				hasManifests := halt.Manifests == whole.Manifests || !halt.Manifests.IsSet()
				if halt.Digest != whole.Digest || !hasManifests || (halt.Launch != whole.Launch && halt.Launch != "") {
					t.Errorf("%q passes as %+v", value[:length], halt)
				}
			} else if length == len(value) {
				t.Errorf("the whole tag %q is refused", value)
			}
		}
	}
}
