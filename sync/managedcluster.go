package sync

import (
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/status"
)

// A managedCluster is the controller's state for one cluster.
type managedCluster struct {
	want desired.Cluster
	// unit is the path of the cluster's manifests, and filesHash is their hash.
	unit      string
	filesHash string
	status    clusterStatus
	// skipErr, if set, is why the cluster has no valid manifests. want then has only its location and drift schedule.
	skipErr error

	// running is set while a reconcile is queued or running.
	running bool
	// queuedReason and queuedPriority describe the queued reconcile. queuedReason is empty if there is none.
	queuedReason   schedule.Reason
	queuedPriority queue.Priority
	// startedReason and startedPriority describe a reconcile that got a worker immediately, until its goroutine runs.
	startedReason   schedule.Reason
	startedPriority queue.Priority
	// retryPriority is the priority of the next retry.
	retryPriority queue.Priority
	// unreachableCount counts the consecutive reconciles that could not reach the cluster.
	unreachableCount int

	// The remaining fields are not guarded by clusterSet.mu. Only the running reconcile uses them.

	// wait is what the last reconcile waited for.
	wait waitState
	// supersededBy is the last commit for which the pending statuses of earlier commits were ended.
	supersededBy string
	// noDriftCommit is the commit whose last drift status is "no drift".
	noDriftCommit string
	// changeSummary caches a text such as "applied 3 changes; " for the status of changeSummaryCommit.
	changeSummaryCommit, changeSummary string
	// succeededCommit is the commit whose last status is a success.
	succeededCommit string
	// hasReconciled is set once the cluster has been reconciled since the service started.
	hasReconciled bool
	// lastStatusFinal is set if the last reconcile ended with a status other than pending.
	lastStatusFinal bool
	// forecast has the growth of each etcd database, and etcdCompacted its size after the last compaction. postponed is why the
	// last reconcile put off etcd maintenance.
	forecast      etcdForecast
	etcdCompacted map[string]int64
	postponed     condition.Condition
}

// priorityFor returns the priority of a retry or a drift check of the cluster. The caller must hold clusterSet.mu.
func (m *managedCluster) priorityFor(reason schedule.Reason) queue.Priority {
	if reason == schedule.Drift {
		return max(m.retryPriority, queue.Check)
	}
	return m.retryPriority
}

// queueReconcile merges a request for a reconcile with the queued one, if any. The caller must hold clusterSet.mu.
func (m *managedCluster) queueReconcile(reason schedule.Reason, priority queue.Priority) {
	if m.queuedReason == "" || priority < m.queuedPriority {
		m.queuedPriority = priority
	}

	// Neither a retry nor a drift check reports a new commit as pending, so they do not replace a stronger reason.
	queuedIsWeakest := m.queuedReason == "" || m.queuedReason == schedule.Retry
	if queuedIsWeakest || isFromGit(reason) {
		m.queuedReason = reason
	}
}

// takeNextReconcile removes and returns the reconcile that already has a worker, or else the queued one. The reason is empty if
// there is neither. The caller must hold clusterSet.mu.
func (m *managedCluster) takeNextReconcile() (schedule.Reason, queue.Priority) {
	if reason := m.startedReason; reason != "" {
		m.startedReason = ""
		return reason, m.startedPriority
	}

	reason := m.queuedReason
	m.queuedReason = ""
	return reason, m.queuedPriority
}

// A waitState records what consecutive reconciles of a cluster have been waiting for, and since when.
type waitState struct {
	reason condition.Condition
	since  time.Time
}

// updated returns the state after another reconcile has ended. The start time is reset if the reason has changed.
func (w waitState) updated(current status.Status, now time.Time) waitState {
	why := current.SyncReason()
	if w.since.IsZero() || !why.IsSame(w.reason) {
		return waitState{reason: why, since: now}
	}
	return w
}
