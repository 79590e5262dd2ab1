package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/quorate/quorate/internal/watchdog"
)

// maxFailures is the number of failed attempts after which a round ends, in a queue that is not in order.
const maxFailures = 3

var errHanging = errors.New("the receiver did not answer the last time")

// Send delivers what is due before it returns, so that its effects are in the order of the calls. It leaves that to the outbox
// while many senders are active, and while the receiver hangs. The message with the ID lead, if any, goes first.
//
// An error that wraps [ErrDeferred] means that a message stays queued. Any other means that one was lost.
func (q *Queue[M]) Send(ctx context.Context, sender, lead string) error {
	if q.outbox.window.collect(sender) {
		return nil
	}
	if q.isHanging() {
		q.Wake()
		return fmt.Errorf("%w: %w", ErrDeferred, errHanging)
	}
	return q.deliver(ctx, lead)
}

// Flush delivers what is due. Its errors are those of [Queue.Send].
func (q *Queue[M]) Flush(ctx context.Context) error { return q.deliver(ctx, "") }

// Wake has the outbox deliver what is due, without waiting for the end of a backoff. It does not block.
func (q *Queue[M]) Wake() { signal(q.wake) }

func (q *Queue[M]) isHanging() bool { return q.hangs.Load() }
func (q *Queue[M]) isDirect() bool  { return q.policy.Direct }

func (q *Queue[M]) isEmpty() bool {
	q.store.Lock()
	defer q.store.Unlock()
	return len(q.messages) == 0
}

// run delivers and retries until ctx ends or the queue is closed.
func (q *Queue[M]) run(ctx context.Context) {
	backoff := workqueue.NewTypedItemExponentialFailureRateLimiter[string](q.policy.MinBackoff, q.policy.MaxBackoff)
	for ctx.Err() == nil {
		q.deliverInBackground(ctx)

		// An empty queue is checked again too, for what a call of Send leaves behind.
		delay := backoff.When(q.policy.Name)
		if q.isEmpty() {
			backoff.Forget(q.policy.Name)
			delay = q.policy.MaxBackoff
		}

		select {
		case <-q.wake:
		case <-time.After(delay):
		case <-q.closed:
			return
		case <-ctx.Done():
		}
	}
}

func (q *Queue[M]) deliverInBackground(ctx context.Context) {
	if q.isEmpty() {
		return
	}

	ctx, task := watchdog.Begin(ctx, q.policy.Name)
	defer task.End()

	if q.policy.IsHeld == nil || !q.policy.IsHeld(ctx) {
		_ = q.Flush(ctx) // the receiver has seen each failure, and is told of each loss
	}
}

// deliver makes one round of attempts.
func (q *Queue[M]) deliver(ctx context.Context, lead string) error {
	if err := q.delivering.LockContext(ctx); err != nil {
		if errors.Is(err, context.DeadlineExceeded) {
			q.hangs.Store(true) // the attempt in progress may last much longer
		}
		return fmt.Errorf("%w: %w", ErrDeferred, err)
	}
	defer q.delivering.Unlock()

	var errs []error
	failures := 0
	for _, ids := range q.planBatches(lead) {
		err := q.attempt(ctx, ids)
		errs = append(errs, err)

		if errors.Is(err, ErrDeferred) {
			failures++
			if q.policy.InOrder || ids[0] == lead || failures == maxFailures {
				break
			}
		}
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(errs...)
}

// planBatches returns the IDs of the queued messages, with one list for each attempt.
func (q *Queue[M]) planBatches(lead string) (batches [][]string) {
	q.store.Lock()
	defer q.store.Unlock()

	messages := slices.Clone(q.messages)
	if !q.policy.InOrder {
		// A round ends after a few failures. What has failed goes last, so that it cannot keep the rest from being tried.
		slices.SortStableFunc(messages, func(a, b *Message[M]) int { return a.failedAt.Compare(b.failedAt) })
		if i := slices.Index(messages, q.byID[lead]); i > 0 {
			messages = slices.Concat(messages[i:i+1], messages[:i], messages[i+1:])
		}
	}

	batchOf := map[string]int{}
	for _, message := range messages {
		if i, found := batchOf[message.Group]; found && len(batches[i]) < q.policy.BatchSize {
			batches[i] = append(batches[i], message.ID)
			continue
		}
		batchOf[message.Group] = len(batches)
		batches = append(batches, []string{message.ID})
	}
	return batches
}

// takeDue returns the messages that have these IDs now, and are due. Others may have replaced those of the plan.
func (q *Queue[M]) takeDue(ids []string) (due []*Message[M], contents []M) {
	q.store.Lock()
	defer q.store.Unlock()

	throttler, isThrottled := q.receiver.(Throttler[M])
	for _, id := range ids {
		if message := q.byID[id]; message != nil && (!isThrottled || throttler.IsDue(message.Content)) {
			due = append(due, message)
			contents = append(contents, message.Content)
		}
	}
	return due, contents
}

// attempt delivers one batch, and removes the messages that were delivered or are given up.
func (q *Queue[M]) attempt(ctx context.Context, ids []string) error {
	batch, contents := q.takeDue(ids)
	if len(batch) == 0 {
		return nil
	}

	watchdog.Heartbeat(ctx)
	began := time.Now()
	err := q.receiver.Deliver(ctx, contents)
	q.hangs.Store(err != nil && time.Since(began) >= patience)
	if errors.Is(err, ErrTooSoon) {
		return nil
	}

	q.store.Lock()
	defer q.store.Unlock()

	var deferred, lost error
	for _, message := range batch {
		isTooOld := q.policy.MaxAge > 0 && began.Sub(message.Queued) >= q.policy.MaxAge
		if err != nil && !errors.Is(err, ErrRejected) && !isTooOld {
			message.failedAt = began
			deferred = fmt.Errorf("%w: %w", ErrDeferred, err)
			continue
		}

		if err != nil {
			q.receiver.Lost(message.Content, err)
			lost = fmt.Errorf("gave up: %w", err)
		}
		// A newer message may have taken its place during the attempt, and must stay.
		if q.byID[message.ID] == message {
			q.Remove(message.ID)
		}
	}
	if deferred != nil && lost == nil {
		return deferred
	}

	saveErr := q.store.Save()
	if saveErr != nil {
		saveErr = fmt.Errorf("save the queue of %s: %w", q.policy.Name, saveErr)
	}
	return errors.Join(lost, deferred, saveErr)
}
