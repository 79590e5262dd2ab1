package promotion

import (
	"maps"
	"sync"
	"time"
)

// cacheTTL is how long a response is cached, and thus how long a withdrawn approval may still count.
const cacheTTL = time.Minute

// A cache keeps responses from the Git host for [cacheTTL], because the service checks the approvals every few seconds while it
// applies a change.
type cache[T any] struct {
	mu      sync.Mutex
	entries map[string]cacheEntry[T]
}

type cacheEntry[T any] struct {
	value     T
	fetchedAt time.Time
}

// get returns the cached value for key, or calls fetch and caches the result. Calls are serialized. Errors are not cached.
func (c *cache[T]) get(key string, fetch func() (T, error)) (T, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(c.entries, func(_ string, entry cacheEntry[T]) bool { return now.Sub(entry.fetchedAt) >= cacheTTL })
	if cached, ok := c.entries[key]; ok {
		return cached.value, nil
	}
	value, err := fetch()
	if err == nil {
		if c.entries == nil {
			c.entries = map[string]cacheEntry[T]{}
		}
		c.entries[key] = cacheEntry[T]{value, now}
	}
	return value, err
}
