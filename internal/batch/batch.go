// Package batch answers one question: is a write made at once, or together with others?
//
// While few clusters have something to say, each write is made before its caller goes on. While many have, a [Window] collects
// their writes, so that the number of Git commits follows time and not the size of the fleet.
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

// A Window decides for all writers that share it. It is safe for concurrent use. The nil Window collects nothing.
type Window struct {
	due chan struct{}

	mu sync.Mutex
	// recent has the last write of the latest keys, oldest first.
	recent     []write
	collecting bool
}

type write struct {
	key string
	at  time.Time
}

// NewWindow makes a window. Its owner must flush all writers whenever [Window.Due] says so, and when it stops.
func NewWindow() *Window { return &Window{due: make(chan struct{}, 1)} }

// Collect reports whether a write that the caller has queued is left to the next batch. Otherwise the caller makes it now.
func (w *Window) Collect(key string) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.recent = slices.DeleteFunc(w.recent, func(old write) bool { return old.key == key || now.Sub(old.at) > busyTime })
	w.recent = append(w.recent[max(0, len(w.recent)-maxDirectKeys):], write{key, now})
	if !w.collecting && len(w.recent) > maxDirectKeys {
		w.collecting = true
		time.AfterFunc(collectTime, w.endBatch)
	}
	return w.collecting
}

func (w *Window) endBatch() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.collecting = false
	select {
	case w.due <- struct{}{}:
	default: // the flush that is due takes these writes, too
	}
}

// IsBusy reports that the latest writes were collected, so that some may still wait.
func (w *Window) IsBusy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.collecting || len(w.recent) > maxDirectKeys
}

// Due receives when a batch is complete.
func (w *Window) Due() <-chan struct{} { return w.due }
