package notify

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/watchdog"
)

// Run delivers queued notices until ctx is canceled, and then makes a final round within shutdownTimeout. Notices that are still
// undelivered stay saved for the next process.
func (n *Notifier) Run(ctx context.Context) {
	backoff := initialBackoff
	for ctx.Err() == nil {
		var retry <-chan time.Time // stays nil, and never fires, if all queues are empty
		if hasPending := n.deliverAll(ctx); hasPending {
			retry = time.After(backoff)
			backoff = min(2*backoff, maxBackoff)
		} else {
			backoff = initialBackoff
		}

		select {
		case <-n.wake: // a new notice does not wait for the backoff of an unreachable receiver
		case <-retry:
		case <-ctx.Done():
		}
	}

	shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	n.deliverAll(shutdownCtx)
}

// deliverAll delivers to all receivers concurrently, and reports whether any notice is still queued.
func (n *Notifier) deliverAll(ctx context.Context) (hasPending bool) {
	n.mu.Lock()
	routes := n.currentRoutes()
	n.mu.Unlock()

	var wg sync.WaitGroup
	for i, route := range routes {
		wg.Go(func() { n.deliverTo(ctx, route, outboxKey(i, route)) })
	}
	wg.Wait()

	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.saved.Outbox) > 0
}

// deliverTo sends one receiver's queue in order. It stops at the first notice that must be retried, so that a recovery is never
// reported before its incident.
func (n *Notifier) deliverTo(ctx context.Context, receiver Receiver, key string) {
	ctx, task := watchdog.Begin(ctx, "notifications")
	defer task.End()

	n.mu.Lock()
	queue := slices.Clone(n.saved.Outbox[key])
	n.mu.Unlock()

	for _, queued := range queue {
		// A shutdown does not cancel an attempt that has started.
		attemptCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sendTimeout)
		watchdog.Heartbeat(attemptCtx)
		err := receiver.Send(attemptCtx, queued.Notice)
		cancel()

		if err != nil {
			givenUp := errors.Is(err, ErrRefused) || time.Since(queued.Queued) > maxRetryAge
			n.cfg.Log.Warn("a notification was not sent",
				"service", receiver.Service(),
				"cluster", queued.Notice.Cluster,
				"kind", queued.Notice.Kind,
				"givenUp", givenUp,
				"error", err,
			)
			if !givenUp {
				return
			}
		}

		isSent := err == nil
		n.cfg.OnResult(receiver.Service(), isSent)
		n.dequeue(queued, key)
		if ctx.Err() != nil {
			return
		}
	}
}

// dequeue removes a notice from a receiver's queue. If the process is killed between sending and this call, the notice is sent
// twice.
func (n *Notifier) dequeue(queued queuedNotice, key string) {
	n.mu.Lock()
	defer n.mu.Unlock()

	isSame := func(other queuedNotice) bool { return reflect.DeepEqual(other.Notice, queued.Notice) }
	n.saved.Outbox[key] = slices.DeleteFunc(n.saved.Outbox[key], isSame)
	if len(n.saved.Outbox[key]) == 0 {
		delete(n.saved.Outbox, key)
	}
	n.saveState()
}
