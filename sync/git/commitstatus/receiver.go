package commitstatus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/quorate/quorate/sync/state/outbox"
)

// hostReceiver is the receiver of the outbox that posts statuses.
type hostReceiver struct{ *Sender }

// IsDue throttles the statuses of one commit and context.
func (r hostReceiver) IsDue(status Status) bool { return r.getEntry(status.key()).isDue(time.Now()) }

// Deliver posts statuses of one commit in one request, and notes the result in their entries.
func (r hostReceiver) Deliver(ctx context.Context, statuses []Status) (err error) {
	now := time.Now()
	if next, canBatch := r.next.(BatchPoster); canBatch {
		err = next.PostAll(ctx, statuses)
	} else {
		err = r.next.Post(ctx, statuses[0])
	}

	r.store.Lock()
	defer r.store.Unlock()
	maps.DeleteFunc(r.failedChecks, func(_ key, old failure) bool { return now.Sub(old.at) > maxRetryAge })

	for _, status := range statuses {
		k := status.key()
		e := r.getEntry(k)
		delete(r.failedChecks, k)

		switch {
		case err == nil:
			r.setEntry(k, e.afterPosting(status, now))
		case errors.Is(err, ErrTooSoon) && e.Queued != nil:
			e.PendingAfter = now.Add(tooSoonDelay)
			r.setEntry(k, e)
		case status.MergeCheck && !errors.Is(err, ErrTooSoon):
			r.failedChecks[k] = failure{at: now, err: err}
		}
	}

	switch {
	case errors.Is(err, ErrTooSoon):
		return outbox.ErrTooSoon
	case errors.Is(err, ErrRejected):
		return fmt.Errorf("%w: %w", outbox.ErrRejected, err)
	}
	return err
}

// Lost logs a status that was given up, and makes its entry say what the commit still shows.
func (r hostReceiver) Lost(status Status, cause error) {
	r.log.Warn("cannot post a commit status; giving up on it", "commit", status.Commit, "context", status.Context, "error", cause)

	if e := r.getEntry(status.key()); e.Queued == nil || *e.Queued == status {
		r.setEntry(status.key(), e.withoutQueued())
	}
}
