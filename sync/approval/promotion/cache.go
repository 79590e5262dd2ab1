package promotion

import (
	"maps"
	"sync"
	"time"
)

// cacheTime is how long an approval that was taken back may still count.
const cacheTime = time.Minute

// cache keeps what a host answered for [cacheTime]: a roll asks each few seconds.
type cache[T any] struct {
	mu   sync.Mutex
	kept map[string]answered[T]
}

type answered[T any] struct {
	value T
	at    time.Time
}

// get asks unless the answer is known, one after another. What failed is asked again at once.
func (c *cache[T]) get(key string, ask func() (T, error)) (T, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := time.Now()
	maps.DeleteFunc(c.kept, func(_ string, a answered[T]) bool { return at.Sub(a.at) >= cacheTime })
	if known, ok := c.kept[key]; ok {
		return known.value, nil
	}
	value, err := ask()
	if err == nil {
		if c.kept == nil {
			c.kept = map[string]answered[T]{}
		}
		c.kept[key] = answered[T]{value, at}
	}
	return value, err
}
