package sync

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/view/notify"
)

// auditInspectionInterval is how often the audit log is checked for records that this service did not write.
const auditInspectionInterval = 5 * time.Minute

// watchAuditLog inspects the audit log until ctx ends. Each push does so too, but a cluster may have none for months.
func (r *repository) watchAuditLog(ctx context.Context) {
	tick := time.Tick(auditInspectionInterval)
	for {
		select {
		case <-tick:
			watchdog.Do(ctx, "audit log", r.inspectAuditLog)
		case <-ctx.Done():
			return
		}
	}
}

func (r *repository) inspectAuditLog(ctx context.Context) {
	if !r.service.writesAuditLog() || r.service.elector.IsDeposed(ctx) {
		return
	}
	if err := r.auditLog.Inspect(ctx); err != nil && ctx.Err() == nil {
		r.log.Warn("cannot check the audit log; trying again later", "error", err)
	}
}

// publishAuditReport logs and notifies what an inspection of the audit log has found.
func (r *repository) publishAuditReport(report audit.Record) {
	if report.Result == audit.Tampered {
		r.log.Error("the audit log was tampered with", "cluster", report.Cluster, "finding", report.Reason)
	} else {
		r.log.Warn("the audit log has records of another writer", "cluster", report.Cluster, "finding", report.Reason)
	}

	r.service.notifier.Send(notify.Notice{
		Cluster:  report.Cluster,
		Commit:   report.Commit,
		Kind:     notify.Audit,
		Sentence: report.Reason,
		Remedy:   "run quorate history --verify, and find out from the Git host who pushed to " + audit.Ref,
		Since:    report.Began,
	})
}

// releaseAuditTrail lets another service continue the audit log of a cluster whose manifests are gone.
func (r *repository) releaseAuditTrail(cluster string) {
	if err := r.auditLog.Release(cluster); err != nil {
		r.log.Warn("cannot save that another service may write the cluster's audit records", "cluster", cluster, "error", err)
	}
}
