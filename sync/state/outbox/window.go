package outbox

import (
	"slices"
	"sync"
	"time"
)

const (
	// Messages are collected while more than maxDirectSenders different senders have sent one within busyTime.
	maxDirectSenders = 16
	busyTime         = 30 * time.Second
	// collectTime is how long the first message of a batch waits for others.
	collectTime = 2 * time.Second
)

// A window decides whether a message is delivered at once, or with the next batch. It collects while many clusters are writing, so
// that the number of Git commits grows with time and not with the size of the fleet.
type window struct {
	// due receives when a batch is complete.
	due chan struct{}

	mu sync.Mutex
	// recent has the last message of each recently active sender, oldest first.
	recent     []activity
	collecting bool
}

type activity struct {
	sender string
	at     time.Time
}

// collect notes that sender has queued a message, and reports whether that is left to the next batch.
func (w *window) collect(sender string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	now := time.Now()
	w.recent = slices.DeleteFunc(w.recent, func(old activity) bool { return old.sender == sender || now.Sub(old.at) > busyTime })

	// One sender more than maxDirectSenders is enough to tell that the window is busy.
	if excess := len(w.recent) - maxDirectSenders; excess > 0 {
		w.recent = w.recent[excess:]
	}
	w.recent = append(w.recent, activity{sender: sender, at: now})

	if !w.collecting && len(w.recent) > maxDirectSenders {
		w.collecting = true
		time.AfterFunc(collectTime, w.endBatch)
	}
	return w.collecting
}

func (w *window) endBatch() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.collecting = false
	signal(w.due)
}

// signal sends to a channel with a buffer of one. If that is full, its reader is due to wake anyway.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
