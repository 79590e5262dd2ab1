package sync

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/web"
)

// A publisher stores the current status of each cluster. It sends every change to the UI, the metrics, the notifier, the
// log, the audit log and the state store, so that they all agree.
type publisher struct {
	repo *repository

	mu       sync.Mutex
	clusters map[string]*publication
	// failedPolls counts the consecutive failed polls of Git, and pollError is the last error.
	failedPolls int
	pollError   error
	// refusal is why the head of the branch is not applied, or zero if it is.
	refusal condition.Condition
}

// A publication is the published status of one cluster. Its lock ensures that the outputs receive updates in order.
type publication struct {
	mu     sync.Mutex
	status status.Status
	// commit is the one that was reconciled, and lastChange the one that has last changed the manifests, if that is known.
	commit, lastChange web.Commit
	// digest is the hash of the cluster's manifests, or empty if they are not valid. paused is set if the last reconcile found
	// the cluster paused.
	digest string
	paused bool
	// monitorOnly is set if the cluster's manifests have left the repository.
	monitorOnly bool
	// storeTarget is the cluster to whose state store the status is written. It is zero unless the last reconcile had the
	// cluster's lock.
	storeTarget desired.Cluster
	// storedKey identifies the status that was last written to the state store.
	storedKey storedStatusKey
}

func newPublisher(r *repository) *publisher {
	return &publisher{repo: r, clusters: map[string]*publication{}}
}

// getOrCreate returns the publication of a cluster.
func (p *publisher) getOrCreate(cluster string) *publication {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.clusters[cluster] == nil {
		p.clusters[cluster] = &publication{status: status.NotReconciled(cluster)}
	}
	return p.clusters[cluster]
}

// minFailedPolls keeps a single failed poll from changing the status of every cluster.
const minFailedPolls = 2

// repositoryFailure returns why Git cannot be read, once minFailedPolls consecutive polls have failed. Until then it returns zero.
func (p *publisher) repositoryFailure() condition.Condition {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failedPolls < minFailedPolls {
		return condition.Condition{}
	}
	return condition.Of(condition.RepositoryUnreachable, "why", p.pollError)
}

// updateAndPublish applies change to the publication of a cluster, and sends the resulting status to all outputs.
func (p *publisher) updateAndPublish(ctx context.Context, cluster string, change func(*publication)) {
	entry := p.getOrCreate(cluster)
	failure := p.repositoryFailure()
	entry.mu.Lock()
	defer entry.mu.Unlock()
	change(entry)

	current := entry.status.WithRepositoryFailure(failure)
	s := p.repo.service
	events := s.notifier.Observe(current) // a refused head is notified once, and not for each cluster
	current = current.WithRefusedHead(p.currentRefusal())
	current.Service = p.describeService(entry)

	s.board.SetStatus(current, entry.commit, entry.lastChange)
	if current.Reconcile.Deleted {
		s.metrics.Forget(cluster)
	} else {
		s.metrics.SetStatus(current)
	}

	for _, event := range events {
		p.logEvent(ctx, current, event)
		p.auditEvent(current, event)
	}
	p.writeToStateStore(ctx, entry, current)
}

// describeService returns what this service is to a cluster.
func (p *publisher) describeService(entry *publication) status.Service {
	if entry.monitorOnly {
		return status.Service{State: status.ServiceNone}
	}

	service := status.Service{
		State:  status.ServiceRunning,
		Host:   access.Identity("quorate run").Host,
		Source: strings.TrimSpace(p.repo.checkout.sourceID()),
	}
	if p.repo.service.cfg.PlanOnly {
		service.State = status.ServicePlanOnly
	}
	return service
}

// setReconciled publishes the status of a reconcile.
func (p *publisher) setReconciled(ctx context.Context, t task, next status.Status, hadLease bool) {
	var digest string
	if t.skipErr == nil {
		digest = t.cluster.Digest
	}
	commit := p.repo.checkout.describeCommit(t.commit)
	lastChange := p.repo.checkout.describeCommit(p.repo.rollouts.tracker.FindLastChange(next.Name, digest))

	p.updateAndPublish(ctx, next.Name, func(entry *publication) {
		entry.commit = commit
		entry.lastChange = lastChange
		entry.monitorOnly = t.monitorOnly
		entry.paused = next.Reconcile.Paused
		entry.digest = digest

		entry.storeTarget = desired.Cluster{}
		if hadLease {
			entry.storeTarget = clusterAt(locationOf(t.cluster))
		}
		entry.replaceStatus(next)
	})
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
		next.Health = last.Health
	}

	next.Reconcile = status.Reconcile{Deleted: next.Reconcile.Deleted} // the other fields would keep the whole plan in memory
	entry.status = next
}

// setHealth publishes the result of a health probe. It reports whether the health state or the quorum has changed.
func (p *publisher) setHealth(ctx context.Context, cluster string, report health.Report) (changed bool) {
	p.updateAndPublish(ctx, cluster, func(entry *publication) {
		before := entry.status.Health
		entry.status = entry.status.WithHealth(report)
		changed = !before.ObservedAt.IsZero() && !before.HasSameState(entry.status.Health)
	})
	return changed
}

// republish publishes the status of a cluster again, because some notifications are sent only once a problem has lasted for a
// while. It returns when the health was last observed.
func (p *publisher) republish(ctx context.Context, cluster string) (observedAt time.Time) {
	p.updateAndPublish(ctx, cluster, func(entry *publication) { observedAt = entry.status.Health.ObservedAt })
	return observedAt
}

// expireHealth publishes the status of a cluster again, with its health as Unknown if that is older than maxAge.
func (p *publisher) expireHealth(ctx context.Context, cluster string, maxAge time.Duration) {
	p.updateAndPublish(ctx, cluster, func(entry *publication) {
		if !entry.status.Health.ObservedAt.IsZero() {
			entry.status.Health = entry.status.Health.Expire(p.repo.service.access.Now(), maxAge)
		}
	})
}

// setPolled records the result of a poll of Git. Each status reflects it the next time that it is published.
func (p *publisher) setPolled(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pollError = err
	p.failedPolls++
	if err == nil {
		p.failedPolls = 0
	}
}

// setVerdict notifies the problems of the repository as a whole. If the head is refused, each cluster's status says so.
func (p *publisher) setVerdict(ctx context.Context, verdict headVerdict) {
	p.mu.Lock()
	hasChanged := !p.refusal.Is(verdict.refused.MessageID)
	p.refusal = verdict.refused
	p.mu.Unlock()
	if hasChanged {
		for cluster := range p.repo.managedClusters() {
			p.republish(ctx, cluster)
		}
	}

	current := status.OfRepository(repositoryName, verdict.commit, verdict.refused, verdict.invalid)
	for _, event := range p.repo.service.notifier.Observe(current) {
		p.logEvent(ctx, current, event)
	}
}

// setReviewHealth exports and notifies why pull requests cannot be reviewed. problem is zero if they can.
func (p *publisher) setReviewHealth(ctx context.Context, problem condition.Condition) {
	s := p.repo.service
	s.metrics.SetReviewsFailing(problem.IsSet())
	s.board.SetReviewFailure(problem)

	current := status.OfReviews(problem)
	for _, event := range s.notifier.Observe(current) {
		p.logEvent(ctx, current, event)
	}
}

func (p *publisher) currentRefusal() condition.Condition {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refusal
}

// clearStatuses is called when the service stops being active, so that no output keeps showing an old health as current.
// No reconcile or probe may be running.
func (p *publisher) clearStatuses() {
	s := p.repo.service
	for name, entry := range p.clusters {
		s.metrics.Forget(name)
		s.board.SetStatus(status.NotReconciled(name), entry.commit, entry.lastChange)
	}
}

func (p *publisher) forgetCluster(cluster string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.clusters, cluster)
}

// eventLevels has the log levels of the events that are not warnings.
var eventLevels = map[status.EventKind]slog.Level{
	status.EventDown:      slog.LevelError,
	status.EventRecovered: slog.LevelInfo,
}

func (p *publisher) logEvent(ctx context.Context, current status.Status, event status.Event) {
	level, known := eventLevels[event.Kind]
	if !known {
		level = slog.LevelWarn
	}
	p.repo.log.Log(ctx, level, "status changed",
		"cluster", current.Name,
		"event", event.Kind,
		"health", current.Health.State,
		"sync", current.Sync,
		"cause", event.Cause,
		"remedy", event.Remedy,
		"code", event.Code,
	)
}

// auditEvent writes a change of status to the audit log, which the next poll pushes.
func (p *publisher) auditEvent(current status.Status, event status.Event) {
	repo := p.repo
	if !repo.service.writesAuditLog() || current.Commit == "" { // an audit record needs a commit
		return
	}

	prefix := string(event.Kind) + ": "
	record := audit.Record{
		Cluster:     current.Name,
		Commit:      current.Commit,
		Result:      audit.StatusChanged,
		Maintenance: true,
		Reason:      prefix + strings.TrimPrefix(event.Cause, prefix),
		Code:        string(event.Code),
		Began:       event.Since,
		Ended:       time.Now(),
	}
	if err := repo.auditLog.Append(record); err != nil {
		repo.log.Warn("cannot save the audit record of a change of status", "cluster", current.Name, "error", err)
	}
}
