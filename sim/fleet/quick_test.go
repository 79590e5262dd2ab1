package fleet

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/topology"
)

// hourlyKinds are the kinds whose entry in Drifts changes a field that is checked only hourly. docs/how-to/run-many-clusters.md
// lists these fields under --rotation-interval.
var hourlyKinds = []topology.Kind{
	topology.KindLifecycleHook, topology.KindVPC, topology.KindInstanceProfile, topology.KindLoadBalancer, topology.KindListener,
	topology.KindQueue, topology.KindStoreFile, topology.KindStoreSecret,
}

func TestQuickChecksAreCheapAndFindEveryDriftWithinAnHour(t *testing.T) {
	Simulate(t, len(Drifts), func(t *testing.T, f *Fleet) {
		s := f.Start(nil)
		s.AwaitConverged(10*time.Minute, f.Names...)
		s.Watch(25*time.Minute, func(Event) bool { return false })
		f.TakeCalls()
		checks := 0
		s.Watch(time.Hour, func(e Event) bool {
			if e.IsCheck() {
				checks++
			}
			return false
		})
		// Only a reconcile reads the lifecycle hooks more often than once an hour. A cluster has six groups.
		calls := f.TakeCalls()
		if t.Log(checks, calls); checks < 5*len(f.Names) || calls["autoscaling:DescribeLifecycleHooks"] > 7*len(f.Names) {
			t.Errorf("got %d checks of %d clusters in an hour, want at least 5 checks and at most 7 DescribeLifecycleHooks calls per cluster: %v", checks, len(f.Names), calls)
		}
		for _, d := range measureDrift(f, s.Events, 80*time.Minute) {
			limit := 12 * time.Minute // the interval with its jitter, and the reconcile
			if slices.Contains(hourlyKinds, d.Kind) {
				limit = 75 * time.Minute
			}
			if t.Log(d.Name, d.timeToDetect); d.foundAtCheck == 0 || d.timeToDetect > limit {
				t.Errorf("the drift %q was not found within %s", d.Name, limit)
			}
		}
	})
}
