package review

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sim/sketchtest"
	"github.com/quorate/quorate/topology"
)

func TestTheCommentSeparatesWhatIsAlsoPending(t *testing.T) {
	applied := clusterManifest("one.example.com")
	grow := strings.NewReplacer("maxSize: 6", "maxSize: 9").Replace
	retype := strings.NewReplacer("t3.medium", "m5.large").Replace

	running := sketchtest.Cluster(t, applied)
	inAWS := actual.State{Topology: running.Topology, Bindings: topology.Bindings{{Kind: topology.KindImage, Name: running.Images()[0]}: "ami-1"}}
	inAWS.Facts.AMIs = map[string]actual.AMI{"ami-1": {Exists: true}}

	const resize = "### one.example.com: resize group nodes from 3–6 to 3–9 nodes\n"
	for name, c := range map[string]struct {
		base, merged string
		want         []string
		unwanted     string
	}{
		"nothing is pending": {
			base: applied, merged: grow(applied),
			want: []string{resize}, unwanted: "pending",
		},
		"an earlier commit": {
			base: retype(applied), merged: grow(retype(applied)),
			want:     []string{resize, "| Risk | in place: ", "only from what is also pending: quorum-affecting", "### Also pending in one.example.com: "},
			unwanted: "No longer",
		},
		"a revert": {
			base: grow(applied), merged: applied,
			want: []string{": no changes\n", "No longer pending after the merge: resize group nodes"}, unwanted: "Also pending",
		},
		"an invalid base": {
			base: applied + "\n\t:", merged: grow(applied),
			want: []string{resize, "could not be separated from this pull request: the manifests of the base branch are invalid"}, unwanted: "Also pending",
		},
		"a base that kops refuses": {
			base: strings.Replace(applied, "  networkCIDR:", "  kubeAPIServer: {logFormat: none}\n  networkCIDR:", 1), merged: grow(applied),
			want: []string{resize, "could not be separated from this pull request: render the base branch"}, unwanted: "Also pending",
		},
	} {
		run := func(t *testing.T) {
			d := newFakeEnv(t)
			observations := 0
			d.observe = func(desired.Cluster) (actual.State, error) {
				observations++
				return inAWS, nil
			}
			d.push("a", map[string]string{"one": c.base})
			d.propose(1, "b", map[string]string{"one": c.merged})

			if _, err := d.planCluster(t.Context(), sketchtest.Cluster(t, c.merged), nil, true); err != nil {
				t.Fatal(err)
			}
			withoutBase := observations
			observations = 0

			d.startService(t)
			advance(time.Second)

			comment := d.stickyComment(1, commentName)
			wantContains(t, "the comment", comment, c.want...)
			if strings.Contains(comment, c.unwanted) {
				t.Errorf("the comment has %q:\n%s", c.unwanted, comment)
			}
			if observations != withoutBase {
				t.Errorf("AWS was observed %d times, want %d as for a plan without a base", observations, withoutBase)
			}
		}
		t.Run(name, func(t *testing.T) { synctest.Test(t, run) })
	}
}
