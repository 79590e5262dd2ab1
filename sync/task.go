package sync

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/leader"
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
	// hold is set if cluster has the last authorised manifests, and not those of commit.
	hold authorization.Hold
	// monitorOnly is set if the cluster must not be locked or repaired.
	monitorOnly bool
	// accepted is the region and state store in the cluster's saved entry, which a commit that is not allowed to be applied does
	// not change. It is zero for a new cluster.
	accepted leader.Location
	// filesHash is copied from the managedCluster when the reconcile begins.
	filesHash string
	// etcdCompacted has the bytes that each etcd database had in use after its last compaction, by etcd cluster.
	etcdCompacted map[string]int64
}

// hasHeadManifests reports whether the task's manifests are those of its commit.
func (t task) hasHeadManifests() bool { return t.skipErr == nil && !t.hold.Reason.IsSet() }

// reconcileAndReport runs one reconcile of a cluster. It then posts the commit statuses, writes the audit log and schedules the
// next reconcile.
func (c *controller) reconcileAndReport(ctx context.Context, managed *managedCluster, reason schedule.Reason) {
	c.set.mu.Lock()
	entry := c.set.inventory[managed.want.Name]
	began := time.Now()
	t := task{
		cluster:   managed.want,
		commit:    c.set.head.Hash,
		skipErr:   managed.skipErr,
		hold:      managed.hold,
		accepted:  entry.Location,
		filesHash: managed.filesHash,
	}
	report := c.reporter.Begin(&managed.statuses, t.cluster, t.commit, t.skipErr)
	gone := c.set.clusters[managed.want.Name] != managed
	c.set.mu.Unlock()
	if gone {
		return // the manifests were removed while the reconcile was queued; the poll reports that
	}

	isRemoved := errors.Is(t.skipErr, errManifestGone)
	t.monitorOnly = isRemoved && !entry.InFlight
	wasDeleted := entry.Deletion && !entry.InFlight
	if isRemoved && (wasDeleted || c.cfg.Backend.handBack(ctx, t.cluster)) {
		c.set.releaseRemoved(managed)
		c.reporter.PostRollUp(ctx)
		return
	}

	if t.skipErr == nil && isFromGit(reason) {
		c.reporter.ReportStart(ctx, report)
	}

	want := t.cluster
	t.etcdCompacted = managed.etcdCompacted
	result := c.runRecovering(ctx, t)
	c.set.recordAccepted(managed, t, result)

	state, text := c.reporter.ReportResult(ctx, report, result)
	commit := cmp.Or(t.commit, entry.Commit) // so that a repair is audited even while Git is down
	c.audit.RecordReconcile(ctx, commit, reason, want, result, began)

	// Maintenance comes second, because it can only move the next reconcile forward.
	c.scheduleNext(managed, want.Name, result)
	if result.Blocker.Is(condition.ApprovalsUnchecked) && !t.hold.Reason.IsSet() {
		c.cfg.Schedule.RequeueSoon(want.Name) // no poll has made this wait, so none would end it
	}
	c.trackMaintenance(managed, want, result)
	if t.hasHeadManifests() {
		c.recordProgress(ctx, commit, want, result)
	}

	c.logResult(ctx, want.Name, commit, reason, result, state, text)
	c.cfg.Subscriber.onResult(reason, want, result)
}

// logResult logs the end of a reconcile. An error, and the hint on how to override a failed pre-apply check, get lines of their
// own, because a commit status may be too short for them.
func (c *controller) logResult(
	ctx context.Context, cluster, commit string, reason schedule.Reason, result reconcile.Result, state commitstatus.State, text string,
) {
	attrs := []any{
		"cluster", cluster,
		"commit", commit,
		"trigger", reason,
		"mode", result.Mode,
		"state", state,
		"changes", len(result.Planned.Plan.Changes),
		"text", text,
	}
	if result.Status.WasCutShort(ctx) {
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
	return c.cfg.Backend.reconcileAndPublish(ctx, t)
}

// recordProgress reports the outcome of a reconcile to the evaluator of quorate.yaml, which decides in what order clusters
// change. It schedules the clusters that were waiting for that outcome, and posts a commit status if a user overrode the rules.
func (c *controller) recordProgress(ctx context.Context, commit string, want desired.Cluster, result reconcile.Result) {
	if ctx.Err() != nil {
		return // a reconcile that a shutdown interrupted says nothing about the cluster
	}

	c.reporter.ReportOverride(ctx, commit, result)
	for _, name := range c.cfg.Promotion.Record(reconcile.PromotionOutcome(result, want)) {
		c.cfg.Schedule.RequeueAt(name, time.Now())
	}
}
