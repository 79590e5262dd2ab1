//go:build integration

package scenario

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// awsLatency is the approximate latency of an AWS call from inside the region.
const awsLatency = 30 * time.Millisecond

// threeGroups returns the HA example with three worker groups instead of one.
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

// TestAPlanWithNothingToChangeCostsFewCalls counts the AWS calls for three control-plane nodes and three worker groups. The
// budget keeps fifty clusters that are checked every minute far below AWS's rate limits. Six of the calls read the account and
// the cluster's state.
func TestAPlanWithNothingToChangeCostsFewCalls(t *testing.T) {
	t.Parallel()
	without := strings.Replace(threeGroups(), "  cloudProvider: aws\n", "  cloudProvider: aws\n  nodeTerminationHandler: {enabled: false}\n", 1)
	for name, c := range map[string]struct {
		manifest string
		maxCalls int
	}{"with the termination queue": {threeGroups(), 66}, "without it": {without, 52}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				sim := newSimWithCluster(t, c.manifest)
				proc := &serviceProcess{region: sim.region}
				applied := clusterOf(t, withCloudOnly(c.manifest))
				planner := proc.planner(t, applied)
				planned, err := planner.Plan(t.Context(), applied)
				if err != nil || !planned.Plan.Empty() {
					t.Fatalf("want an empty plan, got changes %v and error %v", planned.Plan.Changes, err)
				}
				if n := proc.calls.Total(); n > c.maxCalls {
					t.Errorf("the plan made %d calls, want at most %d: %v", n, c.maxCalls, proc.calls.ByOperation())
				} else {
					t.Logf("%d calls", n)
				}
				cold := proc.calls.Total()
				if planned, err = planner.Plan(t.Context(), applied); err != nil || !planned.Plan.Empty() {
					t.Fatalf("with a warm cache, want an empty plan, got changes %v and error %v", planned.Plan.Changes, err)
				}
				// The cache has the versions of six launch templates, the account and the region of the bucket.
				if n, maxCalls := proc.calls.Total()-cold, c.maxCalls-8; n > maxCalls {
					t.Errorf("with a warm cache the plan made %d calls, want at most %d: %v", n, maxCalls, proc.calls.ByOperation())
				}
			})
		})
	}
}

// BenchmarkPlanWithNothingToChange checks a converged cluster of three control-plane nodes and
// three worker groups.
func BenchmarkPlanWithNothingToChange(b *testing.B) {
	sim := newRealTimeSim(b)
	noCrash.apply(b, sim, threeGroups(), "bench")
	c := clusterOf(b, withCloudOnly(threeGroups()))
	proc := &serviceProcess{region: sim.region, latency: awsLatency}
	planner := proc.planner(b, c)
	b.ResetTimer()
	for b.Loop() {
		planned, err := planner.Plan(b.Context(), c)
		if err != nil || !planned.Plan.Empty() {
			b.Fatalf("want an empty plan, got changes %v and error %v", planned.Plan.Changes, err)
		}
	}
	b.ReportMetric(float64(proc.calls.Total())/float64(b.N), "calls/op")
}

// BenchmarkCreation creates the same cluster from scratch, including the final reconcile that finds nothing to do. The result
// includes the time that simulated AWS takes to provision resources.
func BenchmarkCreation(b *testing.B) {
	calls, mutations := 0, 0
	for b.Loop() {
		b.StopTimer()
		sim := newRealTimeSim(b)
		builder := &serviceProcess{region: sim.region, latency: awsLatency}
		b.StartTimer()
		if !builder.converge(b, sim, threeGroups(), "bench") {
			b.Fatal("the cluster did not converge")
		}
		b.StopTimer()
		calls, mutations = builder.calls.Total(), sim.region.MutatingCalls()
		builder.stop()
		sim.region.Close()
		b.StartTimer()
	}
	b.ReportMetric(float64(calls), "calls/op")
	b.ReportMetric(float64(mutations), "mutations/op")
}
