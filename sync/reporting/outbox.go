package reporting

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/batch"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/leader"
)

// defaultFlushInterval is how often statuses are retried if no poll interval is configured.
const defaultFlushInterval = 30 * time.Second

// An Outbox pushes queued audit records and commit statuses in batches.
type Outbox struct {
	Batches  *batch.Window
	Spool    *commitstatus.Spool
	AuditLog *audit.Log
	Host     host.Host
	Elector  *leader.Elector
	// Poll is the interval between polls of Git, or zero for the default.
	Poll     time.Duration
	PlanOnly bool
	Log      *slog.Logger

	// checkedCommit is the commit of the latest drift check, until its statuses have been compared with those of the Git host.
	checkedCommit atomic.Pointer[string]
}

// Run pushes the queued audit records and commit statuses each time that a batch of them is due, until ctx ends. Once
// per poll interval it also retries the statuses that could not be posted.
func (o *Outbox) Run(ctx context.Context) {
	tick := time.Tick(cmp.Or(o.Poll, defaultFlushInterval))
	for ctx.Err() == nil {
		watchdog.Do(ctx, "commit statuses", o.correctStatuses)
		watchdog.Do(ctx, "commit statuses", o.flushStatuses)
		select {
		case <-tick:
		case <-o.Batches.Due():
			watchdog.Do(ctx, "audit log", o.flushAuditBatch)
		case <-ctx.Done():
		}
	}
}

// FlushLastBatch pushes the audit records and commit statuses that are still queued when the service stops. Whatever it cannot
// write is left to the next leader.
func (o *Outbox) FlushLastBatch(ctx context.Context) {
	if !o.Batches.IsBusy() {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()
	o.flushAuditBatch(ctx)
	o.flushStatuses(ctx)
}

// flushAuditBatch pushes the batched audit records. Call it before flushStatuses, so that no status announces a result that the
// audit log lacks.
func (o *Outbox) flushAuditBatch(ctx context.Context) {
	if !o.PlanOnly && !o.Elector.IsDeposed(ctx) {
		_ = o.AuditLog.Flush(ctx) // the next poll tries again, and logs the error
	}
}

// flushStatuses posts the queued statuses. It warns about a status that the queue has dropped, because the host rejected it or it
// failed for too long. Statuses that stay queued for a retry are logged only at debug level, because the message would repeat on
// every flush.
func (o *Outbox) flushStatuses(ctx context.Context) {
	err := o.Spool.Flush(ctx)
	if errors.Is(err, commitstatus.ErrDeferred) {
		o.Log.Debug("commit statuses are still queued", "reason", err)
		return
	}
	if err != nil {
		o.Log.Warn("cannot post a commit status; giving up on it", "error", err)
	}
}

// CheckStatuses has the statuses of a commit compared with those that the Git host shows, before the next flush.
func (o *Outbox) CheckStatuses(commit string) { o.checkedCommit.Store(&commit) }

// correctStatuses compares the statuses that the Git host shows with the leader's own, once after each drift check. The queue posts only
// changes, so a status that a forgotten service has replaced would otherwise stay for good.
func (o *Outbox) correctStatuses(ctx context.Context) {
	commit := o.checkedCommit.Swap(nil)
	if commit == nil || *commit == "" || !o.Elector.IsLeader() {
		return
	}

	shown, err := o.Host.States(ctx, *commit)
	if err != nil {
		o.Log.Debug("cannot compare the commit statuses with those of the Git host", "error", err)
		return
	}
	for _, name := range o.Spool.Correct(*commit, shown) {
		o.Log.Warn("someone else has replaced a commit status; posting it again", "commit", printable.ShortHash(*commit), "context", name)
	}
}
