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

// ErrDeferred means that a status is saved and will be posted by a later call.
var ErrDeferred = errors.New("kept to be posted later")

// Spool is a persistent queue in front of a [Poster]. It drops duplicates and throttles frequent updates to stay within the
// hosts' limits. A status survives an unreachable remote and a killed process. Only the latest status of each commit and
// context is kept.
type Spool struct {
	// Window, if set, decides when statuses arrive fast enough to be batched. They then stay queued until [Spool.Flush]. Set
	// it before the first call of Post.
	Window *batch.Window

	doc  *state.Document
	next Poster
	// sending is a cancelable lock that serializes calls to next. It is acquired before mu.
	sending     chan struct{}
	maxFinished int

	mu sync.Mutex
	// entries is grouped by commit. queued has the keys of the entries that wait to be posted, and pending
	// the keys of those whose latest state is Pending.
	entries         map[string]map[key]entry
	queued, pending map[key]bool
	// failures has the statuses whose last post failed, whether they are still queued or were given up.
	failures map[key]failure
}

// A failure is an attempt to post a status that did not succeed.
type failure struct {
	at           time.Time
	err          error
	isMergeCheck bool
}

const (
	// retention is how long an entry is kept after its last post. Dropping it only means that a duplicate may be posted.
	retention = 30 * 24 * time.Hour
	// maxRetryAge is how long a status is retried. No author waits for a week-old status, and a host that no longer has the
	// commit will never accept it.
	maxRetryAge = 7 * 24 * time.Hour
	// maxFailures is the number of failed requests after which a flush stops. The remaining statuses stay queued.
	maxFailures = 3
	// maxFinished bounds the final statuses that are remembered: enough for the apply and drift statuses of 1,000 clusters,
	// and their pull requests.
	maxFinished = 2500
	// maxEntries also counts the statuses that are pending or queued, and keeps the document below 4 MB.
	maxEntries = 4000
)

// NewSpool returns a Spool that posts to next and stores its entries in doc, starting with those already there. The number of
// entries is bounded, however long the history is.
func NewSpool(doc *state.Document, next Poster) *Spool {
	var all []entry
	state.Load(doc, &all)

	s := &Spool{
		doc:         doc,
		next:        next,
		sending:     make(chan struct{}, 1),
		maxFinished: maxFinished,
		entries:     map[string]map[key]entry{},
		queued:      map[key]bool{},
		pending:     map[key]bool{},
		failures:    map[key]failure{},
	}
	for _, e := range all {
		s.setEntry(e.key(), e)
	}
	return s
}

// Pending returns the latest statuses that are in state Pending, posted or not, oldest first. The service replaces them with a
// final state when it no longer works on their commits.
func (s *Spool) Pending() []Status {
	s.mu.Lock()
	defer s.mu.Unlock()

	all := make([]Status, 0, len(s.pending))
	for k := range s.pending {
		all = append(all, s.getEntry(k).latest())
	}
	slices.SortFunc(all, oldestFirst)
	return all
}

// Statuses returns the latest status of each context on a commit, posted or not, in no particular order.
func (s *Spool) Statuses(commit string) []Status {
	s.mu.Lock()
	defer s.mu.Unlock()

	all := make([]Status, 0, len(s.entries[commit]))
	for _, e := range s.entries[commit] {
		all = append(all, e.latest())
	}
	return all
}

func oldestFirst(a, b Status) int {
	return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Context, b.Context), cmp.Compare(a.Commit, b.Commit))
}

// Len returns the number of queued statuses. It does not wait for a post in progress.
func (s *Spool) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.queued)
}

// FailedMergeChecks returns, by commit, why one of its merge checks could not be posted. A restart forgets these errors.
func (s *Spool) FailedMergeChecks() map[string]error {
	s.mu.Lock()
	defer s.mu.Unlock()

	byCommit := map[string]error{}
	for k, failed := range s.failures {
		if failed.isMergeCheck {
			byCommit[k.commit] = failed.err
		}
	}
	return byCommit
}

// Post queues the status unless it is a duplicate. It then posts that status followed by older queued ones, unless
// [Spool.Window] is collecting a batch. ErrDeferred, with the cause, means that a status stays queued. Any other error means
// that something was lost.
func (s *Spool) Post(ctx context.Context, status Status) error {
	status, err := status.Normalize()
	if err != nil {
		return err
	}

	// Save before posting, so that the status survives if the process is killed.
	// If that fails, the status is still queued in memory, and is posted all the same.
	queued, saveErr := s.enqueue(status)
	if !queued || s.Window.Collect(status.Context) {
		return saveErr
	}

	postErr := s.flush(ctx, status.key())
	return errors.Join(saveErr, postErr)
}

// enqueue updates and saves the entry for status, and reports whether the entry has something to post.
func (s *Spool) enqueue(status Status) (queued bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	e := s.getEntry(status.key())
	if e.Last.isEquivalent(status) {
		delete(s.failures, status.key()) // what failed is no longer wanted
	}
	if status.Pipeline != e.latest().Pipeline {
		e.PendingAfter = time.Time{} // a new pipeline has no job to replace
	}

	switch {
	case status.First && e != entry{}: // not the first status
		return false, nil
	case e.Queued == nil && e.Last.isEquivalent(status): // already posted
		return false, nil
	case e.Last.isEquivalent(status): // already posted, and the queued status is obsolete
		e = e.withoutQueued()
	case e.Queued != nil && e.Queued.isEquivalent(status): // already queued
		return true, nil
	default:
		e.Queued = &status
		e.QueuedAt = time.Now()
	}

	s.setEntry(status.key(), e)
	return e.Queued != nil, s.save()
}

// Correct queues each posted status of a commit again if the host shows another state for its context, and returns those contexts.
// GitLab has one state for [Failure] and [Error], so they count as the same.
func (s *Spool) Correct(commit string, shown map[string]State) (contexts []string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	isRed := func(state State) bool { return state == Failure || state == Error }
	for k, e := range s.entries[commit] {
		state, isShown := shown[k.context]
		isSame := state == e.Last.State || (isRed(state) && isRed(e.Last.State))
		if !isShown || isSame || e.Queued != nil {
			continue
		}

		// Without a last status, the next one is not taken for a duplicate.
		own := e.Last
		e.Last = Status{}
		e.Queued = &own
		e.QueuedAt = time.Now()
		s.setEntry(k, e)
		contexts = append(contexts, k.context)
	}
	return contexts
}

// noKey is the key of no status.
var noKey key

// Flush posts the queued statuses that are due. Call it at startup, when idle, and at the end of a batch.
func (s *Spool) Flush(ctx context.Context) error { return s.flush(ctx, noKey) }

// flush posts the queued statuses that are due. Unless first is noKey, it starts with that status, and stops if it fails.
func (s *Spool) flush(ctx context.Context, first key) error {
	select {
	case s.sending <- struct{}{}:
		defer func() { <-s.sending }()
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrDeferred, ctx.Err())
	}

	var failed []error
	for _, group := range s.groupDue(first) {
		err := s.sendGroup(ctx, group)
		if err != nil {
			failed = append(failed, err)
		}

		firstFailed := err != nil && group[0].key() == first
		if len(failed) >= maxFailures || ctx.Err() != nil || firstFailed {
			break
		}
	}
	return errors.Join(failed...)
}

// groupDue returns the entries that are due, in one group per request. The entry whose key is first leads, and the others
// follow oldest first. Throttled entries stay queued, to be replaced by a newer status or sent by a later flush.
func (s *Spool) groupDue(first key) (groups [][]entry) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var due []entry
	now := time.Now()
	for k := range s.queued {
		if e := s.getEntry(k); e.isDue(now) {
			due = append(due, e)
		}
	}

	// A flush stops after a few failures. What has failed goes last, so that it cannot keep the rest from being tried.
	slices.SortFunc(due, func(a, b entry) int {
		byLastFailure := s.failures[a.key()].at.Compare(s.failures[b.key()].at)
		return cmp.Or(byLastFailure, a.QueuedAt.Compare(b.QueuedAt), oldestFirst(*a.Queued, *b.Queued))
	})
	if i := slices.IndexFunc(due, func(e entry) bool { return e.key() == first }); i > 0 {
		due = slices.Concat(due[i:i+1], due[:i], due[i+1:])
	}

	_, canBatch := s.next.(BatchPoster)
	groupOf := map[string]int{}
	for _, e := range due {
		if i, found := groupOf[e.Queued.Commit]; found && canBatch {
			groups[i] = append(groups[i], e)
		} else {
			groupOf[e.Queued.Commit] = len(groups)
			groups = append(groups, []entry{e})
		}
	}
	return groups
}

// sendGroup posts a group and updates its entries. After a failure the statuses stay queued, unless they were rejected or are
// older than maxRetryAge.
func (s *Spool) sendGroup(ctx context.Context, group []entry) error {
	now := time.Now()
	err := s.postGroup(ctx, group)

	var lost []error
	var deferred error
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sent := range group {
		status := *sent.Queued
		s.recordAttempt(status, err, now)

		current := s.getEntry(sent.key())
		switch {
		case err == nil:
			current = current.afterPosting(sent, now)
		case errors.Is(err, ErrTooSoon):
			current.PendingAfter = now.Add(tooSoonDelay)
		case !errors.Is(err, ErrRejected) && now.Sub(sent.QueuedAt) < maxRetryAge:
			deferred = fmt.Errorf("%w: %w", ErrDeferred, err)
		default:
			lost = append(lost, fmt.Errorf("gave up posting %s to commit %.12s: %w", status.Context, status.Commit, err))
			// A newer status may have been queued while the request was in flight, and must stay.
			if current.Queued == sent.Queued {
				current = current.withoutQueued()
			}
		}
		s.setEntry(status.key(), current)
	}

	if deferred != nil && lost == nil {
		return deferred
	}

	saveErr := s.save()
	return errors.Join(append(lost, deferred, saveErr)...)
}

// recordAttempt updates s.failures with the result of a post. The caller holds s.mu.
func (s *Spool) recordAttempt(status Status, err error, now time.Time) {
	if err == nil || errors.Is(err, ErrTooSoon) {
		delete(s.failures, status.key())
		return
	}

	maps.DeleteFunc(s.failures, func(_ key, old failure) bool { return now.Sub(old.at) > maxRetryAge })
	s.failures[status.key()] = failure{at: now, err: err, isMergeCheck: status.MergeCheck}
}

func (s *Spool) postGroup(ctx context.Context, group []entry) error {
	next, canBatch := s.next.(BatchPoster)
	if !canBatch {
		return s.next.Post(ctx, *group[0].Queued)
	}

	var statuses []Status
	for _, e := range group {
		statuses = append(statuses, *e.Queued)
	}
	return next.PostAll(ctx, statuses)
}

func (s *Spool) getEntry(k key) entry { return s.entries[k.commit][k] }

// setEntry stores an entry in memory and updates the queued and pending sets. The zero entry is removed.
func (s *Spool) setEntry(k key, e entry) {
	delete(s.queued, k)
	delete(s.pending, k)

	if e == (entry{}) {
		delete(s.entries[k.commit], k)
		if len(s.entries[k.commit]) == 0 {
			delete(s.entries, k.commit)
		}
		return
	}

	if s.entries[k.commit] == nil {
		s.entries[k.commit] = map[key]entry{}
	}
	s.entries[k.commit][k] = e

	if e.Queued != nil {
		s.queued[k] = true
	}
	if e.latest().State == Pending {
		s.pending[k] = true
	}
}

// save prunes the entries and stores the rest, perhaps later as part of a batch. The caller holds s.mu.
func (s *Spool) save() error {
	if err := s.doc.SaveBatched(&s.mu, func() any { return s.prune() }); err != nil {
		return fmt.Errorf("save the queue of commit statuses: %w", err)
	}
	return nil
}

// prune drops the entries that are too old or too many, and returns the others, newest first.
func (s *Spool) prune() (kept []entry) {
	var all []entry
	for _, contexts := range s.entries {
		all = slices.AppendSeq(all, maps.Values(contexts))
	}
	slices.SortFunc(all, func(a, b entry) int { return b.updatedAt().Compare(a.updatedAt()) })

	finished := 0
	for _, e := range all {
		final := e.Queued == nil && e.Last.State != Pending
		if final {
			finished++
		}

		tooManyFinished := final && finished > s.maxFinished
		expired := e.Queued == nil && time.Since(e.LastPosted) > retention
		if len(kept) == maxEntries || tooManyFinished || expired {
			s.setEntry(e.key(), entry{})
		} else {
			kept = append(kept, e)
		}
	}
	return kept
}
