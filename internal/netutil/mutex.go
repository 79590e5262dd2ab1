package netutil

import (
	"context"
	"sync"

	"github.com/quorate/quorate/internal/watchdog"
)

// A Mutex is a lock that may be held across a network call, because those who wait for it keep their own deadlines. The zero
// value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

// slot returns the channel that is full while the lock is held. It is created on first use, so that the zero value works.
func (m *Mutex) slot() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

// Lock acquires the lock, however long that takes.
func (m *Mutex) Lock() { m.slot() <- struct{}{} }

// Unlock releases the lock.
func (m *Mutex) Unlock() { <-m.slot() }

// LockContext acquires the lock, or returns the error of ctx if it ends during the wait. A free lock is always acquired. The wait
// does not count as being stuck.
func (m *Mutex) LockContext(ctx context.Context) error {
	select {
	case m.slot() <- struct{}{}:
		return nil
	default:
	}

	resume := watchdog.FromContext(ctx).Suspend()
	defer resume()

	select {
	case m.slot() <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
