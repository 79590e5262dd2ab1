//go:build integration

package scenario

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	gosync "sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/framework/testsize"
)

// inventory counts the region's resources by type and name, ignoring IDs. It skips Quorate's own state, and the etcd snapshots
// that rollouts take, whose number depends on timing. It does count the snapshots that a deleted cluster leaves.
func inventory(r *awssim.Region) map[string]int {
	counts := map[string]int{}
	for _, item := range r.Inventory() {
		if _, backup := item.Tags[topology.TagBackup]; backup || isOwnState(item) {
			continue
		}
		name := item.Tags["Name"]
		if name == "" {
			name = "(no name)"
		}
		counts[item.Type+" "+name]++
	}
	return counts
}

// isOwnState reports whether item is one of the documents that Quorate keeps about a cluster.
func isOwnState(item awssim.Item) bool {
	return item.Type == "object" && strings.Contains(item.ID+item.Name, ".quorate/")
}

// A crashPoint is the mutating call at which the process is killed, and what happens to that call.
type crashPoint struct {
	at   int
	fate awssim.Outcome
}

func (point crashPoint) String() string {
	when := "before"
	if point.fate == awssim.DropResponse {
		when = "after the effect of"
	}
	return fmt.Sprintf("killed %s mutating call %d", when, point.at)
}

// apply applies the manifest until the cluster converges. If the first process is killed at the crash point, a second one
// finishes the work.
func (point crashPoint) apply(t testing.TB, sim *sim, manifest, message string) {
	t.Helper()
	victim := &serviceProcess{region: sim.region}
	sim.region.ResetCalls()
	sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
		if !call.Mutating || call.N != point.at {
			return awssim.Proceed
		}
		victim.killed.Store(true)
		return point.fate
	})
	if victim.converge(t, sim, manifest, message) {
		victim.stop()
		return
	}
	sim.region.SetIntercept(nil)
	successor := victim.successor()
	if !successor.converge(t, sim, manifest, message) {
		t.Fatalf("%s: the second process did not finish", point)
	}
	successor.stop()
}

var noCrash = crashPoint{}

// TestKilledCreationOrRolloutEndsWithTheSameResources creates the HA cluster, and replaces its control-plane nodes and workers. The
// process is killed before and after mutating calls; see -deaths.
func TestKilledCreationOrRolloutEndsWithTheSameResources(t *testing.T) {
	testsize.Extended(t)
	t.Parallel()
	const hooked = "instance nodes.ha.example.com" // old workers keep running while they wait for their lifecycle hook
	t.Run("building", func(t *testing.T) {
		forEachCrash(t, func(t *testing.T, point crashPoint) (*sim, map[string]int) {
			sim := newSim(t)
			point.apply(t, sim, small, "small")
			sim.checkLostZones(t)
			return sim, inventory(sim.region)
		})
	})
	t.Run("rolling", func(t *testing.T) {
		forEachCrash(t, func(t *testing.T, point crashPoint) (*sim, map[string]int) {
			sim := newSimWithCluster(t, small)
			point.apply(t, sim, allGroupsLarge, "large")
			sim.checkLostZones(t, rolledZones...)
			sim.checkWorkers(t, 3)
			found := inventory(sim.region)
			delete(found, hooked)
			return sim, found
		})
	})
}

var crashCount = flag.Int("deaths", 1, "at how many calls of each scenario, spread over all, the service is killed")

// crashPoints returns the crash points to test, spread over the given number of mutating calls.
func crashPoints(calls int) []crashPoint {
	var all []crashPoint
	step := 1 + (calls-1) / *crashCount
	for at := 1 + step/2; at <= calls; at += step {
		all = append(all, crashPoint{at, awssim.DropRequest}, crashPoint{at, awssim.DropResponse})
	}
	return all
}

// forEachCrash runs a scenario without a crash, and then with each of its [crashPoints]. All must end with the same inventory.
func forEachCrash(t *testing.T, run func(*testing.T, crashPoint) (*sim, map[string]int)) {
	t.Helper()
	var calls int
	var want map[string]int
	simulate(t, func(t *testing.T) {
		var reference *sim
		reference, want = run(t, noCrash)
		calls = reference.region.MutatingCalls()
	})
	for _, point := range crashPoints(calls) {
		t.Run(point.String(), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				_, got := run(t, point)
				if d := cmp.Diff(want, got); d != "" {
					t.Errorf("inventory differs from the run without a crash (-want +got):\n%s", d)
				}
			})
		})
	}
}

// TestNoLostAnswerCreatesADuplicateResource drops the first response to each mutating operation, while the process keeps running.
func TestNoLostAnswerCreatesADuplicateResource(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		want := inventory(newSimWithCluster(t, small).region)

		sim := newSim(t)
		var mu gosync.Mutex // calls arrive concurrently
		lost := map[string]int{}
		sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
			mu.Lock()
			defer mu.Unlock()
			if !call.Mutating || lost[call.Operation] > 0 {
				return awssim.Proceed
			}
			lost[call.Operation]++
			return awssim.DropResponse
		})
		survivor := &serviceProcess{region: sim.region}
		if !sim.pollUntil(func() bool { return survivor.reconcile(t, sim, small, "small").Status.Converged }) {
			t.Fatal("the cluster did not converge")
		}
		if d := cmp.Diff(want, inventory(sim.region)); d != "" {
			t.Errorf("inventory (-want +got):\n%s", d)
		}
		t.Logf("the answers of %d operations were lost once: %s", len(lost), strings.Join(slices.Sorted(maps.Keys(lost)), " "))
	})
}
