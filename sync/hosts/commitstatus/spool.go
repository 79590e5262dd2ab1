package commitstatus

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/durable"
)

// ErrDeferred says that a status is safe on disk and will be posted at a later call.
var ErrDeferred = errors.New("kept to be posted later")

// Spool remembers in a folder what was said about each commit, and what is still to be said: nothing is posted twice
// alike, what changes fast is posted at a pace that keeps within the limits of the hosts, and neither an unreachable
// remote nor a killed process loses a status. Only the latest of a commit and context is kept.
type Spool struct {
	dir  string
	next Poster
	size atomic.Int64 // of what waits

	mu      sync.Mutex
	known   map[key]entry // as the folder has them
	damaged error         // what was wrong with the folder, until it is told
}

// entry is what is known of one commit and context.
type entry struct {
	Last   Status    `json:"last,omitzero"`   // that was posted
	First  time.Time `json:"first,omitzero"`  // when its first status was
	Latest time.Time `json:"latest,omitzero"` // when Last was
	Posts  int       `json:"posts,omitempty"`
	// Waits is what is to be posted, since Since; nil if nothing is.
	Waits *Status   `json:"waits,omitempty"`
	Since time.Time `json:"since,omitzero"`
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
)

// NewSpool uses the folder, and creates it if need be. No other process may use it.
func NewSpool(dir string, next Poster) (*Spool, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("status spool: %w", err)
	}
	s := &Spool{dir: dir, next: next, known: map[key]entry{}}
	var all []entry
	all, s.damaged = durable.ReadAll(filepath.Join(dir, "*.json"), func(file string, e entry) bool { return s.file(e.key()) == file })
	for _, e := range all {
		s.known[e.key()] = e
	}
	s.size.Store(int64(len(s.waiting())))
	return s, nil
}

func (s *Spool) file(of key) string {
	sum := sha256.Sum256([]byte(of.commit + " " + of.context))
	return filepath.Join(s.dir, fmt.Sprintf("%x.json", sum[:12]))
}

func (e entry) key() key {
	if e.Waits != nil {
		return e.Waits.key()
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
		err = s.keep(status.key(), e.settled())
	default:
		e.Waits, e.Since = &status, time.Now()
		// On disk first: a process killed while posting must find it again.
		err = errors.Join(s.keep(status.key(), e), s.send(ctx, e))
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
	maps.DeleteFunc(s.known, func(of key, e entry) bool {
		old := e.Waits == nil && time.Since(e.Latest) > keptFor
		if old {
			_ = os.Remove(s.file(of)) // a file that stays is tried again by the next process
		}
		return old
	})
	failed := []error{s.damaged}
	s.damaged = nil
	for _, e := range s.waiting() {
		if err := s.send(ctx, e); err != nil {
			failed = append(failed, err)
		}
		if len(failed) > maxFailures || ctx.Err() != nil {
			break
		}
	}
	return errors.Join(failed...)
}

// waiting are the entries with something to be posted, oldest first.
func (s *Spool) waiting() []entry {
	all := slices.DeleteFunc(slices.Collect(maps.Values(s.known)), func(e entry) bool { return e.Waits == nil })
	slices.SortFunc(all, func(a, b entry) int { return oldestFirst(*a.Waits, *b.Waits) })
	return all
}

// send posts what waits, which is over only when that worked, or never will. What comes too early stays, to be replaced by
// a newer one or sent at a later flush.
func (s *Spool) send(ctx context.Context, e entry) error {
	now, status := time.Now(), *e.Waits
	if now.Before(e.Latest.Add(e.pause(status, now))) {
		return nil
	}
	err := s.next.Post(ctx, status)
	switch {
	case err == nil:
		if e.Posts == 0 {
			e.First = now
		}
		e.Last, e.Latest, e.Posts = status, now, e.Posts+1
	case !errors.Is(err, ErrRejected) && now.Sub(e.Since) < maxDeferred:
		return fmt.Errorf("%w: %w", ErrDeferred, err)
	default:
		err = fmt.Errorf("status spool: gave up %s of %.12s: %w", status.Context, status.Commit, err)
	}
	return errors.Join(err, s.keep(status.key(), e.settled()))
}

// settled is the entry with nothing left to be posted.
func (e entry) settled() entry {
	e.Waits, e.Since = nil, time.Time{}
	return e
}

// keep writes down what is known; nothing is known of what was never posted and is not to be.
func (s *Spool) keep(of key, e entry) (err error) {
	if e == (entry{}) {
		delete(s.known, of)
		err = durable.Remove(s.file(of))
	} else if s.known[of] != e {
		s.known[of] = e
		err = durable.WriteJSON(s.file(of), e)
	}
	s.size.Store(int64(len(s.waiting())))
	if err != nil {
		return fmt.Errorf("status spool: %w", err)
	}
	return nil
}
