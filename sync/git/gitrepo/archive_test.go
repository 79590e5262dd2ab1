package gitrepo

import "testing"

func TestLocalHistoryHasOnlyTheAncestorsOfHead(t *testing.T) {
	clone := newWorkingCopy(t)
	clone.commit("second", "notes")
	clone.commit("third", "notes")
	clone.createTopicBranch("fetched", "notes")
	shallow := t.TempDir()
	clone.git("clone", "--quiet", "--depth=1", "file://"+clone.dir, shallow)

	tests := map[string]struct {
		dir      string
		revision string
		want     bool
	}{
		"an ancestor is found": {
			dir:      clone.dir,
			revision: "main~2",
			want:     true,
		},
		"a commit that is not merged does not count": {
			dir:      clone.dir,
			revision: "fetched",
		},
		"a shallow clone has its head": {
			dir:      shallow,
			revision: "main",
			want:     true,
		},
		"a shallow clone cannot show an old commit": {
			dir:      shallow,
			revision: "main~2",
		},
		"a plain folder has no history": {
			dir:      t.TempDir(),
			revision: "main",
		},
	}
	for name, tt := range tests {
		if got := IsInLocalHistory(tt.dir, WorkingCopyHead(tt.dir), clone.git("rev-parse", tt.revision)); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
