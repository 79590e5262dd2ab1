//go:build integration

package kops

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testsize"
)

var (
	manifests = flag.Int("manifests", 1, "how many generated manifests to play")
	firstSeed = flag.Uint64("seed", 1, "what the first manifest is generated from; the others follow")
)

// kops and Quorate each create a cluster from the same manifest, in separate regions. Neither may find anything to change in
// the other's cluster.
func TestKopsAndQuorateAgreeOnGeneratedManifests(t *testing.T) {
	testsize.Extended(t)
	for i := range uint64(*manifests) {
		seed := *firstSeed + i
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			c := generateCluster(seed)
			kopsWorld := startWorld(t)
			startFakeInternet(t, kopsWorld)
			manifest := c.manifest(t, kopsWorld)
			defer func() {
				if t.Failed() {
					t.Logf("make soak ONLY=kops-manifests MANIFESTS=1 SEED=%d plays it alone%s\n%s", seed, c.name, manifest)
				}
			}()
			kopsWorld.CreateCluster(t, name, manifest)
			checkAdoption(t, kopsWorld, manifest)

			quorateWorld := startWorld(t)
			startFakeInternet(t, quorateWorld)
			if again := c.manifest(t, quorateWorld); again != manifest {
				t.Fatalf("the same seed generated a different manifest:\n%s", cmp.Diff(manifest, again))
			}
			reconcileUntilConverged(t, newReconcileFunc(t, quorateWorld, manifest))
			if change := pendingKopsChanges(t, quorateWorld); change != "" {
				if diff := cmp.Diff(strings.Split(pendingKopsChanges(t, kopsWorld), "\n"), strings.Split(change, "\n")); diff != "" {
					t.Errorf("kops would make other changes to Quorate's cluster than the perpetual diff of its own (-kops's cluster +Quorate's):\n%s", diff)
				}
			}
			checkSameStore(t, readStore(t, kopsWorld, kopstest.Bucket), readStore(t, quorateWorld, kopstest.Bucket))
		})
	}
}

// checkSameStore checks that Quorate wrote every file that kops wrote, and that the stored manifests are identical.
func checkSameStore(t *testing.T, byKops, byQuorate map[string]string) {
	t.Helper()
	for path, text := range byKops {
		if _, found := byQuorate[path]; !found {
			t.Errorf("Quorate did not write %s, which kops writes", path)
		}
		if path == "config" || strings.HasPrefix(path, "instancegroup/") {
			if diff := cmp.Diff(text, byQuorate[path]); diff != "" {
				t.Errorf("%s differs in the state store (-kops +Quorate):\n%s", path, diff)
			}
		}
	}
}

// pendingKopsChanges returns the output of kops update cluster, or "" if kops would change nothing.
func pendingKopsChanges(t *testing.T, w *kopstest.World) string {
	t.Helper()
	out := w.Run(t, "update", "cluster", "--name="+w.Cluster)
	if strings.Contains(out, "No changes need to be applied") {
		return ""
	}
	return out
}
