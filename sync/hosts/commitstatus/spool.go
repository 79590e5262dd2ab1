package commitstatus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/sync/state"
)

// ErrDeferred says that a status is saved and will be posted at a later call.
var ErrDeferred = errors.New("kept to be posted later")

// Spool remembers what was posted for each commit, and what is still to be posted: nothing is posted twice
// alike, what changes fast is posted at a pace that keeps within the limits of the hosts, and neither an unreachable
// remote nor a killed process loses a status. Only the latest of a commit and context is kept.
type Spool struct {
	doc  *state.Document
	next Poster
	size atomic.Int64 // of what waits

	mu    sync.Mutex
	known map[key]entry
}

// entry is what is known of one commit and context.
type entry struct {
	Last        Status    `json:"last,omitzero"` // that was posted
	FirstPosted time.Time `json:"firstPosted,omitzero"`
	LastPosted  time.Time `json:"lastPosted,omitzero"`
	Posts       int       `json:"posts,omitempty"`
	// Queued is what is to be posted; nil if nothing is.
	Queued   *Status   `json:"queued,omitempty"`
	QueuedAt time.Time `json:"queuedAt,omitzero"`
}

const (
	// keptFor is how long a commit is remembered after its last status. Forgetting means only that the same is posted
	// once more.
	keptFor = 30 * 24 * time.Hour
	// maxDeferred is how long a status is tried: no author waits for one of last week, and a host that does not know its
	// commit any more never takes it.
	maxDeferred = 7 * 24 * time.Hour
	// maxFailures is after how many statuses in a row that could not be posted the others wait as well.
	maxFailures = 3
	// maxFinished bounds the final statuses that are remembered: enough for the three contexts of 150 clusters.
	// maxEntries includes those that are pending or queued, and keeps the document below 2 MB.
	maxFinished, maxEntries = 500, 2000
)

// NewSpool continues with the statuses in doc. Their number is bounded, whatever the length of the history.
func NewSpool(doc *state.Document, next Poster) (*Spool, error) {
	var all []entry
	if err := doc.Load(&all); err != nil {
		return nil, fmt.Errorf("status spool: %w", err)
	}
	s := &Spool{doc: doc, next: next, known: map[key]entry{}}
	for _, e := range all {
		s.known[e.key()] = e
	}
	s.size.Store(int64(len(s.waiting())))
	return s, nil
}

func (e entry) key() key {
	if e.Queued != nil {
		return e.Queued.key()
	}
	return e.Last.key()
}

// Pending are the statuses that were last posted as pending, oldest first. The service ends them when it no longer
// works on their commits.
func (s *Spool) Pending() []Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Status
	for _, e := range s.known {
		if e.Last.State == Pending {
			all = append(all, e.Last)
		}
	}
	slices.SortFunc(all, oldestFirst)
	return all
}

// Statuses are the last ones of each context on a commit, including those that are not posted yet, in no order.
func (s *Spool) Statuses(commit string) []Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Status
	for k, e := range s.known {
		if k.commit == commit {
			all = append(all, *cmp.Or(e.Queued, &e.Last))
		}
	}
	return all
}

func oldestFirst(a, b Status) int {
	return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Context, b.Context), cmp.Compare(a.Commit, b.Commit))
}

// Len counts what waits, also while others post.
func (s *Spool) Len() int { return int(s.size.Load()) }

// Post posts the status if it says something new, and then whatever waited from before. If the status could not be
// posted the error is ErrDeferred with the cause; any other error means that something was lost.
func (s *Spool) Post(ctx context.Context, status Status) error {
	status, err := status.Normal()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.known[status.key()]
	switch {
	case status.First && e != entry{}:
	case e.Last.same(status):
		err = s.save(status.key(), e.settled())
	default:
		e.Queued, e.QueuedAt = &status, time.Now()
		// Saved first: a process killed while posting must find it again.
		err = errors.Join(s.save(status.key(), e), s.send(ctx, e))
	}
	if err != nil {
		return err
	}
	return s.flush(ctx)
}

// Flush posts what waited from before, for a start and for quiet times.
func (s *Spool) Flush(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.flush(ctx)
}

func (s *Spool) flush(ctx context.Context) error {
	var failed []error
	for _, e := range s.waiting() {
		if err := s.send(ctx, e); err != nil {
			failed = append(failed, err)
		}
		if len(failed) >= maxFailures || ctx.Err() != nil {
			break
		}
	}
	return errors.Join(failed...)
}

// waiting are the entries with something to be posted, oldest first.
func (s *Spool) waiting() []entry {
	all := slices.DeleteFunc(slices.Collect(maps.Values(s.known)), func(e entry) bool { return e.Queued == nil })
	slices.SortFunc(all, func(a, b entry) int { return oldestFirst(*a.Queued, *b.Queued) })
	return all
}

// send posts what waits, which is over only when that worked, or never will. What comes too early stays, to be replaced by
// a newer one or sent at a later flush.
func (s *Spool) send(ctx context.Context, e entry) error {
	now, status := time.Now(), *e.Queued
	if now.Before(e.LastPosted.Add(e.pause(status, now))) {
		return nil
	}
	err := s.next.Post(ctx, status)
	switch {
	case err == nil:
		if e.Posts == 0 {
			e.FirstPosted = now
		}
		e.Last, e.LastPosted, e.Posts = status, now, e.Posts+1
	case !errors.Is(err, ErrRejected) && now.Sub(e.QueuedAt) < maxDeferred:
		return fmt.Errorf("%w: %w", ErrDeferred, err)
	default:
		err = fmt.Errorf("status spool: gave up %s of %.12s: %w", status.Context, status.Commit, err)
	}
	return errors.Join(err, s.save(status.key(), e.settled()))
}

// settled is the entry with nothing left to be posted.
func (e entry) settled() entry {
	e.Queued, e.QueuedAt = nil, time.Time{}
	return e
}

// save stores an entry; an empty one is removed.
func (s *Spool) save(of key, e entry) error {
	if s.known[of] == e {
		return nil
	}
	if s.known[of] = e; e == (entry{}) {
		delete(s.known, of)
	}
	kept := s.prune()
	s.size.Store(int64(len(s.waiting())))
	if err := s.doc.Save(kept); err != nil {
		return fmt.Errorf("status spool: %w", err)
	}
	return nil
}

// prune drops the entries that are too old or too many, and returns the others, newest first.
func (s *Spool) prune() (kept []entry) {
	finished := 0
	for _, e := range slices.SortedFunc(maps.Values(s.known), func(a, b entry) int { return b.updated().Compare(a.updated()) }) {
		final := e.Queued == nil && e.Last.State != Pending
		if final {
			finished++
		}
		if len(kept) == maxEntries || final && finished > maxFinished || e.Queued == nil && time.Since(e.LastPosted) > keptFor {
			delete(s.known, e.key())
		} else {
			kept = append(kept, e)
		}
	}
	return kept
}

func (e entry) updated() time.Time {
	if e.Queued != nil {
		return e.QueuedAt
	}
	return e.LastPosted
}
