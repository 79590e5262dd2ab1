package fleet

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/topology"
)

func TestAGeneratedFleetIsAdoptedUnchangedAndItsDriftIsFound(t *testing.T) {
	Simulate(t, 3, func(t *testing.T, f *Fleet) {
		kinds := make(chan []topology.Kind, 1)
		s := f.Start(func(cfg *sync.Config) {
			cfg.Listeners.OnPlan = func(p reconcile.Planned) {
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
				t.Fatalf("%s is not what kops would make: %v", e.Cluster, e.Changes)
			}
			return converged(e)
		})
		if f.TakeCalls()["ec2:DescribeInstances"] == 0 {
			t.Error("the calls of the start were not counted")
		}
		for _, kind := range slices.Compact(<-kinds) {
			// The IPv6 block of a VPC cannot be removed while subnets use it.
			if kind != topology.KindVPCCIDR && !slices.ContainsFunc(Drifts, func(d Drift) bool { return d.Kind == kind }) {
				t.Errorf("no drift changes a %s", kind)
			}
		}
		for _, d := range measureDrift(f, s.Events, 2*time.Hour) {
			if d.checks == 0 {
				t.Errorf("the drift %q was not found", d.Name)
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

// An injectedDrift counts the checks of its cluster up to the one that found it; zero if none did.
type injectedDrift struct {
	Drift
	cluster      string
	seen, checks int
	// took is the time until then.
	took time.Duration
}

// measureDrift gives each drift a cluster of its own, as far as there are enough.
func measureDrift(f *Fleet, events *Events, limit time.Duration) []*injectedDrift {
	var all []*injectedDrift
	for i, d := range Drifts {
		all = append(all, &injectedDrift{Drift: d, cluster: f.Names[i*max(1, len(f.Names)/len(Drifts))%len(f.Names)]})
		f.InjectDrift(all[i].cluster, d)
	}
	injected, left := time.Now(), len(all)
	events.Watch(limit, func(e Event) bool {
		for _, d := range all {
			if d.cluster != e.Cluster || d.checks > 0 || e.At.Before(injected) {
				continue
			}
			if e.IsCheck() {
				d.seen++
			}
			if e.Finds(d.Drift) {
				d.checks, d.took = max(d.seen, 1), e.At.Sub(injected)
				left--
			}
		}
		return left == 0
	})
	return all
}

// measureRollouts changes the workers' instance type in one commit. For each cluster that finishes, it returns the time from
// the push until it has converged with three new workers and no old one, the shortest first.
func measureRollouts(f *Fleet, events *Events, clusters []string, limit time.Duration, see func(Event)) (took []time.Duration) {
	f.Push("machineType: t3.large", "machineType: m5.large", clusters...)
	pushed, left := time.Now(), slices.Clone(clusters)
	events.Watch(limit, func(e Event) bool {
		see(e)
		if i := slices.Index(left, e.Cluster); i >= 0 && e.Converged {
			if nodes := f.CountNodes(e.Cluster); nodes["m5.large"] == 3 && nodes["t3.large"] == 0 {
				took, left = append(took, e.At.Sub(pushed)), slices.Delete(left, i, i+1)
			}
		}
		return len(left) == 0
	})
	return took
}
