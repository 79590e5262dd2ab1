package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/rollouts"
)

const (
	// maxQueued limits the queue of each receiver. After a long outage, a receiver gets only the newest notices.
	maxQueued = 100
	// The delay between attempts doubles from initialBackoff up to maxBackoff. A notice is dropped after maxRetryAge.
	initialBackoff = time.Second
	maxBackoff     = 5 * time.Minute
	maxRetryAge    = 24 * time.Hour
	// sendTimeout limits one attempt. shutdownTimeout limits the final round of deliveries when the service stops.
	sendTimeout     = 10 * time.Second
	shutdownTimeout = 10 * time.Second
)

// A Receiver delivers notices to one destination. Its errors contain no secrets.
type Receiver interface {
	// Service returns the type of the receiver, such as "slack".
	Service() string
	// Send makes one attempt. The error wraps [ErrRefused] if retrying cannot help.
	Send(ctx context.Context, n Notice) error
}

// ErrRefused means that a receiver has rejected a notice permanently.
var ErrRefused = errors.New("refused")

// Config configures a [Notifier].
type Config struct {
	Receivers []Receiver
	// State stores each cluster's unresolved problems (its open incidents) and the undelivered notifications across restarts.
	State *state.Document
	// PageURL, if set, returns the URL of the web UI's page for a cluster and a commit.
	PageURL func(cluster, commit string) string
	// Rollout, if set, returns the cluster's latest rollout, or a zero record if it has none.
	Rollout func(cluster string) rollouts.Record
	// OnResult, if set, is called once for each notice and receiver, when the notice has been sent, has failed for good or was
	// dropped from a full queue. It must not call the Notifier.
	OnResult func(service string, sent bool)
	Log      *slog.Logger
}

// A Notifier queues and delivers notifications. It is safe for concurrent use, but only one [Notifier.Run] may be active.
type Notifier struct {
	cfg  Config
	wake chan struct{} // signals Run that a notice was queued

	mu    sync.Mutex
	saved savedState
}

// New returns a Notifier with the state that an earlier process saved. It drops the queues of receivers that are no longer
// configured.
func New(cfg Config) *Notifier {
	if cfg.OnResult == nil {
		cfg.OnResult = func(string, bool) {}
	}

	restored := loadState(cfg.State, cfg.Log)
	var keys []string
	for i, receiver := range cfg.Receivers {
		keys = append(keys, outboxKey(i, receiver))
	}
	maps.DeleteFunc(restored.Outbox, func(key string, _ []queuedNotice) bool { return !slices.Contains(keys, key) })

	return &Notifier{cfg: cfg, wake: make(chan struct{}, 1), saved: restored}
}

// Observe must be called with every new status of a cluster. It queues a notification for each event that the status reveals,
// such as a new problem or a recovery, and returns the events. It saves the queue, but does not wait for delivery.
func (n *Notifier) Observe(s status.Status) []status.Event {
	halted := n.findHaltedRollout(s)

	n.mu.Lock()
	defer n.mu.Unlock()

	incidents, wasOpen := n.saved.Clusters[s.Name]
	events := incidents.Observe(s, time.Now())
	if incidents.IsZero() && !wasOpen {
		return events
	}

	n.saved.Clusters[s.Name] = incidents
	if incidents.IsZero() {
		delete(n.saved.Clusters, s.Name)
	}

	for _, event := range events {
		notice := newNotice(s.Name, event)
		notice.Commit = s.Commit
		if event.Kind == status.EventHalted {
			notice.Rollout = halted
		}
		if n.cfg.PageURL != nil && s.Name != status.ReviewsName {
			notice.URL = n.cfg.PageURL(s.Name, s.Commit)
		}
		n.enqueue(notice)
	}

	n.saveState()
	return events
}

// ResolveFailures queues a recovery for each failed reconcile that has been notified. See [status.Incidents.ResolveFailures].
func (n *Notifier) ResolveFailures() {
	n.mu.Lock()
	defer n.mu.Unlock()

	for _, cluster := range slices.Sorted(maps.Keys(n.saved.Clusters)) {
		incidents := n.saved.Clusters[cluster]
		for _, event := range incidents.ResolveFailures(time.Now()) {
			n.enqueue(newNotice(cluster, event))
		}
		n.saved.Clusters[cluster] = incidents
	}
	n.saveState()
}

func newNotice(cluster string, event status.Event) Notice {
	return Notice{
		Cluster:  cluster,
		Kind:     event.Kind,
		Code:     event.Code,
		Sentence: event.Cause,
		Remedy:   event.Remedy,
		Since:    event.Since,
		Over:     event.Resolved,
	}
}

// Send queues a notification that does not follow from a status, and sets its URL. It does not detect duplicates.
func (n *Notifier) Send(notice Notice) {
	if n.cfg.PageURL != nil {
		notice.URL = n.cfg.PageURL(notice.Cluster, notice.Commit)
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.enqueue(notice)
	n.saveState()
}

// findHaltedRollout returns the cluster's rollout if it has halted, and otherwise zero.
func (n *Notifier) findHaltedRollout(s status.Status) Rollout {
	if !s.Operation.Halted || n.cfg.Rollout == nil {
		return Rollout{}
	}

	record := n.cfg.Rollout(s.Name)
	if record.State != rollouts.Halted {
		return Rollout{}
	}
	return summarizeRollout(record)
}

// Forget drops the open incidents of a cluster that is no longer managed.
func (n *Notifier) Forget(cluster string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.saved.Clusters, cluster)
	n.saveState()
}

// enqueue adds a notice to the queue of each receiver, and wakes Run. A full queue drops its oldest notice. n.mu must be locked.
func (n *Notifier) enqueue(notice Notice) {
	for i, receiver := range n.cfg.Receivers {
		key := outboxKey(i, receiver)
		queue := append(n.saved.Outbox[key], queuedNotice{Notice: notice, Queued: time.Now()})
		if len(queue) > maxQueued {
			n.cfg.Log.Warn("the notification queue is full; dropping the oldest",
				"service", receiver.Service(),
				"cluster", queue[0].Notice.Cluster,
				"kind", queue[0].Notice.Kind,
			)
			n.cfg.OnResult(receiver.Service(), false)
			queue = queue[1:]
		}
		n.saved.Outbox[key] = queue
	}

	select {
	case n.wake <- struct{}{}:
	default: // Run has been woken already
	}
}

// saveState saves the incidents and the queues, and only logs a failure. n.mu must be locked.
func (n *Notifier) saveState() {
	if err := n.cfg.State.Save(n.saved); err != nil {
		n.cfg.Log.Warn("a restart may send notifications again, or not at all", "error", fmt.Errorf("save what was notified: %w", err))
	}
}

// outboxKey returns the key of the i-th receiver's queue, such as "slack 1". It does not use the URL, which is a secret.
func outboxKey(i int, r Receiver) string { return fmt.Sprintf("%s %d", r.Service(), i+1) }
