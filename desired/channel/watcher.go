package channel

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// rereadAfter is how long the result of a download is used, also if that is a failure.
	rereadAfter = time.Minute
	// firstReadGrace is how long after its start the first download of a channel is waited for. A plan takes about as long anyway.
	firstReadGrace = 2 * time.Second
)

var errNoAnswer = errors.New("its host has not answered yet")

// A Watcher reads channels in the background, so that a host that is slow or down delays no reconcile. It remembers every channel
// that it is asked for, so it must not get a location from a pull request. It is safe for concurrent use.
type Watcher struct {
	fetch Fetch

	mu       sync.Mutex
	channels map[string]*watchedChannel // by spec.channel
}

// A watchedChannel is the result of the last download of one channel.
type watchedChannel struct {
	// settled is closed once the first download has ended or has had its grace.
	settled <-chan struct{}

	// Watcher.mu guards these.
	channel   Channel
	err       error
	readAt    time.Time
	isReading bool
}

// NewWatcher returns a Watcher. It does no I/O.
func NewWatcher(fetch Fetch) *Watcher {
	return &Watcher{fetch: fetch, channels: map[string]*watchedChannel{}}
}

// Start downloads the channel that spec.channel names in the background, unless that has just been done. The function that it
// returns gives the result of the last download that has ended. Call that as late as possible.
func (w *Watcher) Start(ctx context.Context, location string) (latest func() (Channel, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()

	watched := w.channels[location]
	if watched == nil {
		watched = &watchedChannel{err: errNoAnswer}
		w.channels[location] = watched
	}

	if !watched.isReading && time.Since(watched.readAt) >= rereadAfter {
		watched.isReading = true

		// The download outlives the reconcile that has started it, and serves the next one.
		detached := context.WithoutCancel(ctx)
		grace, settle := context.WithTimeout(detached, firstReadGrace)
		if watched.settled == nil {
			watched.settled = grace.Done()
		}
		go func() {
			defer settle()
			w.download(detached, location, watched)
		}()
	}

	return func() (Channel, error) {
		select {
		case <-watched.settled:
		case <-ctx.Done():
		}

		w.mu.Lock()
		defer w.mu.Unlock()
		return watched.channel, watched.err
	}
}

// download replaces the result for a channel. A failure replaces a success too, because an old copy may call a cluster current
// that is not.
func (w *Watcher) download(ctx context.Context, location string, watched *watchedChannel) {
	loaded, err := w.fetch.Load(ctx, location)

	w.mu.Lock()
	defer w.mu.Unlock()
	watched.channel, watched.err = loaded, err
	watched.readAt = time.Now()
	watched.isReading = false
}
