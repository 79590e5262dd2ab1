package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit/recording"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
)

// A convergence reconciles one cluster, whose lease the command holds, until AWS matches its manifests.
type convergence struct {
	*applier
	session *sync.Session
	cluster desired.Cluster
	source  reconcile.Source
	audit   *recording.CommandLog
	// beforeReconcile, if set, brings source up to date.
	beforeReconcile func(context.Context)

	// removedWorkers is set once a plan has had a worker to remove.
	removedWorkers bool
}

// run reconciles with a progress display, and prints the result.
func (c *convergence) run(ctx context.Context) error {
	c.progress = newProgress(c.cmd.OutOrStdout(), isTerminal(c.cmd.OutOrStdout()))

	// A log line would tear the progress bar if both were written to the terminal independently.
	if c.progress.screen != nil && isTerminal(c.cmd.ErrOrStderr()) {
		c.log.redirect(c.progress.screen)
	}

	result, err := c.reconcileUntilDone(ctx)
	c.log.redirect(c.cmd.ErrOrStderr())
	c.progress.stop()

	// The operator must learn that the data is restored, even if a later step has failed.
	last := result.Planned.Restore.Log.Last()
	if last.Phase == restore.Finished && last.Request == c.cluster.Policy.Restore.Text {
		fmt.Fprintf(c.cmd.OutOrStdout(), "etcd: %s.\n", last.Describe())
	}

	if err != nil {
		if c.removedWorkers {
			c.giveBack(ctx)
		}
		return err
	}

	c.applied[c.cluster.Name] = newAppliedCluster(result.Planned)
	c.printSuccess(result.Planned)
	return nil
}

// reconcileUntilDone reconciles until the manifests are applied, the work stops, or there is no progress for progressDeadline. It
// returns the last result even with an error, because that says what was done.
func (c *convergence) reconcileUntilDone(ctx context.Context) (reconcile.Result, error) {
	cluster := c.cluster
	began := time.Now()
	var passedPause *string
	for {
		if c.beforeReconcile != nil {
			c.beforeReconcile(ctx)
		}

		reconcileBegan := time.Now()
		result := c.session.Reconcile(ctx, cluster, cluster.Digest, c.source)
		c.audit.RecordReconcile(ctx, cluster, result, reconcileBegan)

		// The first reconcile finds a pause only if that was confirmed. A service stores one that is merged meanwhile.
		pause := result.Planned.Accepted.Paused
		if passedPause = cmp.Or(passedPause, &pause); pause != "" && pause != *passedPause {
			cluster.Policy.Paused = pause
		}

		report := result.Report
		c.removedWorkers = c.removedWorkers || slices.ContainsFunc(result.Planned.Plan.Changes, removesWorkers)

		switch {
		case ctx.Err() != nil:
			return result, errStopped
		case result.Err != nil:
			return result, explainAWSError(result.Err)
		case result.Status.Applied:
			return result, nil
		case result.Status.Reconcile.Finished && len(result.Watch.Damage) > 0 && !result.Watch.Mending.IsSet():
			return result, errors.New(result.Status.SyncReason().WithRemedy())
		case !result.Status.Operation.InFlight && !result.Status.Reconcile.Finished: // a started node replacement must go on, even if the plan is refused
			return result, describeStop(result)
		}

		why := result.Status.SyncReason()
		c.progress.recordWait(why)

		// The work may have stalled before this command began.
		quietFor := min(time.Since(began), result.Planned.At.Sub(report.QuietSince))
		if quietFor > c.progressDeadline && (why.Until.IsZero() || !result.Status.Reconcile.Finished) {
			return result, noProgressError(why, c.progressDeadline)
		}

		if report.State() != apply.Done || result.Status.Reconcile.Finished {
			clock.Sleep(ctx, result.Status.RequeueDelay(c.interval))
		}
	}
}

// giveBack undoes what the removal of workers has suspended and tainted, because no later reconcile may do that.
func (c *convergence) giveBack(ctx context.Context) {
	if ctx.Err() != nil {
		fmt.Fprintln(c.cmd.OutOrStdout(), "A node that was being drained stays cordoned. To return it to service, use kubectl uncordon.")
	}

	giveBack := func(ctx context.Context) error { return c.session.CleanUp(ctx, c.cluster) }
	if err := c.audit.RunStep(ctx, "resume", "launches", giveBack); err != nil {
		fmt.Fprintf(c.cmd.ErrOrStderr(), "warning: Launch may stay suspended, and nodes tainted, until you run the command again: %v\n",
			explainAWSError(err))
	}
}

func (c *convergence) printSuccess(planned planning.Planned) {
	out := c.cmd.OutOrStdout()
	if planned.IsDeleted() {
		fmt.Fprintf(out, "Gone: %s, with %d AWS calls.\n",
			reconcile.DescribeLeftovers(planned.State.Leftovers), c.service.Access().AWSRequestCount())
		return
	}
	if drift := planned.ReportedDrift(); drift.IsSet() {
		fmt.Fprintf(out, "Applied, apart from drift that is only reported: %s.\n", drift)
		return
	}
	fmt.Fprintf(out, "Converged: %d resources as the manifest says, with %d AWS calls.\n",
		planned.State.Topology.Len(), c.service.Access().AWSRequestCount())
}

func removesWorkers(change diff.Change) bool {
	group, drains := change.DrainedGroup()
	return drains && group.InstanceRole() != topology.ControlPlane
}

// describeStop returns the error for a reconcile that ended with changes left, but with no started operation for the next
// reconcile to continue.
func describeStop(result reconcile.Result) error {
	switch {
	case result.Status.Sync == status.Paused:
		return fmt.Errorf("stopped: %s", result.Status.SyncReason())
	case result.Verdict != nil && result.Verdict.Reason.Override != "":
		message := "stopped by " + rules.File + ": " + result.Verdict.Reason.Cause()
		return errorWithHint(message, "Run the command again once the rules allow it, or pass them with --confirm "+result.Verdict.Reason.Override)
	case result.Report.State() == apply.Failed:
		return errorWithHint(result.Report.Reason(), result.Planned.OverrideHint())
	}
	return errors.New(result.Status.SyncReason().String())
}

func noProgressError(why condition.Condition, limit time.Duration) error {
	if why.Is(condition.ProgressDeadlineExceeded) {
		return errors.New(why.WithRemedy())
	}
	return fmt.Errorf("no progress for %s: %s", printable.Duration(limit), why)
}
