package sync

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/test/framework/statetest"
)

// branchWithFolders lists only the units in the requested folder.
type branchWithFolders struct{ *fakeBranch }

func (b branchWithFolders) Units(commit, dir string) (layout.Listing, error) {
	listing, err := b.fakeBranch.Units(commit, dir)
	listing.Units = slices.DeleteFunc(listing.Units, func(u layout.Unit) bool { return dir != "" && !strings.HasPrefix(u.Path, dir+"/") })
	return listing, err
}

// newShard returns a term for one folder of the branch. The shard is named after the folder.
func newShard(t *testing.T, env *testEnv, folder string) *term {
	t.Helper()
	outside := env.fakes(t)
	outside.session = statetest.Session(t, t.TempDir())
	outside.repository = branchWithFolders{&env.branch}
	return openFakeTerm(t, Config{Repository: RepositoryConfig{Path: folder}, Shard: folder}, outside)
}

func TestShardRefusesToFollowAnEnvironmentOutsideItsFolder(t *testing.T) {
	const environments = `apiVersion: quorate.dev/v1
kind: Rules
environments:
- {name: dev, paths: ["*/dev/**"]}
- {name: prod, paths: ["*/prod/**"], after: [dev]}
`
	valid := manifestNamed("other.example.com")
	for name, c := range map[string]struct {
		folder, manifest string
		want             condition.MessageID
	}{
		"earlier and inside":           {"east/dev", valid, condition.EarlierLacksChange},
		"earlier and outside":          {"west/dev", valid, condition.EarlierUnmanaged},
		"earlier, outside and invalid": {"west/dev", "kind: [", condition.EarlierUnmanaged},
		"earlier, in a similar folder": {"eastern/dev", valid, condition.EarlierUnmanaged},
		"outside, but not earlier":     {"west/prod", valid, ""},
	} {
		t.Run(name, func(t *testing.T) {
			const cluster = "prod.example.com"
			env := &testEnv{branch: fakeBranch{rules: environments}}
			env.branch.push("a", map[string]string{"east/prod": manifestNamed(cluster), c.folder: c.manifest})
			east := newShard(t, env, "east")
			t.Cleanup(east.fleet.Close)
			go func() {
				for turn := range east.fleet.Turns() {
					turn.End() // no cluster is reconciled
				}
			}()

			east.poll(t.Context(), schedule.Poll)
			got := east.promotion.Decide(promotion.Request{
				Cluster:    cluster,
				Digest:     east.fleet.Clusters()[cluster].SpecDigest,
				Commit:     env.branch.head.Hash,
				NeededSlot: rules.QuorumSlot,
			})
			if got.Reason.MessageID != c.want || (got.Answer == rules.Proceed) != (c.want == "") {
				t.Errorf("decision = %s: %s, want the code %q", got.Answer, got.Reason, c.want)
			}
		})
	}
}

func TestShardRefusesACopyOfAnotherShardsCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		east, west := reconcileQueued(t, newShard(t, env, "east")), reconcileQueued(t, newShard(t, env, "west"))
		one, two := manifestNamed("one.example.com"), manifestNamed("two.example.com")
		env.branch.push("a", map[string]string{"east/one": one, "west/two": two})
		east.poll(t.Context(), schedule.Poll)
		expectRunsAfter(t, env, 0, "a one.example.com")

		env.branch.push("b", map[string]string{"east/one": one, "west/two": two, "west/copy": one})
		east.poll(t.Context(), schedule.Poll)
		west.poll(t.Context(), schedule.Poll)
		expectRunsAfter(t, env, 0, "b two.example.com")
		for name, want := range map[string]commitstatus.State{
			"quorate/apply@east":          commitstatus.Success,
			"quorate/apply@west":          commitstatus.Failure,
			"quorate/manifests/west/copy": commitstatus.Failure,
		} {
			if got := env.poster.last(name); got.State != want {
				t.Errorf("%s = %+v, want %s", name, got, want)
			}
		}
	})
}

func TestShardsShareALeaderOnlyForTheSameFolder(t *testing.T) {
	sourceOf := func(folder string) string {
		return openRealTerm(t, Config{Repository: RepositoryConfig{Git: gitrepo.Config{URL: "/srv/git/clusters"}, Path: folder}}).sourceID()
	}
	for folder, want := range map[string]bool{"./east/": true, "west": false, "": false} {
		if got := sourceOf(folder) == sourceOf("east"); got != want {
			t.Errorf("--path %q shares a leader with east: %t, want %t", folder, got, want)
		}
	}
}
