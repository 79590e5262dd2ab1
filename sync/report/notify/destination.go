package notify

import (
	"context"

	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/state/outbox"
)

// openQueue opens the queue of one route, with the notices that an earlier process saved for it. n.store must be locked.
func (n *Notifier) openQueue(key, service string) *outbox.Queue[Notice] {
	var saved []outbox.Message[Notice]
	for _, queued := range n.saved.Outbox[key] {
		saved = append(saved, outbox.Message[Notice]{Content: queued.Notice, Queued: queued.Queued})
	}

	return outbox.Open(n.cfg.Outbox, n.store, destination{notifier: n, key: key, service: service}, outbox.Policy{
		Name:       "notifications",
		Capacity:   maxQueued,
		InOrder:    true, // so that a recovery is never reported before its incident
		MinBackoff: initialBackoff,
		MaxBackoff: maxBackoff,
		MaxAge:     maxRetryAge,
	}, saved)
}

// A destination is the receiver of the outbox for one route.
type destination struct {
	notifier     *Notifier
	key, service string
}

// findReceiver returns the route's receiver as it is configured now, because its address may have been rotated. It returns nil if
// the route was removed.
func (d destination) findReceiver() Receiver {
	d.notifier.store.Lock()
	defer d.notifier.store.Unlock()

	for i, route := range d.notifier.currentRoutes() {
		if outboxKey(i, route) == d.key {
			return route.Receiver
		}
	}
	return nil
}

// Deliver sends one notice.
func (d destination) Deliver(ctx context.Context, batch []Notice) error {
	notice := batch[0]
	receiver := d.findReceiver()
	if receiver == nil {
		return nil // its queue has just been dropped
	}

	// A shutdown does not cancel an attempt that has started, or the notice would be sent twice.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sendTimeout)
	defer cancel()
	watchdog.Heartbeat(ctx)

	cfg := &d.notifier.cfg
	if err := receiver.Send(ctx, notice); err != nil {
		cfg.Log.Warn("a notification was not sent", "service", d.service, "cluster", notice.Cluster, "kind", notice.Kind, "error", err)
		return err
	}
	cfg.OnResult(d.service, true)
	return nil
}

// Lost logs and counts a notice that was given up.
func (d destination) Lost(notice Notice, cause error) {
	cfg := &d.notifier.cfg
	cfg.Log.Warn("giving up on a notification", "service", d.service, "cluster", notice.Cluster, "kind", notice.Kind, "error", cause)
	cfg.OnResult(d.service, false)
}
