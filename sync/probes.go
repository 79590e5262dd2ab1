package sync

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/schedule"
)

const (
	// defaultHealthInterval is the time between two probes of a cluster.
	defaultHealthInterval = 30 * time.Second
	// staleAfterIntervals is when health that could not be observed again becomes unknown.
	staleAfterIntervals = 4
	// healthWorkers probe healthy clusters, in a little over a second each. The queue lets eight times as many wait for
	// clusters that do not answer, so the interval holds for 100 clusters even if all of them hang.
	healthWorkers = 16
	// probeTimeout bounds a probe, with its requests to AWS.
	probeTimeout = 90 * time.Second
)

// watchHealth probes each cluster once in an interval, whatever its reconciles do. The probes are spread evenly.
func (r *repository) watchHealth(ctx context.Context, c *controller) {
	interval := cmp.Or(r.service.cfg.HealthInterval, defaultHealthInterval)
	var probing sync.Map // of the clusters whose probe is queued or running
	for round := time.Now(); sleepUntil(ctx, round); round = later(round.Add(interval), time.Now()) {
		clusters := c.locations()
		for i, name := range slices.Sorted(maps.Keys(clusters)) {
			if !sleepUntil(ctx, round.Add(interval*time.Duration(i)/time.Duration(len(clusters)))) {
				return
			}
			if _, isLate := probing.LoadOrStore(name, true); isLate {
				r.publisher.refresh(ctx, name, staleAfterIntervals*interval)
				continue
			}
			c.tasks.Add(1)
			r.service.healthProbes.Add(ctx, r.title()+"/"+name, queue.Check, func(job context.Context) {
				defer c.tasks.Done()
				defer probing.Delete(name)
				if r.probe(job, c, clusters[name], interval) {
					c.reconcileNow(ctx, name)
				}
			})
		}
	}
}

// probe reports whether the health of the cluster has changed.
func (r *repository) probe(ctx context.Context, c *controller, cluster desired.Cluster, interval time.Duration) bool {
	s := r.service
	if ctx.Err() != nil || !c.manages(cluster.Name) {
		return false
	}
	if observedAt := r.publisher.refresh(ctx, cluster.Name, 0); s.access.Now().Sub(observedAt) < interval/3 {
		return false // a reconcile has just observed it
	}
	limited, cancel := context.WithTimeout(access.WithCachedKeys(ctx), probeTimeout)
	defer cancel()
	report := s.reconciler.Probe(limited, cluster)
	s.access.Disconnect(cluster.Name)
	if ctx.Err() != nil || !c.manages(cluster.Name) { // a shutdown fails probes
		return false
	}
	return r.publisher.setHealth(ctx, cluster.Name, report)
}

// sleepUntil returns false if ctx ends first.
func sleepUntil(ctx context.Context, moment time.Time) bool {
	select {
	case <-ctx.Done():
	case <-time.After(time.Until(moment)):
	}
	return ctx.Err() == nil
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// locations are where the clusters were last accepted. One that never was has nothing to probe.
func (s *controller) locations() map[string]desired.Cluster {
	s.mu.Lock()
	defer s.mu.Unlock()
	clusters := map[string]desired.Cluster{}
	for name := range s.clusters {
		if entry, accepted := s.inventory[name]; accepted {
			clusters[name] = clusterAt(entry.Location)
		}
	}
	return clusters
}

func (s *controller) manages(cluster string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clusters[cluster] != nil
}

// reconcileNow queues a reconcile ahead of all checks, because a repair may be due.
func (s *controller) reconcileNow(ctx context.Context, cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.clusters[cluster]; m != nil && ctx.Err() == nil {
		s.enqueue(ctx, m, schedule.Retry, queue.Rollout)
	}
}
