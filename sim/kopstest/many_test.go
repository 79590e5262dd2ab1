//go:build integration

package kopstest_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sim/kopstest"
)

var (
	manifests = flag.Int("manifests", 1, "how many generated manifests to play")
	firstSeed = flag.Uint64("seed", 1, "what the first manifest is generated from; the others follow")
)

// Each manifest is made into a cluster by kops and by Quorate, in regions of their own, and the other one has nothing
// to change in it.
func TestKopsAndQuorateMakeTheSameOfGeneratedManifests(t *testing.T) {
	for i := range uint64(*manifests) {
		seed := *firstSeed + i
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			c := invent(seed)
			ofKops := start(t)
			online(t, ofKops)
			manifest := c.manifest(t, ofKops)
			defer func() {
				if t.Failed() {
					t.Logf("make soak ONLY=kops-manifests MANIFESTS=1 SEED=%d plays it alone%s\n%s", seed, c.name, manifest)
				}
			}()
			ofKops.Make(t, name, manifest)
			wantEmpty(t, ofKops, name)

			ofQuorate := start(t)
			online(t, ofQuorate)
			if again := c.manifest(t, ofQuorate); again != manifest {
				t.Fatalf("the seed makes another manifest:\n%s", cmp.Diff(manifest, again))
			}
			finish(t, reconciles(t, ofQuorate, manifest))
			if change := wouldChange(t, ofQuorate); change != "" {
				if diff := cmp.Diff(strings.Split(wouldChange(t, ofKops), "\n"), strings.Split(change, "\n")); diff != "" {
					t.Errorf("what kops would change, beside what it tells of its own cluster for ever (-its own +Quorate's):\n%s", diff)
				}
			}
			wantSameStore(t, stored(t, ofKops, kopstest.Bucket), stored(t, ofQuorate, kopstest.Bucket))
		})
	}
}

// wantSameStore wants every file that kops has written, and the manifests in the same words.
func wantSameStore(t *testing.T, byKops, byQuorate map[string]string) {
	t.Helper()
	for path, text := range byKops {
		if _, there := byQuorate[path]; !there {
			t.Errorf("Quorate does not write %s", path)
		}
		if path == "config" || strings.HasPrefix(path, "instancegroup/") {
			if diff := cmp.Diff(text, byQuorate[path]); diff != "" {
				t.Errorf("kops keeps another %s (-kops +Quorate):\n%s", path, diff)
			}
		}
	}
}

// wouldChange is what kops says that it would change; empty for nothing.
func wouldChange(t *testing.T, w *kopstest.World) string {
	t.Helper()
	out := w.Run(t, "update", "cluster", "--name="+w.Cluster)
	if strings.Contains(out, "No changes need to be applied") {
		return ""
	}
	return out
}
