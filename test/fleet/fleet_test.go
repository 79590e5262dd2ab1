//go:build integration

package fleet

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

func TestGeneratedFleetIsAdoptedUnchangedAndDriftIsDetected(t *testing.T) {
	Simulate(t, 3, func(t *testing.T, f *Fleet) {
		kinds := make(chan []topology.Kind, 1)
		s := f.Start(func(cfg *sync.Config) {
			cfg.Listeners.OnPlan = func(p planning.Planned) {
				var all []topology.Kind
				for ref := range p.Cluster.Topology.All() {
					all = append(all, ref.Kind)
				}
				select {
				case kinds <- all:
				default:
				}
			}
		})
		converged := matchConverged(f.Names)
		s.Await("the start", 5*time.Minute, func(e Event) bool {
			if len(e.Changes) > 0 {
				t.Fatalf("the plan for the generated cluster %s has changes, want none: %v", e.Cluster, e.Changes)
			}
			return converged(e)
		})
		if f.TakeCalls()["ec2:DescribeInstances"] == 0 {
			t.Error("got no ec2:DescribeInstances calls during startup, want them counted")
		}
		for _, kind := range slices.Compact(<-kinds) {
			// The IPv6 block of a VPC cannot be removed while subnets use it.
			if kind != topology.KindVPCCIDR && !slices.ContainsFunc(Drifts, func(d Drift) bool { return d.Kind == kind }) {
				t.Errorf("Drifts has no entry for the kind %s", kind)
			}
		}
		for _, d := range measureDrift(f, s.Events, checkTimeout) {
			if d.foundAtCheck != 1 {
				t.Errorf("the drift %q was not found by the next check", d.Name)
			}
		}
	})
}

func TestAGeneratedClusterRollsWhileAnotherIsUnreachable(t *testing.T) {
	Simulate(t, 2, func(t *testing.T, f *Fleet) {
		s := f.Start(nil)
		s.AwaitConverged(5*time.Minute, f.Names...)
		f.SetUnreachable(f.Names[0], true)
		s.Await("a check of the unreachable cluster", time.Hour, func(e Event) bool {
			return e.Type == Reconciled && e.Cluster == f.Names[0] && !e.Healthy
		})
		if took := measureRollouts(f, s.Events, f.Names[1:], time.Hour, func(Event) {}); len(took) != 1 {
			t.Errorf("the workers were not replaced: %v\n%v", f.CountNodes(f.Names[1]), s.recent)
		}
		f.SetUnreachable(f.Names[0], false)
		s.AwaitConverged(time.Hour, f.Names[0])
	})
}

// An injectedDrift tracks the detection of one drift. checksSeen counts the checks of its cluster. foundAtCheck is the number of
// the check that found the drift, or zero if none did.
type injectedDrift struct {
	Drift
	cluster                  string
	checksSeen, foundAtCheck int
	// timeToDetect is the time from injection to detection.
	timeToDetect time.Duration
}

// measureDrift injects every drift and waits until all are found or limit expires. Each drift gets its own cluster if the fleet
// is large enough.
func measureDrift(f *Fleet, events *Events, limit time.Duration) []*injectedDrift {
	var all []*injectedDrift
	for i, d := range Drifts {
		all = append(all, &injectedDrift{Drift: d, cluster: f.Names[i*max(1, len(f.Names)/len(Drifts))%len(f.Names)]})
		f.InjectDrift(all[i].cluster, d)
	}
	injected, remaining := time.Now(), len(all)
	events.Watch(limit, func(e Event) bool {
		for _, d := range all {
			if d.cluster != e.Cluster || d.foundAtCheck > 0 || e.At.Before(injected) {
				continue
			}
			if e.IsCheck() {
				d.checksSeen++
			}
			if e.DetectsDrift(d.Drift) {
				d.foundAtCheck, d.timeToDetect = max(d.checksSeen, 1), e.At.Sub(injected)
				remaining--
			}
		}
		return remaining == 0
	})
	return all
}

// measureRollouts changes the workers' instance type in one commit. For each cluster that finishes, it returns the time from the
// push until the cluster has converged with three new workers and no old one. The durations are in ascending order.
func measureRollouts(f *Fleet, events *Events, clusters []string, limit time.Duration, onEvent func(Event)) (took []time.Duration) {
	f.Push("machineType: t3.large", "machineType: m5.large", clusters...)
	pushed, remaining := time.Now(), slices.Clone(clusters)
	events.Watch(limit, func(e Event) bool {
		onEvent(e)
		if i := slices.Index(remaining, e.Cluster); i >= 0 && e.Converged {
			if nodes := f.CountNodes(e.Cluster); nodes["m5.large"] == 3 && nodes["t3.large"] == 0 {
				took, remaining = append(took, e.At.Sub(pushed)), slices.Delete(remaining, i, i+1)
			}
		}
		return len(remaining) == 0
	})
	return took
}
