package commitstatus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/outbox"
)

// A Sender hands statuses to the outbox, and remembers what each commit was given. By that it drops duplicates, and throttles
// frequent updates to stay within the hosts' limits. Only the latest status of each commit and context is queued.
type Sender struct {
	next        Poster
	log         *slog.Logger
	maxFinished int

	// store guards the fields below.
	store *outbox.Store
	queue *outbox.Queue[Status]
	// entries is grouped by commit, and lacks the queued statuses. pending has the keys of those whose latest state is Pending.
	entries map[string]map[key]entry
	pending map[key]bool
	// failedChecks has the merge checks whose last post failed, whether they are still queued or were given up.
	failedChecks map[key]failure
}

// A failure is an attempt to post a status that did not succeed.
type failure struct {
	at  time.Time
	err error
}

const (
	// retention is how long an entry is kept after its last post. Dropping it only means that a duplicate may be posted.
	retention = 30 * 24 * time.Hour
	// maxRetryAge is how long a status is retried. No author waits for a week-old status, and a host that no longer has the
	// commit will never accept it.
	maxRetryAge = 7 * 24 * time.Hour
	// maxFinished bounds the final statuses that are remembered: enough for the apply and drift statuses of 1,000 clusters,
	// and their pull requests.
	maxFinished = 2500
	// maxEntries also counts the statuses that are pending or queued, and keeps the document below 4 MB.
	maxEntries = 4000
)

// Config configures a [Sender].
type Config struct {
	// State stores what was posted and what is queued.
	State *state.Document
	Next  Poster
	// Outbox posts the statuses. It retries every RetryInterval, unless IsHeld is set and returns true.
	Outbox        *outbox.Outbox
	RetryInterval time.Duration
	IsHeld        func(context.Context) bool
	// Log reports statuses that were given up; nil means slog's default.
	Log *slog.Logger
}

// NewSender returns a Sender with the entries that an earlier process saved. Their number is bounded, however long the history is.
func NewSender(cfg Config) *Sender {
	s := &Sender{
		next:         cfg.Next,
		log:          cmp.Or(cfg.Log, slog.Default()),
		maxFinished:  maxFinished,
		entries:      map[string]map[key]entry{},
		pending:      map[key]bool{},
		failedChecks: map[key]failure{},
	}

	policy := outbox.Policy{
		Name:       "commit statuses",
		Capacity:   maxEntries,
		Direct:     true,
		MinBackoff: cfg.RetryInterval,
		MaxBackoff: cfg.RetryInterval,
		MaxAge:     maxRetryAge,
		IsHeld:     cfg.IsHeld,
	}
	if _, canBatch := cfg.Next.(BatchPoster); canBatch {
		policy.BatchSize = maxEntries
	}

	var saved []entry
	state.Load(cfg.State, &saved)
	slices.SortFunc(saved, func(a, b entry) int {
		return cmp.Or(a.QueuedAt.Compare(b.QueuedAt), oldestFirst(a.latest(), b.latest()))
	})

	s.store = outbox.NewStore(cfg.State, s.prune)
	s.store.Lock()
	defer s.store.Unlock()

	s.queue = outbox.Open(cfg.Outbox, s.store, hostReceiver{s}, policy, nil)
	for _, e := range saved {
		s.setEntry(e.key(), e)
	}
	return s
}

// Pending returns the latest statuses that are in state Pending, posted or not, oldest first. The service replaces them with a
// final state when it no longer works on their commits.
func (s *Sender) Pending() []Status {
	s.store.Lock()
	defer s.store.Unlock()

	all := make([]Status, 0, len(s.pending))
	for k := range s.pending {
		all = append(all, s.getEntry(k).latest())
	}
	slices.SortFunc(all, oldestFirst)
	return all
}

// Statuses returns the latest status of each context on a commit, posted or not, in no particular order.
func (s *Sender) Statuses(commit string) []Status {
	s.store.Lock()
	defer s.store.Unlock()

	all := make([]Status, 0, len(s.entries[commit]))
	for k := range s.entries[commit] {
		all = append(all, s.getEntry(k).latest())
	}
	return all
}

func oldestFirst(a, b Status) int {
	return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Context, b.Context), cmp.Compare(a.Commit, b.Commit))
}

// Len returns the number of queued statuses. It does not wait for a post in progress.
func (s *Sender) Len() int {
	s.store.Lock()
	defer s.store.Unlock()
	return len(s.queue.Messages())
}

// FailedMergeChecks returns, by commit, why one of its merge checks could not be posted. A restart forgets these errors.
func (s *Sender) FailedMergeChecks() map[string]error {
	s.store.Lock()
	defer s.store.Unlock()

	byCommit := map[string]error{}
	for k, failed := range s.failedChecks {
		byCommit[k.commit] = failed.err
	}
	return byCommit
}

// Post queues the status unless it is a duplicate. It then posts that status followed by older queued ones; see
// [outbox.Queue.Send] for when it does not, and for the errors.
func (s *Sender) Post(ctx context.Context, status Status) error {
	status, err := status.Normalize()
	if err != nil {
		return err
	}

	// Save before posting, so that the status survives if the process is killed.
	// If that fails, the status is still queued in memory, and is posted all the same.
	queued, saveErr := s.enqueue(status)
	if !queued {
		return saveErr
	}

	postErr := s.queue.Send(ctx, status.Context, status.key().String())
	return errors.Join(saveErr, postErr)
}

// enqueue updates and saves the entry for status, and reports whether the entry has something to post.
func (s *Sender) enqueue(status Status) (queued bool, err error) {
	s.store.Lock()
	defer s.store.Unlock()

	e := s.getEntry(status.key())
	if e.Last.isEquivalent(status) {
		delete(s.failedChecks, status.key()) // what failed is no longer wanted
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
func (s *Sender) Correct(commit string, shown map[string]State) (contexts []string) {
	s.store.Lock()
	defer s.store.Unlock()

	isRed := func(state State) bool { return state == Failure || state == Error }
	for k := range s.entries[commit] {
		e := s.getEntry(k)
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
		s.queue.Wake()
	}
	return contexts
}

// Flush posts the queued statuses that are due.
func (s *Sender) Flush(ctx context.Context) error { return s.queue.Flush(ctx) }

// getEntry returns an entry together with its queued status.
func (s *Sender) getEntry(k key) entry {
	e := s.entries[k.commit][k]
	if message := s.queue.Find(k.String()); message != nil {
		e.Queued = new(message.Content)
		e.QueuedAt = message.Queued
	}
	return e
}

// setEntry stores an entry in memory, and its queued status in the outbox. The zero entry is removed.
func (s *Sender) setEntry(k key, e entry) {
	if e.Queued == nil {
		s.queue.Remove(k.String())
	} else if old := s.queue.Find(k.String()); old == nil || old.Content != *e.Queued {
		s.queue.Add(outbox.Message[Status]{ID: k.String(), Group: k.commit, Content: *e.Queued, Queued: e.QueuedAt})
	}

	delete(s.pending, k)
	if e == (entry{}) {
		delete(s.entries[k.commit], k)
		if len(s.entries[k.commit]) == 0 {
			delete(s.entries, k.commit)
		}
		return
	}

	if e.latest().State == Pending {
		s.pending[k] = true
	}
	if s.entries[k.commit] == nil {
		s.entries[k.commit] = map[key]entry{}
	}
	e.Queued, e.QueuedAt = nil, time.Time{}
	s.entries[k.commit][k] = e
}

// save prunes the entries and stores the rest, perhaps later as part of a batch. The store must be locked.
func (s *Sender) save() error {
	if err := s.store.Save(); err != nil {
		return fmt.Errorf("save the queue of commit statuses: %w", err)
	}
	return nil
}

// prune drops the entries that are too old or too many, and returns the others, newest first.
func (s *Sender) prune() (kept []entry) {
	var all []entry
	for _, contexts := range s.entries {
		for k := range contexts {
			all = append(all, s.getEntry(k))
		}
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
