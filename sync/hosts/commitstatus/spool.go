package commitstatus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/batch"
	"github.com/quorate/quorate/sync/state"
)

// ErrDeferred says that a status is saved and will be posted at a later call.
var ErrDeferred = errors.New("kept to be posted later")

// Spool remembers what was posted for each commit, and what is still to be posted: nothing is posted twice
// alike, what changes fast is posted at a pace that keeps within the limits of the hosts, and neither an unreachable
// remote nor a killed process loses a status. Only the latest of a commit and context is kept.
type Spool struct {
	// Window, if set, collects statuses for [Spool.Flush] while many are posted. It must be set before the first one.
	Window *batch.Window

	doc  *state.Document
	next Poster
	// sending is the lock for calls of next. It is taken before mu.
	sending     chan struct{}
	maxFinished int

	mu sync.Mutex
	// known is by commit and context. queued and pending are the keys of those that wait to be posted, and whose state is pending.
	known           map[string]map[string]entry
	queued, pending map[key]bool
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
	// PendingAfter is the earliest time at which a pending status is tried again.
	PendingAfter time.Time `json:"-"`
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
	// maxFinished bounds the final statuses that are remembered: enough for the two contexts of 1,000 clusters, and their pull
	// requests. maxEntries includes those that are pending or queued, and keeps the document below 4 MB.
	maxFinished, maxEntries = 2500, 4000
)

// NewSpool continues with the statuses in doc. Their number is bounded, whatever the length of the history.
func NewSpool(doc *state.Document, next Poster) (*Spool, error) {
	var all []entry
	if err := doc.Load(&all); err != nil {
		return nil, fmt.Errorf("status spool: %w", err)
	}
	s := &Spool{
		doc: doc, next: next, sending: make(chan struct{}, 1), maxFinished: maxFinished,
		known: map[string]map[string]entry{}, queued: map[key]bool{}, pending: map[key]bool{},
	}
	for _, e := range all {
		s.set(e.key(), e)
	}
	return s, nil
}

// latest is the status that is shown once nothing waits.
func (e entry) latest() Status { return *cmp.Or(e.Queued, &e.Last) }

func (e entry) key() key { return e.latest().key() }

// Pending are the statuses whose latest state is pending, posted or not, oldest first. The service ends them when it no longer
// works on their commits.
func (s *Spool) Pending() []Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]Status, 0, len(s.pending))
	for k := range s.pending {
		all = append(all, s.get(k).latest())
	}
	slices.SortFunc(all, oldestFirst)
	return all
}

// Statuses are the last ones of each context on a commit, including those that are not posted yet, in no order.
func (s *Spool) Statuses(commit string) []Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]Status, 0, len(s.known[commit]))
	for _, e := range s.known[commit] {
		all = append(all, e.latest())
	}
	return all
}

func oldestFirst(a, b Status) int {
	return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Context, b.Context), cmp.Compare(a.Commit, b.Commit))
}

// Len counts what waits, also while others post.
func (s *Spool) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.queued)
}

// Post posts the status if it says something new, and then whatever waited from before, unless [Spool.Window] collects it. If the
// status could not be posted the error is ErrDeferred with the cause; any other error means that something was lost.
func (s *Spool) Post(ctx context.Context, status Status) error {
	status, err := status.Normal()
	if err != nil {
		return err
	}
	// Saved first: a process killed while posting must find it again.
	queued, err := s.enqueue(status)
	if !queued || s.Window.Collect(status.Context) {
		return err
	}
	return errors.Join(err, s.flush(ctx, status.key()))
}

func (s *Spool) enqueue(status Status) (queued bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.get(status.key())
	switch {
	case status.First && e != entry{}, e.Queued == nil && e.Last.same(status):
		return false, nil
	case e.Last.same(status):
		e = e.settled()
	case e.Queued != nil && e.Queued.same(status):
		return true, nil
	default:
		e.Queued = &status
		e.QueuedAt = time.Now()
	}
	s.set(status.key(), e)
	return e.Queued != nil, s.save()
}

// Flush posts what waits: for a start, for quiet times, and at the end of a batch.
func (s *Spool) Flush(ctx context.Context) error { return s.flush(ctx, key{}) }

// flush begins with the status of the key first, and ends if that fails.
func (s *Spool) flush(ctx context.Context, first key) error {
	select {
	case s.sending <- struct{}{}:
		defer func() { <-s.sending }()
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrDeferred, ctx.Err())
	}
	var failed []error
	for _, group := range s.groupDue(first) {
		err := s.send(ctx, group)
		if err != nil {
			failed = append(failed, err)
		}
		if len(failed) >= maxFailures || ctx.Err() != nil || err != nil && group[0].key() == first {
			break
		}
	}
	return errors.Join(failed...)
}

// groupDue lists the entries to be posted now, by request: first that of the key, and then the oldest. What comes too early
// stays, to be replaced by a newer status or sent at a later flush.
func (s *Spool) groupDue(first key) (groups [][]entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var due []entry
	now := time.Now()
	for k := range s.queued {
		if e := s.get(k); e.isDue(now) {
			due = append(due, e)
		}
	}
	slices.SortFunc(due, func(a, b entry) int { return cmp.Or(a.QueuedAt.Compare(b.QueuedAt), oldestFirst(*a.Queued, *b.Queued)) })
	if i := slices.IndexFunc(due, func(e entry) bool { return e.key() == first }); i > 0 {
		due = slices.Concat(due[i:i+1], due[:i], due[i+1:])
	}
	_, batches := s.next.(BatchPoster)
	groupOf := map[string]int{}
	for _, e := range due {
		if i, found := groupOf[e.Queued.Commit]; found && batches {
			groups[i] = append(groups[i], e)
		} else {
			groupOf[e.Queued.Commit] = len(groups)
			groups = append(groups, []entry{e})
		}
	}
	return groups
}

// send posts a group. Its statuses wait until that worked, or never will.
func (s *Spool) send(ctx context.Context, group []entry) error {
	now := time.Now()
	err := s.postGroup(ctx, group)
	var lost []error
	var deferred error
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sent := range group {
		status := *sent.Queued
		e := s.get(sent.key())
		switch {
		case err == nil:
			e = e.afterPosting(sent, now)
		case errors.Is(err, ErrTooSoon):
			e.PendingAfter = now.Add(tooSoonDelay)
		case !errors.Is(err, ErrRejected) && now.Sub(sent.QueuedAt) < maxDeferred:
			deferred = fmt.Errorf("%w: %w", ErrDeferred, err)
		default:
			lost = append(lost, fmt.Errorf("status spool: gave up %s of %.12s: %w", status.Context, status.Commit, err))
			if e.Queued == sent.Queued {
				e = e.settled()
			}
		}
		s.set(status.key(), e)
	}
	if deferred != nil && lost == nil {
		return deferred
	}
	return errors.Join(append(lost, deferred, s.save())...)
}

func (s *Spool) postGroup(ctx context.Context, group []entry) error {
	next, batches := s.next.(BatchPoster)
	if !batches {
		return s.next.Post(ctx, *group[0].Queued)
	}
	var statuses []Status
	for _, e := range group {
		statuses = append(statuses, *e.Queued)
	}
	return next.PostAll(ctx, statuses)
}

// afterPosting is the entry once the status that was queued in sent is shown. The entry may have changed meanwhile.
func (e entry) afterPosting(sent entry, now time.Time) entry {
	latest := e.latest()
	if e.Posts == 0 {
		e.FirstPosted = now
	}
	e.Last = *sent.Queued
	e.LastPosted = now
	e.Posts = e.Posts + 1
	switch {
	case latest.same(e.Last) || latest == Status{}:
		return e.settled()
	case e.Queued == nil: // the status before was posted again, and has just been replaced
		e.Queued = &latest
		e.QueuedAt = now
	}
	return e
}

// settled is the entry with nothing left to be posted.
func (e entry) settled() entry {
	e.Queued = nil
	e.QueuedAt = time.Time{}
	e.PendingAfter = time.Time{}
	return e
}

func (s *Spool) get(k key) entry { return s.known[k.commit][k.context] }

// set stores an entry in memory; an empty one is removed.
func (s *Spool) set(k key, e entry) {
	delete(s.queued, k)
	delete(s.pending, k)
	if e == (entry{}) {
		if delete(s.known[k.commit], k.context); len(s.known[k.commit]) == 0 {
			delete(s.known, k.commit)
		}
		return
	}
	if s.known[k.commit] == nil {
		s.known[k.commit] = map[string]entry{}
	}
	s.known[k.commit][k.context] = e
	if e.Queued != nil {
		s.queued[k] = true
	}
	if e.latest().State == Pending {
		s.pending[k] = true
	}
}

func (s *Spool) save() error {
	if err := s.doc.SaveBatched(&s.mu, func() any { return s.prune() }); err != nil {
		return fmt.Errorf("status spool: %w", err)
	}
	return nil
}

// prune drops the entries that are too old or too many, and returns the others, newest first.
func (s *Spool) prune() (kept []entry) {
	var all []entry
	for _, contexts := range s.known {
		all = slices.AppendSeq(all, maps.Values(contexts))
	}
	slices.SortFunc(all, func(a, b entry) int { return b.updated().Compare(a.updated()) })
	finished := 0
	for _, e := range all {
		final := e.Queued == nil && e.Last.State != Pending
		if final {
			finished++
		}
		if len(kept) == maxEntries || final && finished > s.maxFinished || e.Queued == nil && time.Since(e.LastPosted) > keptFor {
			s.set(e.key(), entry{})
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
