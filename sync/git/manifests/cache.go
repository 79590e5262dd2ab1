package manifests

import (
	"maps"
	"sync"
)

// cache keeps the results that recent reads used, so its size is proportional to that of the repository.
type cache[V any] struct {
	mu     sync.Mutex
	values map[string]*cached[V]
	reads  int
}

type cached[V any] struct {
	value V
	// usedAt is the value of [cache.reads] when the entry was last used.
	usedAt int
}

// maxUnusedReads is how many reads an unused entry survives. Planning a pull request takes three.
const maxUnusedReads = 6

func (c *cache[V]) lookup(key string) (value V, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	entry, found := c.values[key]
	if !found {
		return value, false
	}
	entry.usedAt = c.reads
	return entry.value, true
}

// getOrCompute returns the cached value, or computes and stores it. It holds no lock during compute, which may run kops.
func (c *cache[V]) getOrCompute(key string, compute func() V) V {
	value, ok := c.lookup(key)
	if ok {
		return value
	}

	value = compute()

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.values == nil {
		c.values = map[string]*cached[V]{}
	}
	c.values[key] = &cached[V]{value: value, usedAt: c.reads}
	return value
}

// endRead counts a finished read and evicts the entries that recent reads have not used.
func (c *cache[V]) endRead() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads++
	maps.DeleteFunc(c.values, func(_ string, entry *cached[V]) bool { return c.reads-entry.usedAt > maxUnusedReads })
}
