package sync

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/queue"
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

// watchHealth probes the health of each cluster once per interval, independently of its reconciles, until ctx ends. The probes
// are spread evenly over the interval. A change of health triggers a reconcile.
func (r *repository) watchHealth(ctx context.Context, ctrl *controller) {
	interval := cmp.Or(r.service.cfg.HealthInterval, defaultHealthInterval)
	var probing sync.Map // the names of the clusters whose probe is queued or running

	roundStart := time.Now()
	for clock.Sleep(ctx, time.Until(roundStart)) {
		clusters := ctrl.set.probeTargets()
		for i, name := range slices.Sorted(maps.Keys(clusters)) {
			offset := interval * time.Duration(i) / time.Duration(len(clusters))
			if !clock.Sleep(ctx, time.Until(roundStart.Add(offset))) {
				return
			}
			if _, isLate := probing.LoadOrStore(name, true); isLate {
				r.publisher.ExpireHealth(ctx, name, staleAfterIntervals*interval)
				continue
			}

			ctrl.tasks.Add(1)
			r.service.healthProbes.Add(ctx, name, queue.Check, func(job context.Context) {
				defer ctrl.tasks.Done()
				defer probing.Delete(name)
				if changed := r.probeHealth(job, ctrl, clusters[name], interval); changed {
					ctrl.reconcileNow(ctx, name)
				}
			})
		}

		// A round that has taken too long is not made up for.
		roundStart = laterTime(roundStart.Add(interval), time.Now())
	}
}

// probeHealth observes and publishes the health of a cluster, and reports whether that or the verdict of the watch has changed.
func (r *repository) probeHealth(ctx context.Context, ctrl *controller, cluster desired.Cluster, interval time.Duration) bool {
	ctx, probe := watchdog.Begin(ctx, "health probes")
	defer probe.End()

	s := r.service
	if ctx.Err() != nil || !ctrl.set.isManaged(cluster.Name) {
		return false
	}
	observedAt := r.publisher.Republish(ctx, cluster.Name)
	if cluster.ConfigBase == "" {
		return false // there is nothing to probe, but an Unknown that lasts is notified
	}
	if s.access.Now().Sub(observedAt) < interval/3 {
		return false // a reconcile has just observed it
	}

	limited, cancel := context.WithTimeout(access.WithCachedKeys(ctx), probeTimeout)
	defer cancel()
	report, changesVerdict := s.reconciler.Probe(limited, cluster)
	s.access.Disconnect(cluster.Name)

	if ctx.Err() != nil || !ctrl.set.isManaged(cluster.Name) { // a shutdown makes probes fail
		return false
	}
	return r.publisher.SetHealth(ctx, cluster.Name, report) || changesVerdict
}

func laterTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
