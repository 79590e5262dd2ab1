// Package recording turns what the service and the commands do into records of the audit log.
//
// A [Writer] records the service's reconciles, and a [CommandLog] those of a command; reconcile.go converts their results. An
// [Appender] adds everything else: rollouts, pauses, drift, and changes of status and of the rules.
package recording

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/sync/status"
)

// writeTimeout bounds one write of an audit record, also during a shutdown.
const writeTimeout = 10 * time.Second

// A Writer turns reconciles and pushes into audit records, and pushes them.
type Writer struct {
	// Recorder is nil if the service has no audit log.
	Recorder audit.Recorder
	Log      *slog.Logger
}

// RecordReconcile writes the outcome of a finished reconcile to the audit log. If the reconcile failed and reports no change, the
// record that it opened, if any, is closed as interrupted. Otherwise a record is written only if something was changed, was
// refused or failed.
func (w Writer) RecordReconcile(
	ctx context.Context, commit string, reason schedule.Reason, want desired.Cluster, result reconcile.Result, began time.Time,
) {
	why := result.Status.SyncReason()
	if result.Status.WasCutShort(ctx) {
		why = condition.Of(condition.ServiceStopping)
	}

	w.write(context.WithoutCancel(ctx), want.Name, func(ctx context.Context) error {
		record, worthRecording := buildRecord(result)
		acted := result.Report.Acted() || len(result.Report.Maintenance.Actions) > 0 || record.HasWritten()
		if result.Err != nil && !acted {
			return w.Recorder.Interrupt(ctx, want.Name, why.String())
		}
		if !worthRecording {
			return w.Recorder.Forget(want.Name)
		}

		fillRecord(result, &record, want, commit, reason)
		record.Began = began
		record.Ended = time.Now()
		return w.Recorder.Record(ctx, record)
	})
}

// RecordPush writes an audit record about a push as a whole, rather than about one cluster.
func (w Writer) RecordPush(ctx context.Context, head gitrepo.Commit, result audit.Result, why condition.Condition) {
	// Git does not tell who has pushed. The head after a force push is often an old commit of someone else.
	author := head.Author
	if result == audit.Noticed {
		author = ""
	}

	now := time.Now()
	w.write(context.WithoutCancel(ctx), status.RepositoryName, func(ctx context.Context) error {
		return w.Recorder.Record(ctx, audit.Record{
			Cluster: status.RepositoryName,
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

// write calls write with a timeout, unless the service has no audit log. A record that is not pushed now is the outbox's to retry.
func (w Writer) write(ctx context.Context, cluster string, write func(context.Context) error) {
	if w.Recorder == nil {
		return
	}

	limited, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := write(limited); err != nil && !errors.Is(err, outbox.ErrDeferred) {
		w.Log.Warn("cannot save an audit record", "cluster", cluster, "error", err, "code", condition.CodeAuditLogNotPushed)
	}
}
