package authorization

import (
	"sync"

	"github.com/quorate/quorate/internal/netutil"
)

// A memo computes the value of each key once, also for several goroutines.
type memo[K comparable, V any] struct{ answers sync.Map }

type answer[V any] struct {
	// A sync.Once would do, but simulated time stands still while a second goroutine waits for it.
	mu     netutil.Mutex
	isDone bool
	value  V
	err    error
}

func (m *memo[K, V]) get(key K, compute func() (V, error)) (V, error) {
	found, _ := m.answers.LoadOrStore(key, &answer[V]{})
	a := found.(*answer[V])

	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isDone {
		a.value, a.err = compute()
		a.isDone = true
	}
	return a.value, a.err
}
