package watchers

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/queue"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/access"
)

const (
	// defaultHealthInterval is the time between two probes of a cluster.
	defaultHealthInterval = 30 * time.Second
	// staleAfterIntervals is the number of probe intervals after which health that was not observed again becomes Unknown.
	staleAfterIntervals = 4
	// healthWorkers is how many probes run at once. A healthy cluster takes a little over a second. The queue lets eight times as
	// many probes wait for clusters that do not answer, so the interval is kept for 100 clusters even if all of them hang.
	healthWorkers = 16
	// probeTimeout bounds a probe, including its requests to AWS.
	probeTimeout = 90 * time.Second
)

// Health probes the health of each cluster once per interval, independently of its reconciles, until ctx ends. The probes
// are spread evenly over the interval. A change of health triggers a reconcile.
func (w *Watchers) Health(ctx context.Context) {
	interval := cmp.Or(w.HealthInterval, defaultHealthInterval)
	var probing sync.Map // the names of the clusters whose probe is queued or running

	workers := queue.New(healthWorkers)
	var probes sync.WaitGroup
	defer probes.Wait()

	roundStart := time.Now()
	for clock.Sleep(ctx, time.Until(roundStart)) {
		clusters := w.Fleet.ProbeTargets()
		for i, name := range slices.Sorted(maps.Keys(clusters)) {
			offset := interval * time.Duration(i) / time.Duration(len(clusters))
			if !clock.Sleep(ctx, time.Until(roundStart.Add(offset))) {
				return
			}
			if _, isLate := probing.LoadOrStore(name, true); isLate {
				w.Out.Publisher.ExpireHealth(ctx, name, staleAfterIntervals*interval)
				continue
			}

			probes.Add(1)
			workers.Add(ctx, name, queue.Check, func(job context.Context) {
				defer probes.Done()
				defer probing.Delete(name)
				if changed := w.probeHealth(job, clusters[name], interval); changed {
					w.Fleet.EnqueueUrgent(ctx, name)
				}
			})
		}

		// A round that has taken too long is not made up for.
		roundStart = slices.MaxFunc([]time.Time{roundStart.Add(interval), time.Now()}, time.Time.Compare)
	}
}

// probeHealth observes and publishes the health of a cluster, and reports whether that or the verdict of the watch has changed.
func (w *Watchers) probeHealth(ctx context.Context, cluster desired.Cluster, interval time.Duration) bool {
	ctx, probe := watchdog.Begin(ctx, "health probes")
	defer probe.End()

	if ctx.Err() != nil || !w.Fleet.IsManaged(cluster.Name) {
		return false
	}
	observedAt := w.Out.Publisher.Republish(ctx, cluster.Name)
	if cluster.ConfigBase == "" {
		return false // there is nothing to probe, but an Unknown that lasts is notified
	}
	if w.Access.Now().Sub(observedAt) < interval/3 {
		return false // a reconcile has just observed it
	}

	limited, cancel := context.WithTimeout(access.WithCachedKeys(ctx), probeTimeout)
	defer cancel()
	report, changesVerdict := w.Reconciler.Probe(limited, cluster)
	w.Access.Disconnect(cluster.Name)

	if ctx.Err() != nil || !w.Fleet.IsManaged(cluster.Name) { // a shutdown makes probes fail
		return false
	}
	return w.Out.Publisher.SetHealth(ctx, cluster.Name, report) || changesVerdict
}
