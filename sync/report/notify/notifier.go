package notify

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/sync/status"
)

const (
	// maxQueued limits the queue of each receiver. After a long outage, a receiver gets only the newest notices.
	maxQueued = 100
	// The delay between attempts doubles from initialBackoff up to maxBackoff. A notice is dropped after maxRetryAge.
	initialBackoff = time.Second
	maxBackoff     = 5 * time.Minute
	maxRetryAge    = 24 * time.Hour
	// sendTimeout limits one attempt.
	sendTimeout = 10 * time.Second
)

// A Receiver delivers notices to one destination. Its errors contain no secrets.
type Receiver interface {
	// Service returns the type of the receiver, such as "slack".
	Service() string
	// Send makes one attempt. The error wraps [outbox.ErrRejected] if retrying cannot help.
	Send(ctx context.Context, n Notice) error
}

// Config configures a [Notifier].
type Config struct {
	Routes []Route
	// Reread, if set, is called before a notice is queued or sent. It returns the routes, if they have changed since its last call.
	Reread func() (routes []Route, hasChanged bool)
	// Environment, if set, returns the name of a cluster's environment, or "" if it is in none. isKnown is false while that cannot
	// be read. It must not call the Notifier.
	Environment func(cluster string) (name string, isKnown bool)
	// State stores each cluster's unresolved problems (its open incidents) and the undelivered notifications across restarts.
	State *state.Document
	// Outbox delivers the notices.
	Outbox *outbox.Outbox
	// Journal, if set, gets each event of a cluster once.
	Journal Journal
	// PageURL, if set, returns the URL of the web UI's page for a cluster and a commit.
	PageURL func(cluster, commit string) string
	// Rollout, if set, returns the cluster's latest rollout, or a zero record if it has none.
	Rollout func(cluster string) rollouts.Record
	// OnResult, if set, is called once for each notice and receiver, when the notice has been sent, has failed for good or was
	// dropped from a full queue. It must not call the Notifier.
	OnResult func(service string, sent bool)
	Log      *slog.Logger
}

// A Notifier decides who is notified of what, and hands the notices to the outbox. It is safe for concurrent use.
type Notifier struct {
	cfg Config

	// store guards cfg.Routes and the fields below.
	store *outbox.Store
	saved savedState
	// queues has the queue of each route, by its [outboxKey].
	queues map[string]*outbox.Queue[Notice]
	// journal has the events that cfg.Journal lacks.
	journal *outbox.Queue[status.Occurrence]
	// warned has the lines whose unknown environments this process has reported, by [Route.Source].
	warned map[string]bool
}

// New returns a Notifier with the state that an earlier process saved. It drops the queues of receivers that are no longer
// configured.
func New(cfg Config) *Notifier {
	if cfg.OnResult == nil {
		cfg.OnResult = func(string, bool) {}
	}
	if cfg.Environment == nil {
		cfg.Environment = func(string) (string, bool) { return "", true }
	}

	n := &Notifier{cfg: cfg, saved: loadState(cfg.State), queues: map[string]*outbox.Queue[Notice]{}, warned: map[string]bool{}}
	n.store = outbox.NewStore(cfg.State, n.withQueues)

	n.store.Lock()
	defer n.store.Unlock()
	n.currentRoutes()
	n.journal = n.openJournalQueue()
	n.saved.Outbox, n.saved.Unrecorded = nil, nil // the queues have taken these
	return n
}

// withQueues returns the state to save. n.store must be locked.
func (n *Notifier) withQueues() savedState {
	saved := n.saved
	saved.Unrecorded = n.journal.Contents()
	saved.Outbox = map[string][]queuedNotice{}
	for key, queue := range n.queues {
		for _, message := range queue.Messages() {
			saved.Outbox[key] = append(saved.Outbox[key], queuedNotice{Notice: message.Content, Queued: message.Queued})
		}
	}
	return saved
}

// currentRoutes returns the routes as they are configured now, and drops the queues of all other receivers. A receiver whose address has
// been rotated keeps its queue. n.store must be locked.
func (n *Notifier) currentRoutes() []Route {
	if n.cfg.Reread != nil {
		if routes, hasChanged := n.cfg.Reread(); hasChanged {
			n.cfg.Routes = routes
		}
	}

	var keys []string
	for i, route := range n.cfg.Routes {
		key := outboxKey(i, route)
		keys = append(keys, key)
		if n.queues[key] == nil {
			n.queues[key] = n.openQueue(key, route.Service())
		}
	}

	for key, queue := range n.queues {
		if !slices.Contains(keys, key) {
			queue.Close()
			delete(n.queues, key)
		}
	}
	return n.cfg.Routes
}

// Observe must be called with every new status of a cluster. It queues each event that the status reveals, such as a new problem or a
// recovery, for the receivers and the journal, and returns the events. It saves the queues, but does not wait for delivery.
func (n *Notifier) Observe(s status.Status) []status.Event {
	latest := n.findLatestRollout(s)

	n.store.Lock()
	defer n.store.Unlock()

	place := n.place(s.Name) // also without an event, so that it is known when the manifests no longer are
	incidents, wasOpen := n.saved.Clusters[s.Name]
	events := incidents.Observe(s, time.Now())
	if incidents.IsZero() && !wasOpen {
		return events
	}

	for _, event := range events {
		notice := newNotice(s.Name, place, event)
		notice.Commit = s.Commit
		if event.Kind != status.EventRecovered {
			notice.setCauses(s.CausesOf(event.MessageID))
		}
		if event.Kind == status.EventHalted {
			notice.Commit = cmp.Or(s.Operation.HaltedBy, s.Commit)
			notice.Rollout = summarizeHalt(latest, notice.Commit)
		}
		notice.URL = n.pageURL(notice)
		n.enqueueEvent(notice, event.Ends)
		n.enqueueForJournal(s.Name, notice.Commit, event)
	}

	n.saved.Clusters[s.Name] = incidents
	if incidents.IsZero() {
		delete(n.saved.Clusters, s.Name)
		delete(n.saved.Problems, s.Name)
	}
	n.saveState()
	return events
}

// ResolveFailures queues a recovery for each failed reconcile that has been notified. See [status.Incidents.ResolveFailures].
func (n *Notifier) ResolveFailures() {
	n.store.Lock()
	defer n.store.Unlock()

	for _, cluster := range slices.Sorted(maps.Keys(n.saved.Clusters)) {
		incidents := n.saved.Clusters[cluster]
		for _, event := range incidents.ResolveFailures(time.Now()) {
			notice := newNotice(cluster, n.place(cluster), event)
			notice.URL = n.pageURL(notice)
			n.enqueueEvent(notice, event.Ends)
		}
		n.saved.Clusters[cluster] = incidents
	}
	n.saveState()
}

// ResolveRemoval queues the recovery of a cluster that has been handed back. See [status.Incidents.ResolveRemoval].
func (n *Notifier) ResolveRemoval(cluster, commit string) {
	n.store.Lock()
	defer n.store.Unlock()

	incidents := n.saved.Clusters[cluster]
	event, wasReported := incidents.ResolveRemoval(time.Now())
	if !wasReported {
		return
	}

	notice := newNotice(cluster, n.place(cluster), event)
	notice.Commit = commit
	notice.URL = n.pageURL(notice)
	n.enqueueEvent(notice, event.Ends)
	n.enqueueForJournal(cluster, commit, event)

	n.saved.Clusters[cluster] = incidents
	n.saveState()
}

func newNotice(cluster string, place placement, event status.Event) Notice {
	return Notice{
		Cluster:   cluster,
		Placement: place,
		Kind:      event.Kind,
		Code:      event.Code,
		Sentence:  event.Cause,
		Remedy:    event.Remedy,
		MessageID: event.MessageID,
		Who:       event.Who,
		Since:     event.Since,
		Over:      event.Resolved,
	}
}

// Send queues a notification that does not follow from a change of status, and sets its URL. It does not detect duplicates.
func (n *Notifier) Send(notice Notice) {
	n.store.Lock()
	defer n.store.Unlock()

	notice.Placement = n.place(notice.Cluster)
	notice.URL = n.pageURL(notice)
	n.enqueueSelected(notice)
	n.saveState()
}

// SendCorrection queues a notification if the reconcile that has ended in s has corrected drift.
func (n *Notifier) SendCorrection(s status.Status) {
	corrected := s.Reconcile.CorrectedDrift
	if !corrected.IsSet() {
		return
	}

	n.Send(Notice{
		Cluster:  s.Name,
		Commit:   s.Commit,
		Kind:     Corrected,
		Code:     corrected.Code,
		Sentence: corrected.Cause(),
		Remedy:   corrected.Remedy(),
		Since:    corrected.Since,
	})
}

func (n *Notifier) pageURL(notice Notice) string {
	if n.cfg.PageURL == nil || notice.Cluster == status.ReviewsName {
		return ""
	}
	return n.cfg.PageURL(notice.Cluster, notice.Commit)
}

// findLatestRollout returns the cluster's latest rollout if its status has a halt, and otherwise zero.
func (n *Notifier) findLatestRollout(s status.Status) rollouts.Record {
	if !s.Operation.Halted || n.cfg.Rollout == nil {
		return rollouts.Record{}
	}
	return n.cfg.Rollout(s.Name)
}

// Forget drops the open incidents of a cluster that is no longer managed.
func (n *Notifier) Forget(cluster string) {
	n.store.Lock()
	defer n.store.Unlock()
	delete(n.saved.Clusters, cluster)
	delete(n.saved.Problems, cluster)
	delete(n.saved.Environments, cluster)
	delete(n.saved.Announced, cluster)
	n.saveState()
}

// enqueue adds to the queue of each route the notice that choose returns for it, if any. n.store must be locked.
func (n *Notifier) enqueue(choose func(Route) (Notice, bool)) {
	for i, route := range n.currentRoutes() {
		// A misspelled environment must not silence the one that was meant.
		if n.warned[route.Source] {
			route.Selector.Environments = nil
		}

		notice, isDue := choose(route)
		if !isDue {
			continue
		}

		queue := n.queues[outboxKey(i, route)]
		queue.Add(outbox.Message[Notice]{Content: notice})
		queue.Wake()
	}
}

// saveState saves the incidents and the queues, and only logs a failure. n.store must be locked.
func (n *Notifier) saveState() {
	if err := n.store.SaveNow(); err != nil {
		n.cfg.Log.Warn("a restart may send notifications again, or not at all", "error", fmt.Errorf("save what was notified: %w", err))
	}
}

// outboxKey returns the key of the i-th receiver's queue, such as "slack 1". It does not use the URL, which is a secret.
func outboxKey(i int, r Receiver) string { return fmt.Sprintf("%s %d", r.Service(), i+1) }
