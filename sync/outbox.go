package sync

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/internal/batch"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// defaultFlushInterval is how often statuses are retried if no poll interval is configured.
const defaultFlushInterval = 30 * time.Second

// An outbox pushes queued audit records and commit statuses in batches.
type outbox struct {
	service  *Service
	batches  *batch.Window
	spool    *commitstatus.Spool
	auditLog *audit.Log
	// correct queues the statuses again that someone else has replaced.
	correct func(context.Context)
}

// flushOutputs pushes the queued audit records and commit statuses each time that a batch of them is due, until ctx ends. Once
// per poll interval it also retries the statuses that could not be posted.
func (o *outbox) flushOutputs(ctx context.Context) {
	tick := time.Tick(cmp.Or(o.service.cfg.Schedule.Poll, defaultFlushInterval))
	for ctx.Err() == nil {
		watchdog.Do(ctx, "commit statuses", o.correct)
		watchdog.Do(ctx, "commit statuses", o.flushStatuses)
		select {
		case <-tick:
		case <-o.batches.Due():
			watchdog.Do(ctx, "audit log", o.flushAuditBatch)
		case <-ctx.Done():
		}
	}
}

// flushLastBatch pushes the audit records and commit statuses that are still queued when the service stops. Whatever it cannot
// write is left to the next leader.
func (o *outbox) flushLastBatch(ctx context.Context) {
	if !o.batches.IsBusy() {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()
	o.flushAuditBatch(ctx)
	o.flushStatuses(ctx)
}

// flushAuditBatch pushes the batched audit records. Call it before flushStatuses, so that no status announces a result that the
// audit log lacks.
func (o *outbox) flushAuditBatch(ctx context.Context) {
	if !o.service.cfg.PlanOnly && !o.service.elector.IsDeposed(ctx) {
		_ = o.auditLog.Flush(ctx) // the next poll tries again, and logs the error
	}
}

// flushStatuses posts the queued statuses. It warns about a status that the queue has dropped, because the host rejected it or it
// failed for too long. Statuses that stay queued for a retry are logged only at debug level, because the message would repeat on
// every flush.
func (o *outbox) flushStatuses(ctx context.Context) {
	err := o.spool.Flush(ctx)
	if errors.Is(err, commitstatus.ErrDeferred) {
		o.service.log.Debug("commit statuses are still queued", "reason", err)
		return
	}
	if err != nil {
		o.service.log.Warn("cannot post a commit status; giving up on it", "error", err)
	}
}

// correctStatuses compares the statuses that the Git host shows with the leader's own, once after each drift check. The queue posts only
// changes, so a status that a forgotten service has replaced would otherwise stay for good.
func (r *repository) correctStatuses(ctx context.Context) {
	commit := r.checkedCommit.Swap(nil)
	if commit == nil || *commit == "" || !r.service.holdsLeaderLease() {
		return
	}

	shown, err := r.host.States(ctx, *commit)
	if err != nil {
		r.log.Debug("cannot compare the commit statuses with those of the Git host", "error", err)
		return
	}
	for _, name := range r.spool.Correct(*commit, shown) {
		r.log.Warn("someone else has replaced a commit status; posting it again", "commit", shortHash(*commit), "context", name)
	}
}
