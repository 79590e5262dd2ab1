//go:build integration

package scenario

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/test/framework/testsize"
)

var days = flag.Uint64("days", 1, "how many days TestADayOfAutoscalers… simulates")

// ownershipRow is a row of the table in testdata/ownership.md.
type ownershipRow struct {
	activity string
	// similarDrift names the [driftCases] that are most similar to the activity, but do count as drift.
	similarDrift []string
}

func readOwnershipTable(t *testing.T) []ownershipRow {
	t.Helper()
	page, err := os.ReadFile("testdata/ownership.md")
	if err != nil {
		t.Fatal(err)
	}
	var rows []ownershipRow
	for line := range strings.SplitSeq(string(page), "\n") {
		cells := strings.Split(line, " | ")
		what, isRow := strings.CutPrefix(cells[0], "| `")
		if !isRow {
			continue
		}
		if len(cells) != 5 {
			t.Fatalf("got %d cells, want 5: %s", len(cells), line)
		}
		row := ownershipRow{activity: strings.TrimSuffix(what, "`")}
		for name := range strings.SplitSeq(strings.Trim(cells[4], " |"), ";") {
			if name = strings.TrimSpace(name); name != "" {
				row.similarDrift = append(row.similarDrift, name)
			}
		}
		rows = append(rows, row)
	}
	return rows
}

func TestOwnershipTableMatchesTheTestedActivities(t *testing.T) {
	drifts := map[string]bool{}
	for _, dc := range driftCases {
		drifts[dc.name] = true
	}
	var rows []string
	for _, p := range readOwnershipTable(t) {
		rows = append(rows, p.activity)
		for _, name := range p.similarDrift {
			if !drifts[name] {
				t.Errorf("row %s: no drift case is named %q", p.activity, name)
			}
		}
	}
	slices.Sort(rows)
	if d := cmp.Diff(rows, slices.Sorted(maps.Keys(activities))); d != "" {
		t.Errorf("activities (-testdata/ownership.md +tested):\n%s", d)
	}
}

// withSpotWorkers is the HA example with workers on Spot Instances.
var withSpotWorkers = strings.Replace(small, "  minSize: 3\n",
	"  mixedInstancesPolicy: {instances: [t3.medium, t3a.medium], onDemandBase: 1, onDemandAboveBase: 0}\n  minSize: 3\n", 1)

// newSimulatedDay returns a cluster whose operators have scheduled the sizes of its workers.
func newSimulatedDay(t *testing.T, seed uint64) *simulatedDay {
	t.Helper()
	d := &simulatedDay{scenario: newDriftScenario(t, withSpotWorkers), rand: rand.New(rand.NewPCG(seed, 0))}
	d.scheduleSizes("morning", "0 5 * * *", 2, 9)
	d.scheduleSizes("evening", "0 20 * * *", 1, 4)
	d.reconcile() // Quorate records once that the schedule decides the group's size
	return d
}

// wantNoDrift reconciles, and checks that there is no drift and no mutating call. It allows writes of Quorate's own tags, which
// record since when a control-plane node has been down, of its progress clock, and of the watch that follows such a write.
func (d *simulatedDay) wantNoDrift(after string) {
	d.Helper()
	var mu gosync.Mutex
	var mutations []string
	d.sim.region.SetIntercept(func(c awssim.Call) awssim.Outcome {
		mu.Lock()
		defer mu.Unlock()
		isOwnTag := strings.HasSuffix(c.Operation, "Tags") && bytes.Contains(c.Body, []byte("quorate.dev%2F"))
		isRolloutRecord := c.Operation == "PutObject" && bytes.Contains(c.Body, []byte(`"baseline"`))
		isWatchRecord := c.Operation == "PutObject" && bytes.Contains(c.Body, []byte(`"written"`))
		if c.Mutating && !isOwnTag && !isRolloutRecord && !isWatchRecord {
			mutations = append(mutations, c.Operation)
		}
		return awssim.Proceed
	})
	d.reconcile()
	d.sim.region.SetIntercept(nil)
	if _, text := d.last.Planned.Drift.Status(clusterName); !d.wasApplied() || d.driftState() != commitstatus.Success {
		d.Fatalf("at %s after %s: want an applied cluster without drift, got applied: %t, drift status: %s", time.Now().Format("15:04"), after, d.wasApplied(), text)
	}
	if len(mutations) > 0 {
		d.Fatalf("at %s after %s: want no mutating calls, got %q: %s", time.Now().Format("15:04"), after, mutations, d.last.Report.Reason())
	}
}

func TestChangesOwnedByOtherActorsAreNotDrift(t *testing.T) {
	t.Parallel()
	for _, p := range readOwnershipTable(t) {
		t.Run(p.activity, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				d := newSimulatedDay(t, 1)
				changed := p.activity == "bounds-by-schedule" || p.activity == "aws-tags" // AWS makes these changes without an API call
				for range 4 {                                                             // several rounds, so that resources are also deleted
					calls := d.sim.region.MutatingCalls()
					activities[p.activity](d)
					changed = changed || d.sim.region.MutatingCalls() > calls
					d.wantNoDrift(p.activity)
					for range 5 {
						d.advanceMinute()
					}
					d.wantNoDrift(p.activity)
				}
				if !changed {
					t.Error("the activity made no mutating call")
				}
			})
		})
	}
}

// driftCheckTimes returns the offsets at which a real schedule with default settings checks for drift during one day. It advances
// simulated time by that day.
func driftCheckTimes(t *testing.T, seed uint64) (at []time.Duration) {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 1))
	s, err := schedule.New(schedule.Config{Poll: time.Hour, Rand: random.Float64})
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for trigger := range s.Triggers(t.Context()) {
		since := time.Since(began)
		if since > 24*time.Hour {
			break
		}
		if trigger.Reason == schedule.Drift {
			at = append(at, since)
		}
	}
	return at
}

// dailyFrequency is how often each activity happens in a day. Activities that are not listed happen 40 times.
var dailyFrequency = map[string]int{"lost-control-plane": 3, "unhealthy": 6, "spot": 12, "bounds-by-schedule": 0, "service-linked-roles": 1, "service-balancers": 20}

// scheduleActivities returns a day's activities, keyed by the random minute at which they happen.
func (d *simulatedDay) scheduleActivities() map[int][]string {
	at := map[int][]string{}
	for _, what := range slices.Sorted(maps.Keys(activities)) {
		times, named := dailyFrequency[what]
		if !named {
			times = 40
		}
		for range times {
			minute := d.rand.IntN(24 * 60)
			at[minute] = append(at[minute], what)
		}
	}
	return at
}

func TestADayOfAutoscalersSpotAndControllersRaisesNoAlarm(t *testing.T) {
	testsize.Extended(t)
	t.Parallel()
	for seed := range *days {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				checks := driftCheckTimes(t, seed)
				d := newSimulatedDay(t, seed)
				events := d.scheduleActivities()
				if len(checks) < 143 {
					t.Fatalf("got %d drift checks in a day, want at least 143", len(checks))
				}
				last := "nothing"
				for minute := range 24 * 60 {
					for _, what := range events[minute] {
						activities[what](d)
						last = what
					}
					for len(checks) > 0 && checks[0] <= time.Duration(minute)*time.Minute {
						d.wantNoDrift(last)
						checks = checks[1:]
					}
					d.advanceMinute()
				}
				if g := d.group(workers); aws.ToInt32(g.MinSize) != 1 || aws.ToInt32(g.MaxSize) != 4 {
					t.Errorf("group size = %d to %d, want the scheduled 1 to 4", *g.MinSize, *g.MaxSize)
				}
				d.wantQuorum()
			})
		})
	}
}

// clusterTags returns the tags that controllers put on the resources that they create, plus more.
func clusterTags(more topology.Tags) topology.Tags {
	return topology.Tags{topology.TagCluster: clusterName, topology.OwnershipTag(clusterName): "owned"}.With(more)
}
