package sync

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/status"
)

// A task is the input of one reconcile of one cluster.
type task struct {
	cluster desired.Cluster
	commit  string
	// skipErr, if set, is why there are no manifests to plan.
	skipErr error
	// monitorOnly is set if the cluster must not be locked or repaired.
	monitorOnly bool
	// accepted is the region and state store in the cluster's saved entry, which a commit that is not allowed to be applied does
	// not change. It is zero for a new cluster.
	accepted leader.Location
	// filesHash and generation are copied from the managedCluster when the reconcile begins.
	filesHash  string
	generation int
	// etcdCompacted has the bytes that each etcd database had in use after its last compaction, by etcd cluster.
	etcdCompacted map[string]int64
}

// reconcileAndReport runs one reconcile of a cluster. It then posts the commit statuses, writes the audit log and schedules the
// next reconcile.
func (c *controller) reconcileAndReport(ctx context.Context, managed *managedCluster, reason schedule.Reason) {
	c.set.mu.Lock()
	entry := c.set.inventory[managed.want.Name]
	head := c.set.head
	began := time.Now()
	t := task{
		cluster:    managed.want,
		commit:     head.Hash,
		skipErr:    managed.skipErr,
		accepted:   entry.Location,
		filesHash:  managed.filesHash,
		generation: managed.status.generation,
	}
	gone := c.set.clusters[managed.want.Name] != managed
	c.set.mu.Unlock()
	if gone {
		return // the manifests were removed while the reconcile was queued; the poll reports that
	}

	isRemoved := errors.Is(t.skipErr, errManifestGone)
	t.monitorOnly = isRemoved && !entry.InFlight
	wasDeleted := entry.Deletion && !entry.InFlight
	if isRemoved && (wasDeleted || c.cfg.IsHandedBack(ctx, t.cluster)) {
		c.set.releaseRemoved(managed)
		c.reporter.postRollUp(ctx)
		return
	}

	if t.skipErr == nil && isFromGit(reason) {
		c.reporter.reportStart(ctx, managed, t)
	}

	want := t.cluster
	t.etcdCompacted = managed.etcdCompacted
	result := c.runRecovering(ctx, t)
	c.set.recordAccepted(managed, t, result)

	reported := c.reporter.reportResult(ctx, managed, t, result)
	if !wasCutShort(ctx, result) {
		c.reporter.updateRollUp(ctx)
	}
	managed.hasReconciled = true
	managed.lastStatusFinal = reported.state != commitstatus.Pending

	head.Hash = cmp.Or(head.Hash, entry.Commit) // so that a repair is audited even while Git is down
	c.audit.auditReconcile(ctx, head, reason, want, result, began)

	// Maintenance comes second, because it can only move the next reconcile forward.
	c.scheduleNext(managed, want.Name, result)
	c.trackMaintenance(managed, want, result)
	if t.skipErr == nil {
		c.recordProgress(ctx, head, want, result)
	}

	c.logResult(ctx, want.Name, head.Hash, reason, result, reported)
	c.cfg.OnResult(reason, want, result)
}

// wasCutShort reports whether the service began to shut down before a reconcile had succeeded. Such a reconcile reports nothing
// about its cluster, because a canceled request can look like any failure or wait. Only the steps that it ran are audited.
func wasCutShort(ctx context.Context, result reconcile.Result) bool {
	return ctx.Err() != nil && !result.Status.Applied
}

// logResult logs the end of a reconcile. An error, and the hint on how to override a failed pre-apply check, get lines of their
// own, because a commit status may be too short for them.
func (c *controller) logResult(
	ctx context.Context, cluster, commit string, reason schedule.Reason, result reconcile.Result, reported applyStatus,
) {
	attrs := []any{
		"cluster", cluster,
		"commit", commit,
		"trigger", reason,
		"mode", result.Mode,
		"state", reported.state,
		"changes", len(result.Planned.Plan.Changes),
		"text", reported.description(),
	}
	if wasCutShort(ctx, result) {
		c.cfg.Log.Info("reconciled", append(attrs, "code", condition.CodeServiceStopping)...)
		return
	}

	why := result.Status.SyncReason()
	if result.Status.Sync == status.Failed {
		c.cfg.Log.Warn("a reconcile failed", "cluster", cluster, "error", why.String())
	}
	if hint := result.Planned.OverrideHint(); hint != "" {
		c.cfg.Log.Warn("the plan failed its preflight checks", "cluster", cluster, "reason", why.String(), "remedy", hint)
	}

	attrs = append(attrs, "code", why.Code, "health", result.Status.Health.State, "sync", result.Status.Sync)
	c.cfg.Log.Info("reconciled", attrs...)
}

// runRecovering runs a reconcile and turns a panic into an error, so that a bug that affects one cluster does not crash the
// service.
func (c *controller) runRecovering(ctx context.Context, t task) (result reconcile.Result) {
	// Deferred calls run in reverse order, so this one sees the error that Recover makes of a panic.
	defer func() {
		if result.Status.Sync == "" && result.Err != nil {
			result = reconcile.NotRun(result.Err)
		}
	}()
	defer condition.Recover(&result.Err)
	return c.cfg.Run(ctx, t)
}

// scheduleNext schedules the cluster's next reconcile according to the result of this one. A problem that an operator must fix
// first is not retried before the next commit or drift check.
func (c *controller) scheduleNext(managed *managedCluster, cluster string, result reconcile.Result) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()

	unreachable := managed.unreachableCount
	managed.retryPriority = queue.Push
	managed.unreachableCount = 0

	next := result.Status.Reconcile
	switch {
	case next.Requeue == status.RequeueUnreachable:
		managed.retryPriority = queue.Unreachable
		managed.unreachableCount = unreachable + 1
		c.cfg.Schedule.RequeueUnreachable(cluster, unreachable)
	case next.Requeue == status.RequeueSoon:
		managed.retryPriority = queue.Rollout
		c.cfg.Schedule.RequeueAfter(cluster, result.Status.RequeueDelay(c.cfg.Schedule.WaitInterval()))
	case next.Requeue == status.RequeueFailed:
		if !c.set.inventory[cluster].InFlight {
			managed.retryPriority = queue.Check
		}
		c.cfg.Schedule.RequeueAfterFailure(cluster)
	case next.RequeueAt.IsZero(): // a cluster that waits for another cluster is scheduled by recordProgress
		c.cfg.Schedule.CancelRetry(cluster)
	default:
		c.cfg.Schedule.RequeueAt(cluster, next.RequeueAt)
	}
}
