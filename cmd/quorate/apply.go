package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/topology"
)

func applyCommand() *cobra.Command {
	var selected selection
	var a applyOptions
	c := &cobra.Command{
		Use:   "apply [PATH…]",
		Short: "Apply manifests to AWS, and wait until the clusters are ready",
		Example: `  quorate apply clusters/ha.example.com
  quorate apply clusters --cluster ha.example.com --yes`,
		Long: `Print the plan, ask for confirmation, and apply it, one cluster at a time, until
AWS matches the manifests and the cluster is healthy. While it waits (for AWS, a
zone or etcd), it prints why.

Answering yes, or --yes, confirms a first plan. A restore, the retry of a halted
rollout and the correction of reported drift each need the ID that the plan
prints, in --confirm or in quorate.dev/confirm.

Stopping it at any point loses nothing: run it again to continue. Exits 0 on
success, and 1 if a step failed, a change is forbidden, or there was no progress
for the time given by --progress-deadline.`,
	}

	selected.addFlags(c)
	c.Flags().BoolVarP(&a.yes, "yes", "y", false, "apply without asking for confirmation")
	addConfirmFlag(c, &a.confirmed)
	c.Flags().DurationVar(&a.interval, "interval", 5*time.Second, "shortest interval between reconciles while waiting")
	c.Flags().DurationVar(&a.progressDeadline, "progress-deadline", 20*time.Minute, "give up after this long without progress")
	accessConfig := addAccessFlags(c, true)

	c.RunE = func(c *cobra.Command, _ []string) error {
		a.cmd = c
		if err := a.createService(accessConfig()); err != nil {
			return err
		}

		clusters, warnings, err := selected.loadClusters(c.Context(), c.ErrOrStderr())
		if err != nil {
			return err
		}
		a.warnings = warnings

		for _, cluster := range clusters {
			a.cluster = withConfirmations(cluster, a.confirmed)
			if err := a.applyCluster(c.Context()); err != nil {
				return err
			}
		}
		return nil
	}
	return c
}

// applyOptions holds the flags and the state of quorate apply and quorate restore.
type applyOptions struct {
	yes              bool
	confirmed        []string // the IDs in --confirm
	interval         time.Duration
	progressDeadline time.Duration

	cmd      *cobra.Command
	service  *sync.Service
	progress *progress
	cluster  desired.Cluster // the one that is being applied
	warnings []desired.Problem
	// removesWorkers is set once a plan has had a worker to remove.
	removesWorkers bool
}

// createService creates a service without a Git repository, which reports its plans and steps to the progress display.
func (a *applyOptions) createService(accessConfig access.Config) error {
	priceTable, err := prices.Bundled()
	if err != nil {
		return err
	}

	log := slog.New(slog.DiscardHandler) // the progress display replaces the log
	a.service, err = sync.New(sync.Config{
		Access:  accessConfig,
		Prices:  priceTable,
		Version: versionText(),
		Log:     log,
		Listeners: sync.Listeners{
			OnPlan: func(p planning.Planned) { a.progress.startReconcile(len(p.Steps)) },
			OnStep: func(_ string, o apply.Outcome) { a.progress.recordOutcome(o) },
		},
	})
	return err
}

// applyCluster takes the cluster's lease (its lock in the state store), prints the plan, asks for confirmation, and reconciles
// until AWS matches the manifests.
func (a *applyOptions) applyCluster(ctx context.Context) error {
	session, err := a.service.OpenSession(ctx, a.cluster)
	if errors.Is(err, lease.ErrHeld) {
		return err
	}
	if err != nil {
		return explainAWSError(err)
	}
	defer session.Close(ctx)

	planned, err := session.Plan(ctx, a.cluster)
	if err != nil {
		return explainAWSError(err)
	}
	if agreed, err := a.confirmPlan(ctx, planned); !agreed || err != nil {
		return err
	}

	return a.converge(ctx, session)
}

// converge reconciles with a progress display, and prints the result.
func (a *applyOptions) converge(ctx context.Context, session *sync.Session) error {
	a.progress = newProgress(a.cmd.OutOrStdout(), isTerminal(a.cmd))
	result, err := a.reconcileUntilDone(ctx, session)
	a.progress.stop()

	if last := result.Planned.Restore.Log.Last(); last.Phase == restore.Finished && last.Request == a.cluster.Policy.Restore.Text {
		fmt.Fprintf(a.cmd.OutOrStdout(), "etcd: %s.\n", last.Describe())
	}
	if err != nil {
		a.giveBack(ctx, session)
		return err
	}
	a.printSuccess(result.Planned)
	return nil
}

// giveBack undoes what the removal of workers has suspended and tainted, because no later reconcile may do that.
func (a *applyOptions) giveBack(ctx context.Context, session *sync.Session) {
	if !a.removesWorkers {
		return
	}

	if ctx.Err() != nil {
		fmt.Fprintln(a.cmd.OutOrStdout(), "A node that was being drained stays cordoned. To return it to service, use kubectl uncordon.")
	}
	if err := session.GiveBack(ctx, a.cluster); err != nil {
		fmt.Fprintf(a.cmd.ErrOrStderr(), "warning: Launch may stay suspended, and nodes tainted, until you run the command again: %v\n",
			explainAWSError(err))
	}
}

func (a *applyOptions) printSuccess(planned planning.Planned) {
	out := a.cmd.OutOrStdout()
	if planned.IsDeleted() {
		fmt.Fprintf(out, "Gone: %s, with %d AWS calls.\n", reconcile.DescribeLeftovers(planned.State.Leftovers), a.service.AWSRequestCount())
		return
	}
	if drift := planned.ReportedDrift(); drift.IsSet() {
		fmt.Fprintf(out, "Applied, apart from drift that is only reported: %s.\n", drift)
		return
	}
	fmt.Fprintf(out, "Converged: %d resources as the manifest says, with %d AWS calls.\n",
		planned.State.Topology.Len(), a.service.AWSRequestCount())
}

// confirmPlan prints the plan and reports whether to apply it. It prompts unless the plan is empty or --yes was given. It fails
// without a prompt if the plan has a forbidden change, or an action that needs --confirm.
func (a *applyOptions) confirmPlan(ctx context.Context, planned planning.Planned) (bool, error) {
	if err := a.printAllowedPlan(planned); err != nil {
		return false, err
	}
	if why := planned.UnconfirmedAction(); why.IsSet() {
		return false, unconfirmedError(why)
	}

	if a.yes || planned.Plan.Empty() {
		return true, nil
	}
	return a.askForConfirmation(ctx, "Apply?")
}

// printAllowedPlan prints the plan, and fails if it has a forbidden change.
func (a *applyOptions) printAllowedPlan(planned planning.Planned) error {
	if err := render.Text(a.cmd.OutOrStdout(), planned.Render(a.warnings...), effectPainter(a.cmd)); err != nil {
		return err
	}
	if forbidden := planned.Plan.Forbidden(); len(forbidden) > 0 {
		return errors.New(strings.TrimSpace(fmt.Sprintf("nothing was changed: %s is not allowed: %s\n%s",
			forbidden[0].Ref, forbidden[0].Reason, planned.OverrideHint())))
	}
	return nil
}

func unconfirmedError(why condition.Condition) error {
	return fmt.Errorf("nothing was changed: %s; without a commit, give the ID in --confirm", why)
}

func addConfirmFlag(c *cobra.Command, ids *[]string) {
	c.Flags().StringSliceVar(ids, "confirm", nil,
		"confirm one action by the `ID` that the plan prints, as quorate.dev/confirm does; can be repeated")
}

// withConfirmations returns a copy of c with ids added, as if they were in the annotation quorate.dev/confirm. Each ID
// approves one risky action that a plan has printed.
func withConfirmations(c desired.Cluster, ids []string) desired.Cluster {
	c.Policy.Confirm = slices.Concat(c.Policy.Confirm, ids)
	return c
}

// promptTimeout limits the wait for an answer. Meanwhile this command holds the cluster's lease, so the service cannot make repairs.
const promptTimeout = 5 * time.Minute

// askForConfirmation prompts, and reports whether the answer is "yes". Ctrl-C counts as no. The end of input is an error, because
// a script that runs this command expects it to apply. So is a timeout.
func (a *applyOptions) askForConfirmation(ctx context.Context, question string) (bool, error) {
	out := a.cmd.OutOrStdout()
	fmt.Fprint(out, question+" Only 'yes' is accepted: ")

	// A read cannot be canceled, so it runs in a goroutine.
	answers := make(chan string, 1)
	go func() {
		defer close(answers)
		if line, _ := bufio.NewReader(a.cmd.InOrStdin()).ReadString('\n'); line != "" {
			answers <- line
		}
	}()

	select {
	case answer, given := <-answers:
		if !given {
			fmt.Fprintln(out)
			return false, errors.New("nothing was changed: there was no answer; --yes applies without asking")
		}
		if strings.TrimSpace(answer) == "yes" {
			return true, nil
		}
	case <-time.After(promptTimeout):
		fmt.Fprintln(out)
		return false, fmt.Errorf("nothing was changed: there was no answer within %s; run it again", printable.Duration(promptTimeout))
	case <-ctx.Done():
	}

	fmt.Fprintln(out, "Nothing was changed.")
	return false, nil
}

// reconcileUntilDone reconciles until the manifests are applied, the work stops, or there is no progress for progressDeadline.
func (a *applyOptions) reconcileUntilDone(ctx context.Context, session *sync.Session) (reconcile.Result, error) {
	began := time.Now()
	for {
		result := session.Reconcile(ctx, a.cluster, a.cluster.Digest, reconcile.Operator{})
		report := result.Report
		a.removesWorkers = a.removesWorkers || slices.ContainsFunc(result.Planned.Plan.Changes, removesWorkers)
		switch {
		case ctx.Err() != nil:
			return result, errStopped
		case result.Err != nil:
			return result, explainAWSError(result.Err)
		case result.Status.Applied:
			return result, nil
		case !result.Status.Operation.InFlight: // a started node replacement must go on, even if the plan is refused
			return result, describeStop(result)
		}

		why := result.Status.SyncReason()
		a.progress.recordWait(why)

		// The work may have stalled before this command began.
		quietFor := min(time.Since(began), result.Planned.At.Sub(report.QuietSince))
		if quietFor > a.progressDeadline {
			return result, noProgressError(why, a.progressDeadline)
		}

		if report.State() != apply.Done {
			sleep(ctx, result.Status.RequeueDelay(a.interval))
		}
	}
}

func noProgressError(why condition.Condition, limit time.Duration) error {
	if why.Code == condition.ProgressDeadlineExceeded {
		return errors.New(why.WithRemedy())
	}
	return fmt.Errorf("no progress for %s: %s", printable.Duration(limit), why)
}

func removesWorkers(c diff.Change) bool {
	group, drains := c.DrainedGroup()
	return drains && group.InstanceRole() != topology.ControlPlane
}

// describeStop returns the error for a reconcile that ended with changes left, but with no started operation for the next
// reconcile to continue.
func describeStop(result reconcile.Result) error {
	switch {
	case result.Status.Sync == status.Paused:
		return fmt.Errorf("stopped: %s", result.Status.SyncReason())
	case result.Report.State() == apply.Failed:
		return errors.New(strings.TrimSpace(result.Report.Reason() + "\n" + result.Planned.OverrideHint()))
	}
	return errors.New(result.Status.SyncReason().String())
}

// sleep waits for d, or until ctx is canceled.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
