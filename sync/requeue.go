package sync

import (
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
)

// scheduleNext schedules the cluster's next reconcile according to the result of this one. A problem that an operator must fix
// first is not retried before the next commit or drift check.
func (c *controller) scheduleNext(managed *managedCluster, cluster string, result reconcile.Result) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()

	managed.retryPriority = queue.Push

	next := result.Status.Reconcile
	if next.Requeue != status.RequeueUnreachable {
		c.cfg.Schedule.ResetUnreachable(cluster)
	}
	switch {
	case next.Requeue == status.RequeueUnreachable:
		managed.retryPriority = queue.Unreachable
		c.cfg.Schedule.RequeueUnreachable(cluster)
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

	// The commit would otherwise get its result only at the next drift check.
	if due := result.Watch.Due; !due.IsZero() {
		c.cfg.Schedule.RequeueNoLaterThan(cluster, due)
	}
}
