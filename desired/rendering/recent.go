package rendering

import "time"

// recentResult is a result in the memory cache, with the downloads and cache entries that it depends on.
type recentResult struct {
	result    Result
	downloads downloads
	entries   []string
	expires   time.Time // set if kops rejected the manifests, because the cause may be temporary
}

// maxRecentResults limits the results in memory, of a few hundred kilobytes each. They are cached because a cluster is rendered
// every few seconds during a rollout.
const maxRecentResults = 64

// refusalLifetime is how long a result with Problems stays in the memory cache.
const refusalLifetime = 10 * time.Minute

// findRecent returns a result from the memory cache, unless it has expired.
func (r *Renderer) findRecent(key string) (recentResult, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	recent, found := r.recent[key]
	expired := !recent.expires.IsZero() && time.Now().After(recent.expires)
	if !found || expired {
		return recentResult{}, false
	}
	return recent, true
}

// saveRecent adds a result to the memory cache. A full cache is emptied first, because the results are cheap to load again.
func (r *Renderer) saveRecent(key string, recent recentResult) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.recent) >= maxRecentResults {
		clear(r.recent)
	}
	r.recent[key] = recent
}
