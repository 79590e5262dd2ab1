package sync

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
)

// An auditWriter turns reconciles and pushes into audit records.
type auditWriter struct {
	// recorder is nil if the service has no audit log.
	recorder audit.Recorder
	log      *slog.Logger
}

// auditReconcile writes the outcome of a finished reconcile to the audit log. If the reconcile failed and reports no change, the
// record that it opened, if any, is closed as interrupted. Otherwise a record is written only if something was changed, was
// refused or failed.
func (w *auditWriter) auditReconcile(
	ctx context.Context, commit gitrepo.Commit, reason schedule.Reason, want desired.Cluster, result reconcile.Result, began time.Time,
) {
	why := result.Status.SyncReason()
	if wasCutShort(ctx, result) {
		why = condition.Of(condition.ServiceStopping)
	}

	w.writeAuditLog(context.WithoutCancel(ctx), want.Name, func(ctx context.Context) error {
		record, worthRecording := buildAuditRecord(result)
		acted := result.Report.Acted() || len(result.Report.Maintenance.Actions) > 0 || record.HasWritten()
		if result.Err != nil && !acted {
			return w.recorder.Interrupt(ctx, want.Name, why.String())
		}
		if !worthRecording {
			return w.recorder.Forget(want.Name)
		}

		fillRecord(result, &record, want, commit.Hash, reason)
		record.Began = began
		record.Ended = time.Now()
		return w.recorder.Record(ctx, record)
	})
}

// writeAuditLog calls write with a timeout, unless the service has no audit log. A failure is only logged, because records that
// are not pushed now are pushed later.
func (w *auditWriter) writeAuditLog(ctx context.Context, cluster string, write func(context.Context) error) {
	if w.recorder == nil {
		return
	}

	limited, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	if err := write(limited); err != nil && ctx.Err() == nil {
		w.log.Warn("cannot push the audit log; trying again later", "cluster", cluster, "error", err, "code", condition.CodeAuditLogNotPushed)
	}
}

// flushAuditLog pushes, in the background, the audit records that could not be pushed earlier.
func (c *controller) flushAuditLog(ctx context.Context) {
	c.tasks.Go(func() {
		ctx, push := watchdog.Begin(ctx, "audit log")
		defer push.End()

		c.audit.writeAuditLog(ctx, repositoryName, func(ctx context.Context) error { return c.cfg.Auditor.Flush(ctx) })
	})
}

// auditPush writes an audit record about a push as a whole, rather than about one cluster.
func (w *auditWriter) auditPush(ctx context.Context, head gitrepo.Commit, result audit.Result, why condition.Condition) {
	// Git does not tell who has pushed. The head after a force push is often an old commit of someone else.
	author := head.Author
	if result == audit.Noticed {
		author = ""
	}

	now := time.Now()
	w.writeAuditLog(context.WithoutCancel(ctx), repositoryName, func(ctx context.Context) error {
		return w.recorder.Record(ctx, audit.Record{
			Cluster: repositoryName,
			Commit:  head.Hash,
			Author:  author,
			Trigger: string(schedule.Poll),
			Result:  result,
			Reason:  why.Cause(),
			Code:    string(why.Code),
			Began:   now,
			Ended:   now,
		})
	})
}

// writesAuditLog reports whether this service writes the audit log. One that only plans or monitors has nothing to record.
func (s *Service) writesAuditLog() bool { return !s.cfg.PlanOnly && !s.elector.OnlyMonitors() }

// newAuditRecorder returns a recorder that writes to the audit log and to the UI, or nil if the service writes no audit log.
func (r *repository) newAuditRecorder() audit.Recorder {
	if !r.service.writesAuditLog() {
		return nil
	}

	subjectOf := func(commit string) string { return r.checkout.describeCommit(commit).Subject }
	return rolloutRecorder{
		Recorder: r.service.board.WrapRecorder(r.auditLog, subjectOf),
		rollouts: r.rollouts.tracker,
	}
}

// reportAuditPush shows in the UI, the API and the metrics how the last push of the audit log ended.
func (r *repository) reportAuditPush(pending int, err error) {
	r.service.metrics.SetUnpushedAuditRecords(pending)
	r.service.board.SetAuditFailure(describePushFailure(pending, err))
}

// describePushFailure returns why the audit log was not pushed, or the zero condition if err is nil.
func describePushFailure(pending int, err error) condition.Condition {
	if err == nil {
		return condition.Condition{}
	}

	records := printable.Count(pending, "record")
	if errors.Is(err, gitrepo.ErrUnreachable) {
		return condition.Of(condition.AuditLogUnreachable, "records", records, "why", err)
	}
	return condition.Of(condition.AuditLogNotPushed, "records", records, "why", err)
}
