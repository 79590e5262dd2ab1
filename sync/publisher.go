package sync

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/web"
)

// A publisher has the current status of each cluster of a ref. It hands every change to the UI, the metrics, the notifier,
// the log, the audit log and the state store, so that they agree.
type publisher struct {
	repo *repository

	mu       sync.Mutex
	clusters map[string]*publication
	// failedPolls counts the polls of Git in a row that failed, and pollError is the last error.
	failedPolls int
	pollError   error
}

// A publication is the status of one cluster. Its lock keeps the outputs in order.
type publication struct {
	mu     sync.Mutex
	status status.Status
	commit web.Commit
	// digest and paused are those of [status.Stored].
	digest string
	paused bool
	// store is the cluster whose state store gets the status; zero unless the last reconcile had its lease.
	store desired.Cluster
	// storedKey stands for the status that is there.
	storedKey string
}

func newPublisher(r *repository) *publisher {
	return &publisher{repo: r, clusters: map[string]*publication{}}
}

// find returns the publication of a cluster, and why Git cannot be read. A single failed poll does not count.
func (p *publisher) find(cluster string) (_ *publication, repositoryFailure condition.Condition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.clusters[cluster] == nil {
		p.clusters[cluster] = &publication{status: status.NotReconciled(cluster)}
	}
	if p.failedPolls > 1 {
		repositoryFailure = condition.Of(condition.RepositoryUnreachable, "why", p.pollError)
	}
	return p.clusters[cluster], repositoryFailure
}

func (p *publisher) current(cluster string) status.Status {
	entry, failure := p.find(cluster)
	entry.mu.Lock()
	defer entry.mu.Unlock()
	return entry.status.WithRepositoryFailure(failure)
}

// update changes the publication of a cluster, and publishes it.
func (p *publisher) update(ctx context.Context, cluster string, change func(*publication)) {
	entry, failure := p.find(cluster)
	entry.mu.Lock()
	defer entry.mu.Unlock()
	change(entry)
	current := entry.status.WithRepositoryFailure(failure)
	s := p.repo.service
	s.board.SetStatus(current, entry.commit)
	if current.Reconcile.Gone {
		s.metrics.Forget(cluster)
	} else {
		s.metrics.SetStatus(current)
	}
	for _, event := range s.notifier.Observe(current) {
		p.recordEvent(ctx, current, event)
	}
	p.store(ctx, entry, current)
}

// setReconciled publishes the status of a reconcile.
func (p *publisher) setReconciled(ctx context.Context, t task, next status.Status, hadLease bool) {
	commit := p.repo.describeCommit(t.commit)
	p.update(ctx, next.Name, func(entry *publication) {
		entry.commit = commit
		entry.paused = next.Reconcile.Paused
		entry.digest = ""
		if t.skip == nil {
			entry.digest = t.cluster.Digest
		}
		entry.store = desired.Cluster{}
		if hadLease {
			entry.store = clusterAt(locationOf(t.cluster))
		}
		entry.replace(next)
	})
}

// setChecked publishes a quick check, which has found the cluster as it was.
func (p *publisher) setChecked(ctx context.Context, cluster, hash string) {
	commit := p.repo.describeCommit(hash)
	p.update(ctx, cluster, func(entry *publication) {
		entry.commit = commit
		entry.status.Commit = hash
	})
}

// replace keeps what a failed reconcile could not find out, and health that is newer.
func (entry *publication) replace(next status.Status) {
	last := entry.status
	if next.Kubernetes == "" {
		next.Region = last.Region
		next.Kubernetes = last.Kubernetes
	}
	if next.Health.ObservedAt.IsZero() || next.Health.ObservedAt.Before(last.Health.ObservedAt) {
		next.Health = last.Health
	}
	next.Reconcile = status.Reconcile{Gone: next.Reconcile.Gone} // the rest refers to the whole plan
	entry.status = next
}

// setHealth publishes a probe. It reports whether the state or the quorum is another than before.
func (p *publisher) setHealth(ctx context.Context, cluster string, report health.Report) (changed bool) {
	p.update(ctx, cluster, func(entry *publication) {
		before := entry.status.Health
		entry.status = entry.status.WithHealth(report)
		changed = !before.ObservedAt.IsZero() && !before.HasSameState(entry.status.Health)
	})
	return changed
}

// refresh publishes the status again, because events become due with time. Health that is older than
// maxAge becomes unknown, unless that is zero.
func (p *publisher) refresh(ctx context.Context, cluster string, maxAge time.Duration) (observedAt time.Time) {
	p.update(ctx, cluster, func(entry *publication) {
		if observedAt = entry.status.Health.ObservedAt; maxAge > 0 && !observedAt.IsZero() {
			entry.status.Health = entry.status.Health.Expire(p.repo.service.access.Now(), maxAge)
		}
	})
	return observedAt
}

// setPolled takes the result of a poll of Git. Statuses show it from their next refresh on.
func (p *publisher) setPolled(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pollError = err
	if p.failedPolls++; err == nil {
		p.failedPolls = 0
	}
}

func (p *publisher) forget(cluster string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.clusters, cluster)
}

var eventLevels = map[status.EventKind]slog.Level{status.EventDown: slog.LevelError, status.EventRecovered: slog.LevelInfo}

// recordEvent writes an event to the log, and to the audit log. The next poll pushes that.
func (p *publisher) recordEvent(ctx context.Context, s status.Status, e status.Event) {
	level, known := eventLevels[e.Kind]
	if !known {
		level = slog.LevelWarn
	}
	r := p.repo
	r.log.Log(ctx, level, "status changed", "cluster", s.Name, "event", e.Kind, "health", s.Health.State, "sync", s.Sync, "cause", e.Cause, "remedy", e.Remedy, "code", e.Code)
	if r.service.cfg.PlanOnly || s.Commit == "" { // a record belongs to a commit
		return
	}
	prefix := string(e.Kind) + ": "
	record := audit.Record{
		Cluster: s.Name, Commit: s.Commit, Result: audit.StatusChanged, Maintenance: true,
		Reason: prefix + strings.TrimPrefix(e.Cause, prefix), Code: string(e.Code), Began: e.Since, Ended: time.Now(),
	}
	if err := r.auditLog.Append(record); err != nil {
		r.log.Warn("a change of status is not in the state store yet", "cluster", s.Name, "error", err)
	}
}

// store writes the status where commands without --server find it. A failure is retried with the next update.
func (p *publisher) store(ctx context.Context, entry *publication, current status.Status) {
	key := fmt.Sprint(entry.digest, entry.paused, storedKey(current))
	if entry.store.Name == "" || key == entry.storedKey || ctx.Err() != nil {
		return
	}
	s := p.repo.service
	current.Layout = status.Layout{}
	doc := status.Stored{Status: current, Digest: entry.digest, Paused: entry.paused, Service: s.elector.Folder()}
	ctx, cancel := context.WithTimeout(ctx, postLimit)
	defer cancel()
	store, err := s.access.ClusterStore(ctx, entry.store)
	if err == nil {
		err = state.Put(ctx, store, status.Document, doc)
	}
	if err != nil {
		p.repo.log.Debug("cannot store the status", "cluster", current.Name, "error", err)
		return
	}
	entry.storedKey = key
}

// storedKey leaves out the wording, the times and the workers that are starting, so that an unchanged cluster costs no write.
func storedKey(s status.Status) string {
	var key strings.Builder
	fmt.Fprint(&key, s.Sync, s.Operation.Kind, s.Operation.Halted, s.Health.State, s.Health.Starting)
	add := func(c condition.Condition) { fmt.Fprint(&key, " ", c.Code, c.About) }
	add(s.SyncReason())
	add(s.Health.Why())
	for _, c := range s.Health.Pending {
		if c.Code == condition.ControlPlaneNodeDown {
			add(c)
		}
	}
	if s.Sync == status.Blocked || s.Sync == status.Paused {
		key.WriteString(s.Commit)
		key.WriteString(s.SyncReason().Remedy()) // it may have a new ID to confirm
	}
	return key.String()
}
