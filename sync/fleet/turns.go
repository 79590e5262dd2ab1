package fleet

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/queue"
	"github.com/quorate/quorate/sync/fleet/schedule"
)

// A Turn is a cluster's turn to be reconciled. It occupies a worker until [Turn.End]. A cluster has one at a time.
type Turn struct {
	// Context derives from the one with which the cluster was queued, and identifies the worker.
	Context context.Context

	managed *managedCluster
	reason  schedule.Reason
	ended   chan struct{}
}

// End frees the worker.
func (t Turn) End() { close(t.ended) }

// Turns yields the turns as workers become free, until [Fleet.Close]. The receiver must end each of them.
func (f *Fleet) Turns() <-chan Turn { return f.turns }

// Wait returns once no reconcile is queued or running.
func (f *Fleet) Wait() { f.busy.Wait() }

// Close waits for the queued and running reconciles, and then closes the channel of [Fleet.Turns]. Nothing may be queued meanwhile.
func (f *Fleet) Close() {
	f.Wait()
	close(f.turns)
}

// EnqueueChanged queues the clusters that a poll has found changed, normally with the priority of a push. The first poll after a
// start reconciles every cluster, so unchanged and unknown clusters then only get the lower priority of a drift check.
func (f *Fleet) EnqueueChanged(ctx context.Context, clusters []string, reason schedule.Reason, isFirstPoll bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, name := range clusters {
		managed := f.clusters[name]
		if managed == nil {
			continue
		}

		priority := queue.Push
		switch entry, isListed := f.inventory[name]; {
		case entry.InFlight:
			priority = queue.Rollout
		case isFirstPoll && (!isListed || entry.Files == managed.filesHash):
			priority = queue.Check
		}
		f.enqueue(ctx, managed, request{reason: reason, priority: priority})
	}
}

// EnqueueDriftChecks queues a drift check of all clusters that have no drift schedule of their own. The order is always the same, so
// that each cluster's checks are one interval apart. The number of workers and the rate limiter set the pace.
func (f *Fleet) EnqueueDriftChecks(ctx context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(f.clusters)) {
		if managed := f.clusters[name]; managed.want.Policy.DriftSchedule == "" {
			f.enqueue(ctx, managed, managed.newRequest(schedule.Drift))
		}
	}
}

// Enqueue queues a retry or a drift check of the named cluster. It ignores a cluster that is not managed.
func (f *Fleet) Enqueue(ctx context.Context, cluster string, reason schedule.Reason) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if managed := f.clusters[cluster]; managed != nil {
		f.enqueue(ctx, managed, managed.newRequest(reason))
	}
}

// EnqueueUrgent queues a reconcile ahead of new commits and drift checks, because a repair may be due.
func (f *Fleet) EnqueueUrgent(ctx context.Context, cluster string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if managed := f.clusters[cluster]; managed != nil && ctx.Err() == nil {
		f.enqueue(ctx, managed, request{reason: schedule.Retry, priority: queue.Rollout})
	}
}

// A request asks for a reconcile. The zero request asks for none.
type request struct {
	reason   schedule.Reason
	priority queue.Priority
}

// newRequest returns the request for a retry or a drift check of the cluster. The caller must hold Fleet.mu.
func (m *managedCluster) newRequest(reason schedule.Reason) request {
	if reason == schedule.Drift {
		return request{reason: reason, priority: max(m.retryPriority, queue.Check)}
	}
	return request{reason: reason, priority: m.retryPriority}
}

// merge returns the one request that stands for a queued and a new one.
func (queued request) merge(next request) request {
	if queued.reason == "" {
		return next
	}

	// Neither a retry nor a drift check reports a new commit as pending, so they do not replace a stronger reason.
	if queued.reason == schedule.Retry || next.reason.IsFromGit() {
		queued.reason = next.reason
	}
	queued.priority = min(queued.priority, next.priority)
	return queued
}

// enqueue queues a reconcile of a cluster, and merges it with one that is already queued. If a reconcile is running, the new one
// runs after it. The caller must hold f.mu.
func (f *Fleet) enqueue(ctx context.Context, managed *managedCluster, next request) {
	if !managed.isBusy {
		managed.isBusy = true
		f.busy.Add(1)
	}

	managed.queued = managed.queued.merge(next)
	if f.queue.Add(ctx, managed, next.priority, func(ctx context.Context) { f.offerTurn(ctx, managed) }) {
		// Otherwise goroutine timing would decide whether the next request is merged with this one.
		managed.started, managed.queued = managed.queued, request{}
	}
}

// offerTurn hands out the turn of a cluster that has got a worker, and occupies the worker until the turn has ended.
func (f *Fleet) offerTurn(ctx context.Context, managed *managedCluster) {
	f.mu.Lock()
	next := managed.started
	managed.started = request{}
	if next.reason == "" {
		next, managed.queued = managed.queued, request{}
	}
	f.mu.Unlock()
	if next.reason == "" {
		return // the previous turn has already served this request
	}

	isForPush := next.priority == queue.Push && next.reason != schedule.Retry
	if ctx.Err() == nil || isForPush { // a pushed commit gets a status even during a shutdown
		turn := Turn{Context: ctx, managed: managed, reason: next.reason, ended: make(chan struct{})}
		f.turns <- turn
		<-turn.ended
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	managed.isBusy = managed.queued.reason != ""
	if !managed.isBusy {
		f.busy.Done()
	}
}
