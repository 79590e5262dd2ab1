package reconcile_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// awsLatency is what a call to AWS takes from inside the region, roughly.
const awsLatency = 30 * time.Millisecond

// threeGroups is the example with its workers in three groups instead of one.
func threeGroups() string {
	documents := strings.Split(small, "\n---\n")
	var all []string
	for _, d := range documents {
		if !strings.Contains(d, "role: Node") {
			all = append(all, d)
			continue
		}
		for i := range 3 {
			all = append(all, strings.Replace(d, "name: nodes", fmt.Sprintf("name: nodes-%d", i), 1))
		}
	}
	return strings.Join(all, "\n---\n")
}

// TestAPlanWithNothingToChangeCostsFewCalls counts them for three control-plane nodes and three worker
// groups, so that fifty clusters checked each minute stay far below AWS's limits. Six of the calls read the
// account and the cluster's state.
func TestAPlanWithNothingToChangeCostsFewCalls(t *testing.T) {
	without := strings.Replace(threeGroups(), "  cloudProvider: aws\n", "  cloudProvider: aws\n  nodeTerminationHandler: {enabled: false}\n", 1)
	for name, c := range map[string]struct {
		manifest string
		most     int
	}{"with the termination queue": {threeGroups(), 65}, "without it": {without, 51}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				sim := newSimWithCluster(t, c.manifest)
				looking := &life{region: sim.region}
				planner := looking.planner(t, clusterOf(t, c.manifest))
				planned, err := planner.Plan(t.Context(), clusterOf(t, c.manifest))
				if err != nil || !planned.Plan.Empty() {
					t.Fatalf("plan: %v, %v", planned.Plan.Changes, err)
				}
				if n := looking.calls.Total(); n > c.most {
					t.Errorf("it cost %d calls, more than %d: %v", n, c.most, looking.calls.ByOperation())
				} else {
					t.Logf("%d calls", n)
				}
				cold := looking.calls.Total()
				if planned, err = planner.Plan(t.Context(), clusterOf(t, c.manifest)); err != nil || !planned.Plan.Empty() {
					t.Fatalf("plan with a warm cache: %v, %v", planned.Plan.Changes, err)
				}
				// The cache has the versions of six launch templates, the account and the region of the bucket.
				if n, most := looking.calls.Total()-cold, c.most-8; n > most {
					t.Errorf("with a warm cache it cost %d calls, more than %d: %v", n, most, looking.calls.ByOperation())
				}
			})
		})
	}
}

// BenchmarkPlanWithNothingToChange checks a converged cluster of three control-plane nodes and
// three worker groups.
func BenchmarkPlanWithNothingToChange(b *testing.B) {
	sim := newRealTimeSim(b)
	never.commit(b, sim, threeGroups(), "bench")
	c := clusterOf(b, threeGroups())
	looking := &life{region: sim.region, latency: awsLatency}
	planner := looking.planner(b, c)
	b.ResetTimer()
	for b.Loop() {
		planned, err := planner.Plan(b.Context(), c)
		if err != nil || !planned.Plan.Empty() {
			b.Fatalf("plan: %v, %v", planned.Plan.Changes, err)
		}
	}
	b.ReportMetric(float64(looking.calls.Total())/float64(b.N), "calls/op")
}

// BenchmarkCreation builds the same cluster from nothing, up to and with the reconcile
// that finds nothing left to do. Simulated AWS takes its own time beside the calls.
func BenchmarkCreation(b *testing.B) {
	c := clusterOf(b, threeGroups())
	calls, mutations := 0, 0
	for b.Loop() {
		b.StopTimer()
		sim := newRealTimeSim(b)
		builder := &life{region: sim.region, latency: awsLatency}
		b.StartTimer()
		if !builder.converge(b, sim, c, "bench") {
			b.Fatal("it did not converge")
		}
		b.StopTimer()
		calls, mutations = builder.calls.Total(), sim.region.MutatingCalls()
		sim.region.Close()
		b.StartTimer()
	}
	b.ReportMetric(float64(calls), "calls/op")
	b.ReportMetric(float64(mutations), "mutations/op")
}
