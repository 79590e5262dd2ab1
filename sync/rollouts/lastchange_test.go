package rollouts

import (
	"testing"

	"github.com/quorate/quorate/sync/git/changelog"
)

func TestFindLastChange(t *testing.T) {
	change := Record{Digest: "current", Commit: "head", CommitRange: CommitRange{Commits: []changelog.Commit{{Hash: "old"}, {Hash: "own"}}}}
	maintenance := Record{Digest: "current", Commit: "head", CommitRange: CommitRange{Base: "base"}}

	for name, c := range map[string]struct {
		records []Record
		digest  string
		want    string
	}{
		"a rollout has several commits": {
			records: []Record{change},
			digest:  "current",
			want:    "own",
		},
		"maintenance has followed": {
			records: []Record{maintenance, change},
			digest:  "current",
			want:    "own",
		},
		"only records of maintenance are left": {
			records: []Record{maintenance},
			digest:  "current",
			want:    "base",
		},
		"the manifests have become invalid since": {
			records: []Record{change},
		},
		"there are no records": {
			digest: "current",
		},
	} {
		tracker := Tracker{clusters: map[string][]Record{"ha": c.records}}
		if got := tracker.FindLastChange("ha", c.digest); got != c.want {
			t.Errorf("%s: last change = %q, want %q", name, got, c.want)
		}
	}
}
