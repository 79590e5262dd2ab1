package report

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/fleet"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/sync/report/audit/recording"
	"github.com/quorate/quorate/sync/report/commits"
	"github.com/quorate/quorate/sync/report/publishing"
	"github.com/quorate/quorate/sync/state/leader"
	"github.com/quorate/quorate/sync/status"
)

// Withdraw withdraws this service from a cluster whose manifests were removed, and reports whether the cluster may be forgotten.
func (o *Outputs) Withdraw(ctx context.Context, removed desired.Cluster) (isHandedBack bool) {
	o.Publisher.Withdraw(ctx, removed) // first, because a cluster that is handed back is forgotten at once
	o.Audit.ReleaseCluster(removed.Name)
	return o.Publisher.IsHandedBack(ctx, removed)
}

// ErrNotLeader is the error of [Outputs.RecordStart] in a service that writes no audit log.
var ErrNotLeader = errors.New("this service is no longer the leader")

// RecordStart opens the rollout record and then the audit record, so that both exist even if the process is killed. In this order,
// both are uploaded before anything changes. commit is empty for a repair, whose record goes on lastKnown.
func (o *Outputs) RecordStart(ctx context.Context, cluster desired.Cluster, result reconcile.Result, commit, lastKnown string) error {
	recorder := o.newRecorder()
	if recorder == nil {
		return ErrNotLeader
	}

	if !result.Planned.Plan.Empty() {
		result.Status = status.Build(result.StatusInput()) // the start of a change is published before it has a result
		o.Rollouts.Start(ctx, cluster, commit, result.Status)
	}
	return recorder.Begin(recording.NewStartRecord(result, cmp.Or(commit, lastKnown)))
}

// A Run is what the outputs need to know of a reconcile besides its job and its result.
type Run struct {
	Began time.Time
	// HadLease is set if the reconcile held the lease in the state store that the job's manifests name.
	HadLease       bool
	NextDriftCheck time.Time
}

// Publish sends the result of a reconcile to the record of the cluster's rollout, the metrics, the UI and the notifications. It
// returns the status with the commits that it is about.
func (o *Outputs) Publish(ctx context.Context, job fleet.Job, run Run, result reconcile.Result) status.Status {
	name, current := job.Cluster.Name, result.Status
	o.Audit.AppendDrift(name, job.Commit, result)

	// A shutdown makes probes and steps fail, which says nothing about the cluster. A service that only monitors has old records of
	// rollouts, which the leader may have ended since.
	isCanceled := errors.Is(result.Err, context.Canceled)
	if o.writesAuditLog() && !current.WasCutShort(ctx) && !isCanceled {
		o.Rollouts.Update(ctx, job.Cluster, job.Commit, job.HasHeadManifests(), current)
	}
	if current.SyncReason().Is(condition.ManifestInvalid) && !current.Operation.Halted {
		current = current.WithCauses(o.invalid.ofCluster(name))
	} else {
		current = current.WithCauses(o.Rollouts.FindCauses(ctx, job.Cluster, job.HasHeadManifests(), current, result.Watch.DamagedBy))
	}
	if job.MonitorOnly {
		o.endRemovedRollouts(job.Commit, func(cluster string) bool { return cluster == name })
	}

	o.Notifier.SendCorrection(current)
	o.cfg.Metrics.Reconciled(current, time.Since(run.Began), time.Now(), run.NextDriftCheck)
	if ctx.Err() != nil || isCanceled {
		return current
	}

	// The status is stored in the cluster's state store only if the reconcile had the lease.
	facts := publishing.Facts{Began: run.Began, Commit: o.describeCommit(job.Commit), MonitorOnly: job.MonitorOnly}
	if job.Skip == nil {
		facts.Digest = job.Cluster.Digest
	}
	if run.HadLease && !o.cfg.PlanOnly {
		facts.Store = leader.LocationOf(job.Cluster)
	}
	facts.LastChange = o.describeCommit(o.Rollouts.FindLastChange(name, facts.Digest))
	o.Publisher.SetReconciled(ctx, current, facts)
	return current
}

// A Conclusion is the state and the description of a cluster's commit status, whether or not that was posted.
type Conclusion struct {
	state commitstatus.State
	text  string
}

// Conclude posts the commit statuses of a reconcile, and writes its audit record.
func (o *Outputs) Conclude(ctx context.Context, job fleet.Job, statuses commits.Reconcile, result reconcile.Result) (c Conclusion) {
	account := o.Rollouts.Account(job.Cluster.Name, job.Cluster.Digest, result.Watch.DamagedBy)
	c.state, c.text = o.Commits.ReportResult(ctx, statuses, result, account)

	// With the last known commit, a repair is audited even while Git is down.
	o.Records.RecordReconcile(ctx, job.LastKnownCommit, job.Trigger, job.Cluster, result, job.Began)
	return c
}

// Log logs the end of a reconcile. An error, and the hint on how to override a failed pre-apply check, get entries of their own,
// because a commit status may be too short for them.
func (o *Outputs) Log(ctx context.Context, job fleet.Job, result reconcile.Result, conclusion Conclusion) {
	log, cluster := o.cfg.Log, job.Cluster.Name
	attrs := []any{
		"cluster", cluster,
		"commit", job.LastKnownCommit,
		"trigger", job.Trigger,
		"mode", result.Mode,
		"state", conclusion.state,
		"changes", len(result.Planned.Plan.Changes),
		"text", conclusion.text,
	}
	if result.Status.WasCutShort(ctx) {
		log.Info("reconciled", append(attrs, "code", condition.CodeServiceStopping)...)
		return
	}

	why := result.Status.SyncReason()
	if result.Status.Sync == status.Failed {
		log.Warn("a reconcile failed", "cluster", cluster, "error", why.String())
	}
	if hint := result.Planned.OverrideHint(); hint != "" {
		log.Warn("the plan failed its preflight checks", "cluster", cluster, "reason", why.String(), "remedy", hint)
	}

	attrs = append(attrs, "code", why.Code, "health", result.Status.Health.State, "sync", result.Status.Sync)
	log.Info("reconciled", attrs...)
}

// Refresh renews the outputs that are too costly for every reconcile. After a drift check or a webhook, it has the commit statuses
// compared with the Git host's. After a drift check, it also reads when etcd was last backed up and when the certificates expire.
func (o *Outputs) Refresh(ctx context.Context, job fleet.Job, result reconcile.Result) {
	if job.Trigger == schedule.Drift || job.Trigger == schedule.Webhook {
		o.corrector.Check(result.Status.Commit)
	}

	planned := result.Planned
	if job.Trigger != schedule.Drift || result.Err != nil || !o.cfg.ServesWeb || planned.Stopped() {
		return
	}

	inspector := access.Inspector{Provider: o.cfg.Access}
	for _, copied := range inspector.Backups(ctx, planned) {
		if copied.Backup.Known() && copied.Snapshot.Known() {
			newest := slices.MaxFunc([]time.Time{copied.Backup.Value, copied.Snapshot.Value}, time.Time.Compare)
			o.cfg.Metrics.SetBackupTime(job.Cluster.Name, copied.Etcd, newest, backups.MaxAge(copied.Interval))
		}
	}

	expiries := inspector.Certificates(ctx, job.Cluster, planned.State.Instances).EarliestExpiries(planned.Upkeep())
	if end, isKnown := expiries["api-server"]; isKnown {
		o.cfg.Metrics.SetCertificateExpiry(job.Cluster.Name, "api-server", end)
	}
}
