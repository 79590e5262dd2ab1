package review

import (
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
)

func TestAnUnreadableManifestIsNoRemoval(t *testing.T) {
	for name, tc := range map[string]struct {
		link                       string
		wantRemovals, wantProblems int
	}{
		"the manifest has become a link":     {link: "clusters/a/cluster.yaml", wantProblems: 1},
		"another file of the repository has": {link: "tools/config.yaml", wantRemovals: 1},
	} {
		removal := change{name: "a", want: desired.Cluster{File: "clusters/a/cluster.yaml"}, removed: true}
		impact := pullImpact{changes: []change{removal}}

		impact.refuseUnreadable([]layout.UnreadablePath{{Path: tc.link, Reason: "symbolic links are not followed"}})

		if got := len(impact.changes); got != tc.wantRemovals {
			t.Errorf("%s: %d removals, want %d", name, got, tc.wantRemovals)
		}
		if got := len(impact.errorProblems()); got != tc.wantProblems {
			t.Errorf("%s: %d problems, want %d", name, got, tc.wantProblems)
		}
	}
}
