package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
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
	"github.com/quorate/quorate/internal/cli"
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
	var opts applyOptions
	cmd := &cobra.Command{
		Use:   "apply [PATH…]",
		Short: "Apply manifests to AWS, and wait until the clusters are ready",
		Example: `  quorate apply clusters/ha.example.com
  quorate apply clusters --cluster ha.example.com --yes`,
		Long: `Print the plan, ask for confirmation, and apply it, one cluster at a time, until
AWS matches the manifests and the cluster is healthy. While it waits (for AWS, a
zone or etcd), it prints why. Like quorate run, it logs each write to AWS and
each halt to standard error; --log-level warn leaves out the writes.

Answering yes, or --yes, confirms a first plan. A restore, the retry of a halted
rollout and the correction of reported drift each need the ID that the plan
prints, in --confirm or in quorate.dev/confirm.

Stopping it at any point loses nothing: run it again to continue. Exits 0 on
success, and 1 if a step failed, a change is forbidden, or there was no progress
for the time given by --progress-deadline.`,
	}

	selected.addFlags(cmd)
	cmd.Flags().BoolVarP(&opts.yes, "yes", "y", false, "apply without asking for confirmation")
	addConfirmFlag(cmd, &opts.confirmed)
	cmd.Flags().DurationVar(&opts.interval, "interval", 5*time.Second, "shortest interval between reconciles while waiting")
	cmd.Flags().DurationVar(&opts.progressDeadline, "progress-deadline", 20*time.Minute, "give up after this long without progress")
	accessConfig := addAccessFlags(cmd, keysByDefault)

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		opts.cmd = cmd
		if err := opts.createService(accessConfig()); err != nil {
			return err
		}

		clusters, warnings, err := selected.loadClusters(cmd.Context(), cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		opts.warnings = warnings

		for _, cluster := range clusters {
			opts.cluster = withConfirmations(cluster, opts.confirmed)
			if err := opts.applyCluster(cmd.Context()); err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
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
	log      *logOutput
	input    *bufio.Reader   // shared by all prompts, because it may have buffered the next answer
	cluster  desired.Cluster // the one that is being applied
	warnings []desired.Problem
	// removesWorkers is set once a plan has had a worker to remove.
	removesWorkers bool
}

// createService creates a service without a Git repository, which reports its plans and steps to the progress display, and
// logs to standard error.
func (o *applyOptions) createService(accessConfig access.Config) error {
	priceTable, err := prices.Bundled()
	if err != nil {
		return err
	}

	o.log = &logOutput{w: o.cmd.ErrOrStderr()}
	log, err := cli.NewLoggerTo(o.cmd, o.log)
	if err != nil {
		return err
	}

	o.service, err = sync.New(sync.Config{
		Access:  accessConfig,
		Prices:  priceTable,
		Version: versionText(),
		Log:     log,
		Listeners: sync.Listeners{
			OnPlan: func(p planning.Planned) { o.progress.startReconcile(len(p.Steps)) },
			OnStep: func(_ string, outcome apply.Outcome) { o.progress.recordOutcome(outcome) },
		},
	})
	if err != nil {
		return fmt.Errorf("create the service: %w", err)
	}
	return nil
}

// applyCluster takes the cluster's lease (its lock in the state store), prints the plan, asks for confirmation, and reconciles
// until AWS matches the manifests.
func (o *applyOptions) applyCluster(ctx context.Context) error {
	session, err := o.service.OpenSession(ctx, o.cluster)
	if errors.Is(err, lease.ErrHeld) {
		return err
	}
	if err != nil {
		return explainAWSError(err)
	}
	defer session.Close(ctx)

	planned, err := session.Plan(ctx, o.cluster)
	if err != nil {
		return explainAWSError(err)
	}

	agreed, err := o.confirmPlan(ctx, planned)
	if err != nil {
		return err
	}
	if !agreed {
		return nil
	}
	return o.converge(ctx, session)
}

// converge reconciles with a progress display, and prints the result.
func (o *applyOptions) converge(ctx context.Context, session *sync.Session) error {
	o.progress = newProgress(o.cmd.OutOrStdout(), isTerminal(o.cmd.OutOrStdout()))

	// A log line would tear the progress bar if both were written to the terminal independently.
	if o.progress.screen != nil && isTerminal(o.cmd.ErrOrStderr()) {
		o.log.redirect(o.progress.screen)
	}

	result, err := o.reconcileUntilDone(ctx, session)
	o.log.redirect(o.cmd.ErrOrStderr())
	o.progress.stop()

	// The operator must learn that the data is restored, even if a later step has failed.
	last := result.Planned.Restore.Log.Last()
	if last.Phase == restore.Finished && last.Request == o.cluster.Policy.Restore.Text {
		fmt.Fprintf(o.cmd.OutOrStdout(), "etcd: %s.\n", last.Describe())
	}

	if err != nil {
		o.giveBack(ctx, session)
		return err
	}
	o.printSuccess(result.Planned)
	return nil
}

// giveBack undoes what the removal of workers has suspended and tainted, because no later reconcile may do that.
func (o *applyOptions) giveBack(ctx context.Context, session *sync.Session) {
	if !o.removesWorkers {
		return
	}

	if ctx.Err() != nil {
		fmt.Fprintln(o.cmd.OutOrStdout(), "A node that was being drained stays cordoned. To return it to service, use kubectl uncordon.")
	}
	if err := session.GiveBack(ctx, o.cluster); err != nil {
		fmt.Fprintf(o.cmd.ErrOrStderr(), "warning: Launch may stay suspended, and nodes tainted, until you run the command again: %v\n",
			explainAWSError(err))
	}
}

func (o *applyOptions) printSuccess(planned planning.Planned) {
	out := o.cmd.OutOrStdout()
	if planned.IsDeleted() {
		fmt.Fprintf(out, "Gone: %s, with %d AWS calls.\n", reconcile.DescribeLeftovers(planned.State.Leftovers), o.service.AWSRequestCount())
		return
	}
	if drift := planned.ReportedDrift(); drift.IsSet() {
		fmt.Fprintf(out, "Applied, apart from drift that is only reported: %s.\n", drift)
		return
	}
	fmt.Fprintf(out, "Converged: %d resources as the manifest says, with %d AWS calls.\n",
		planned.State.Topology.Len(), o.service.AWSRequestCount())
}

// confirmPlan prints the plan and reports whether to apply it. It prompts unless the plan is empty or --yes was given. It fails
// without a prompt if the plan has a forbidden change, or an action that needs --confirm.
func (o *applyOptions) confirmPlan(ctx context.Context, planned planning.Planned) (bool, error) {
	if err := o.printAllowedPlan(planned); err != nil {
		return false, err
	}
	if why := planned.UnconfirmedAction(); why.IsSet() {
		return false, unconfirmedError(why)
	}

	if o.yes || planned.Plan.Empty() {
		return true, nil
	}
	return o.askForConfirmation(ctx, "Apply?")
}

// printAllowedPlan prints the plan, and fails if it has a forbidden change.
func (o *applyOptions) printAllowedPlan(planned planning.Planned) error {
	if err := render.Text(o.cmd.OutOrStdout(), planned.Render(o.warnings...), effectPainter(o.cmd)); err != nil {
		return fmt.Errorf("print the plan: %w", err)
	}

	if forbidden := planned.Plan.Forbidden(); len(forbidden) > 0 {
		message := fmt.Sprintf("nothing was changed: %s is not allowed: %s", forbidden[0].Ref, forbidden[0].Reason)
		return errorWithHint(message, planned.OverrideHint())
	}
	return nil
}

// errorWithHint returns an error with the hint, if there is one, on a line of its own.
func errorWithHint(message, hint string) error {
	return errors.New(strings.TrimSpace(message + "\n" + hint))
}

func unconfirmedError(why condition.Condition) error {
	return fmt.Errorf("nothing was changed: %s; without a commit, give the ID in --confirm", why)
}

func addConfirmFlag(cmd *cobra.Command, ids *[]string) {
	cmd.Flags().StringSliceVar(ids, "confirm", nil,
		"confirm one action by the `ID` that the plan prints, as quorate.dev/confirm does; can be repeated")
}

// withConfirmations returns a copy of cluster with ids added, as if they were in the annotation quorate.dev/confirm. Each ID
// approves one risky action that a plan has printed.
func withConfirmations(cluster desired.Cluster, ids []string) desired.Cluster {
	cluster.Policy.Confirm = slices.Concat(cluster.Policy.Confirm, ids)
	return cluster
}

// promptTimeout limits the wait for an answer. Meanwhile this command holds the cluster's lease, so the service cannot make repairs.
const promptTimeout = 5 * time.Minute

// askForConfirmation prompts, and reports whether the answer is "yes". Ctrl-C counts as no. The end of input is an error, because
// a script that runs this command expects it to apply. So is a timeout.
func (o *applyOptions) askForConfirmation(ctx context.Context, question string) (bool, error) {
	out := o.cmd.OutOrStdout()
	fmt.Fprint(out, question+" Only 'yes' is accepted: ")

	if o.input == nil {
		o.input = bufio.NewReader(o.cmd.InOrStdin())
	}

	// A read cannot be canceled, so it runs in a goroutine.
	answers := make(chan string, 1)
	go func() {
		defer close(answers)
		if line, _ := o.input.ReadString('\n'); line != "" { // a read error counts as the end of input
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

// reconcileUntilDone reconciles until the manifests are applied, the work stops, or there is no progress for progressDeadline. It
// returns the last result even with an error, because that says what was done.
func (o *applyOptions) reconcileUntilDone(ctx context.Context, session *sync.Session) (reconcile.Result, error) {
	began := time.Now()
	for {
		result := session.Reconcile(ctx, o.cluster, o.cluster.Digest, reconcile.Operator{})
		report := result.Report
		if slices.ContainsFunc(result.Planned.Plan.Changes, removesWorkers) {
			o.removesWorkers = true
		}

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
		o.progress.recordWait(why)

		// The work may have stalled before this command began.
		quietFor := min(time.Since(began), result.Planned.At.Sub(report.QuietSince))
		if quietFor > o.progressDeadline {
			return result, noProgressError(why, o.progressDeadline)
		}

		if report.State() != apply.Done {
			sleep(ctx, result.Status.RequeueDelay(o.interval))
		}
	}
}

func noProgressError(why condition.Condition, limit time.Duration) error {
	if why.Is(condition.ProgressDeadlineExceeded) {
		return errors.New(why.WithRemedy())
	}
	return fmt.Errorf("no progress for %s: %s", printable.Duration(limit), why)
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
	case result.Report.State() == apply.Failed:
		return errorWithHint(result.Report.Reason(), result.Planned.OverrideHint())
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
