package reconcile

import (
	"maps"
	"sync"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
)

// healthCache stores health facts by cluster name and location, so that a commit with a mistyped region does not overwrite them.
type healthCache struct {
	mu    sync.Mutex
	facts map[healthKey]healthFacts
}

type healthKey struct{ name, region, configBase string }

func keyOf(c desired.Cluster) healthKey {
	return healthKey{name: c.Name, region: c.Region, configBase: c.ConfigBase}
}

func (h *healthCache) get(c desired.Cluster) healthFacts {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.facts[keyOf(c)]
}

// put stores the facts of a reconcile.
func (h *healthCache) put(c desired.Cluster, facts healthFacts) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.facts[keyOf(c)] = facts
}

// putProbed stores the facts from a probe, unless a reconcile has stored newer ones since the probe read before. It returns the
// report that is now cached.
func (h *healthCache) putProbed(c desired.Cluster, before, facts healthFacts) health.Report {
	h.mu.Lock()
	defer h.mu.Unlock()

	key := keyOf(c)
	if h.facts[key].report.ObservedAt.Equal(before.report.ObservedAt) {
		h.facts[key] = facts
	}
	return h.facts[key].report
}

// forget drops the facts of a cluster at all its locations.
func (h *healthCache) forget(cluster string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.facts, func(key healthKey, _ healthFacts) bool { return key.name == cluster })
}

// Forget drops the cached health of a cluster that is no longer managed.
func (r *Reconciler) Forget(cluster string) { r.health.forget(cluster) }

// rememberHealth caches the facts of a reconcile that has ended.
func (r *Reconciler) rememberHealth(cluster desired.Cluster, result Result, facts healthFacts) {
	if result.Status.Applied {
		facts.settings.Intent.Changing = false
	}
	r.health.put(cluster, facts)
}
