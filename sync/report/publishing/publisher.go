// Package publishing sends the status of each cluster to all of its outputs.
//
// Reconciles and health probes hand their results to a [Publisher]. stored.go keeps a copy in the cluster's state store, and
// repository.go publishes the problems that are about no single cluster. Commit statuses are in package commits.
package publishing

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/report/metrics"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/state/leader"
	"github.com/quorate/quorate/sync/status"
)

// Config has the outputs of a [Publisher].
type Config struct {
	Board    *web.Board
	Metrics  *metrics.Metrics
	Notifier *notify.Notifier
	Log      *slog.Logger
	// Access opens the state stores, and Elector names this service in them.
	Access  *access.Provider
	Elector *leader.Elector
	// Service describes this service in the status of each cluster that it manages.
	Service status.Service
}

// A Publisher stores the current status of each cluster. It sends every change to the UI, the metrics, the notifier, the
// log and the state store, so that they all agree. It is safe for concurrent use.
type Publisher struct {
	cfg Config

	mu       sync.Mutex
	clusters map[string]*publication
	// failedPolls counts the consecutive failed polls of Git, and pollError is the last error.
	failedPolls int
	pollError   error
	// refusal is why the head of the branch is not applied, or zero if it is.
	refusal condition.Condition
	// damaged has the service's documents that were kept aside.
	damaged []condition.Condition
}

// New returns a Publisher that has no status yet.
func New(cfg Config) *Publisher { return &Publisher{cfg: cfg, clusters: map[string]*publication{}} }

// Facts are what a reconcile has found out besides the status.
type Facts struct {
	// Began is when the reconcile began.
	Began time.Time
	// Commit is the one that was reconciled, and LastChange the one that has last changed the manifests, if that is known.
	Commit, LastChange web.Commit
	// Digest is the hash of the cluster's manifests, or empty if they are not valid.
	Digest string
	// MonitorOnly is set if the cluster's manifests have left the repository.
	MonitorOnly bool
	// Store is where the status is stored. It is zero unless the reconcile had the cluster's lease.
	Store leader.Location
}

// A publication is the published status of one cluster. Its lock ensures that the outputs receive updates in order.
type publication struct {
	mu     sync.Mutex
	status status.Status
	Facts
	// paused is set if the last reconcile found the cluster paused.
	paused bool
	// storedKey identifies the status that was last written to the state store.
	storedKey storedStatusKey
}

// getOrCreate returns the publication of a cluster.
func (p *Publisher) getOrCreate(cluster string) *publication {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.clusters[cluster] == nil {
		p.clusters[cluster] = &publication{status: status.NotReconciled(cluster)}
	}
	return p.clusters[cluster]
}

// updateAndPublish applies change to the publication of a cluster, and sends the resulting status to all outputs.
func (p *Publisher) updateAndPublish(ctx context.Context, cluster string, change func(*publication)) {
	entry := p.getOrCreate(cluster)
	failure := p.repositoryFailure()
	entry.mu.Lock()
	defer entry.mu.Unlock()
	change(entry)

	current := entry.status.WithRepositoryFailure(failure)
	events := p.cfg.Notifier.Observe(current) // a refused head is notified once, and not for each cluster
	current = current.WithDriftFirst().WithRefusedHead(p.currentRefusal())
	current.Notices = slices.Concat(p.listDamaged(), current.Notices)
	current.Service = p.cfg.Service
	if entry.MonitorOnly {
		current.Service = p.cfg.Service.AfterRemoval()
	}

	p.cfg.Board.SetStatus(current, entry.Commit, entry.LastChange)
	if current.Reconcile.Deleted {
		p.cfg.Metrics.Forget(cluster)
	} else {
		p.cfg.Metrics.SetStatus(current)
	}

	for _, event := range events {
		p.logEvent(ctx, current, event)
	}
	p.writeToStateStore(ctx, entry, current)
}

// SetReconciled publishes the status of a reconcile.
func (p *Publisher) SetReconciled(ctx context.Context, next status.Status, facts Facts) {
	p.updateAndPublish(ctx, next.Name, func(entry *publication) {
		entry.Facts = facts
		entry.paused = next.Reconcile.Paused
		entry.replaceStatus(next)
	})
	p.cfg.Notifier.SendDue(next)
	p.cfg.Board.AnswerCheck(next.Name, facts.Began)
}

// replaceStatus stores the status of a reconcile. It keeps the previous region and Kubernetes version if a failed reconcile could
// not determine them, and the previous health if that is newer.
func (entry *publication) replaceStatus(next status.Status) {
	last := entry.status
	if next.Kubernetes == "" {
		next.Region = last.Region
		next.Kubernetes = last.Kubernetes
	}
	if next.Health.ObservedAt.IsZero() || next.Health.ObservedAt.Before(last.Health.ObservedAt) {
		next = next.WithHealth(last.Health)
	}

	// The other fields would keep the whole plan in memory.
	next.Reconcile = status.Reconcile{
		Deleted:  next.Reconcile.Deleted,
		Finished: next.Reconcile.Finished,
		Change:   status.Change{AdmittedDone: next.Reconcile.Change.AdmittedDone},
	}
	entry.status = next
}

// SetHealth publishes the result of a health probe. It reports whether the health state or the quorum has changed.
func (p *Publisher) SetHealth(ctx context.Context, cluster string, report health.Report) (changed bool) {
	p.updateAndPublish(ctx, cluster, func(entry *publication) {
		before := entry.status.Health
		entry.status = entry.status.WithHealth(report)
		changed = !before.ObservedAt.IsZero() && !before.HasSameState(entry.status.Health)
	})
	return changed
}

// Republish publishes the status of a cluster again, because some notifications are sent only once a problem has lasted for a
// while. It returns when the health was last observed.
func (p *Publisher) Republish(ctx context.Context, cluster string) (observedAt time.Time) {
	p.updateAndPublish(ctx, cluster, func(entry *publication) { observedAt = entry.status.Health.ObservedAt })
	return observedAt
}

// ExpireHealth publishes the status of a cluster again, with its health as Unknown if that is older than maxAge.
func (p *Publisher) ExpireHealth(ctx context.Context, cluster string, maxAge time.Duration) {
	p.updateAndPublish(ctx, cluster, func(entry *publication) {
		if !entry.status.Health.ObservedAt.IsZero() {
			entry.status = entry.status.WithHealth(entry.status.Health.Expire(p.cfg.Access.Now(), maxAge))
		}
	})
}

// Clear is called when the service stops being active, so that no output keeps showing an old health as current.
// No reconcile or probe may be running.
func (p *Publisher) Clear() {
	for name, entry := range p.clusters {
		p.cfg.Metrics.Forget(name)
		p.cfg.Board.SetStatus(status.NotReconciled(name), entry.Commit, entry.LastChange)
	}
}

// Forget drops a cluster that is no longer managed from the metrics, the notifier and the Publisher.
func (p *Publisher) Forget(cluster string) {
	p.cfg.Metrics.Forget(cluster)
	p.cfg.Notifier.Forget(cluster)

	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.clusters, cluster)
}

// eventLevels has the log levels of the events that are not warnings.
var eventLevels = map[status.EventKind]slog.Level{
	status.EventDown:      slog.LevelError,
	status.EventRecovered: slog.LevelInfo,
}

func (p *Publisher) logEvent(ctx context.Context, current status.Status, event status.Event) {
	level, known := eventLevels[event.Kind]
	if !known {
		level = slog.LevelWarn
	}
	p.cfg.Log.Log(ctx, level, "status changed",
		"cluster", current.Name,
		"event", event.Kind,
		"health", current.Health.State,
		"sync", current.Sync,
		"cause", event.Cause,
		"remedy", event.Remedy,
		"code", event.Code,
	)
}
