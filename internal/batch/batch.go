// Package batch decides whether a write is made immediately or batched with others.
//
// While few clusters are writing, each caller makes its write synchronously. While many are, a [Window] collects their writes,
// so that the number of Git commits grows with time and not with the size of the fleet.
package batch

import (
	"slices"
	"sync"
	"time"
)

const (
	// Writes are collected while more than maxDirectKeys different keys have written within busyTime.
	maxDirectKeys = 16
	busyTime      = 30 * time.Second
	// collectTime is how long the first write of a batch waits for others.
	collectTime = 2 * time.Second
)

// A Window makes the batching decision for all writers that share it. It is safe for concurrent use. A nil Window never
// batches.
type Window struct {
	due chan struct{}

	mu sync.Mutex
	// recent has the last write of each recently active key, oldest first.
	recent     []write
	collecting bool
}

type write struct {
	key string
	at  time.Time
}

// NewWindow returns a Window. Its owner must flush all writers whenever [Window.Due] receives, and on shutdown.
func NewWindow() *Window { return &Window{due: make(chan struct{}, 1)} }

// Collect records a write that the caller has queued for key, and reports whether it is deferred to the next batch. If not, the
// caller must make the write now.
func (w *Window) Collect(key string) bool {
	if w == nil {
		return false
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	now := time.Now()
	w.recent = slices.DeleteFunc(w.recent, func(old write) bool { return old.key == key || now.Sub(old.at) > busyTime })

	// One key more than maxDirectKeys is enough to tell that the window is busy.
	if excess := len(w.recent) - maxDirectKeys; excess > 0 {
		w.recent = w.recent[excess:]
	}
	w.recent = append(w.recent, write{key: key, at: now})

	if !w.collecting && len(w.recent) > maxDirectKeys {
		w.collecting = true
		time.AfterFunc(collectTime, w.endBatch)
	}
	return w.collecting
}

// endBatch stops collecting and signals that a flush is due.
func (w *Window) endBatch() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.collecting = false
	select {
	case w.due <- struct{}{}:
	default: // a flush is already pending, and will include these writes
	}
}

// IsBusy reports whether the latest writes were batched, so that some may not be flushed yet.
func (w *Window) IsBusy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.collecting || len(w.recent) > maxDirectKeys
}

// Due returns a channel that receives when a batch is ready to be flushed.
func (w *Window) Due() <-chan struct{} { return w.due }
