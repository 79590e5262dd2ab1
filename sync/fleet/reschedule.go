package fleet

import (
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/queue"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
)

// Reschedule schedules the cluster's next reconcile according to the result of this one. A problem that an operator must fix first
// is not retried before the next commit or drift check.
func (f *Fleet) Reschedule(job Job, result reconcile.Result) {
	name, next := job.Cluster.Name, result.Status.Reconcile
	timers := f.cfg.Schedule
	if next.Requeue != status.RequeueUnreachable {
		timers.ResetUnreachable(name)
	}

	// The status says how soon to come back.
	f.mu.Lock()
	job.managed.retryPriority = queue.Push
	switch {
	case next.Requeue == status.RequeueUnreachable:
		job.managed.retryPriority = queue.Unreachable
		timers.RequeueUnreachable(name)
	case next.Requeue == status.RequeueSoon:
		job.managed.retryPriority = queue.Rollout
		timers.RequeueAfter(name, result.Status.RequeueDelay(timers.WaitInterval()))
	case next.Requeue == status.RequeueFailed:
		if !f.inventory[name].InFlight {
			job.managed.retryPriority = queue.Check
		}
		timers.RequeueAfterFailure(name)
	case next.RequeueAt.IsZero(): // a cluster that waits for another cluster is woken by that one's reconcile
		timers.CancelRetry(name)
	default:
		timers.RequeueAt(name, next.RequeueAt)
	}
	f.mu.Unlock()

	// The commit would otherwise get its result only at the next drift check.
	if due := result.Watch.Due; !due.IsZero() {
		timers.RequeueNoLaterThan(name, due)
	}

	// A part that is idle must not keep the edits behind it waiting beyond their time.
	if !result.Due.IsZero() {
		timers.RequeueNoLaterThan(name, result.Due)
	}

	// No poll has made this wait, so none would end it.
	if result.Blocker.Is(condition.ApprovalsUnchecked) && !job.Hold.Reason.IsSet() {
		timers.RequeueSoon(name)
	}

	// Maintenance comes last, because it can only move the next reconcile forward.
	due := job.managed.maintenance.track(f.cfg.Log, job.Cluster, result.Report)
	if !due.IsZero() && result.Mode != input.ModePlanOnly {
		timers.RequeueNoLaterThan(name, due)
	}
}

// Wake makes a retry of each of the clusters due at once.
func (f *Fleet) Wake(clusters ...string) {
	for _, name := range clusters {
		f.cfg.Schedule.RequeueAt(name, time.Now())
	}
}
