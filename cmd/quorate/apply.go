package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/audit/recording"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
)

func applyCommand() *cobra.Command {
	var selected selection
	var opts applyOptions
	cmd := &cobra.Command{
		Use:   "apply [CLUSTER] [PATH…]",
		Short: "Apply manifests to AWS, and wait until the clusters are ready",
		Example: `  quorate apply clusters/ha.example.com
  quorate apply clusters --cluster ha.example.com --yes`,
		Long: fmt.Sprintf(`Print the plan, ask for confirmation, and apply it, one cluster at a time, until
AWS matches the manifests and the cluster is healthy. While it waits (for AWS, a
zone or etcd), it prints why. Like quorate run, it logs each write to AWS and
each halt to standard error; --log-level warn leaves out the writes.

Answering yes, or --yes, confirms a first plan. A restore, the retry of a halted
rollout and the correction of reported drift each need the ID that the plan
prints, in --confirm or in quorate.dev/confirm.

It obeys the approvals, freezes, windows, order and limits in quorate.yaml. If
one holds a plan back, it fails, and prints an ID that passes. A change has its
approvals if a service has found them, or if the Git host of --repo shows them.

If a service manages the cluster, the command waits until that is idle, and its
changes reach the audit log. A clone that lacks the service's commit needs the
ID that the command prints, in --confirm.

Stopping it at any point loses nothing: run it again to continue. Exits %d on
success, and %d if a step failed, a change is forbidden, or there was no progress
for the time given by --progress-deadline.`, exitOK, exitFailure),
	}

	selected.addFlags(cmd)
	cmd.Flags().BoolVarP(&opts.yes, "yes", "y", false, "apply without asking for confirmation")
	addConfirmFlag(cmd, &opts.confirmed)
	cmd.Flags().DurationVar(&opts.interval, "interval", 5*time.Second, "shortest interval between reconciles while waiting")
	cmd.Flags().DurationVar(&opts.progressDeadline, "progress-deadline", 20*time.Minute, "give up after this long without progress")
	addApprovalFlags(cmd, &opts.repository)
	accessConfig := addAccessFlags(cmd, keysByDefault)

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		runner, err := newApplier(cmd, opts, accessConfig())
		if err != nil {
			return err
		}

		clusters, warnings, err := selected.loadClusters(cmd.Context(), cmd.ErrOrStderr())
		if err != nil {
			return err
		}

		sortByEnvironment(clusters)
		var changes []localChange
		for _, cluster := range clusters {
			changes = append(changes, newLocalChange(cmd, runner.service.Access(), cluster))
		}

		for _, change := range changes {
			if err := runner.applyCluster(cmd.Context(), change, selected.files[change.cluster.Name], warnings); err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}

// applyOptions holds the flags of quorate apply and quorate restore.
type applyOptions struct {
	yes              bool
	confirmed        []string // the IDs in --confirm
	interval         time.Duration
	progressDeadline time.Duration
	// repository is where approvals are looked up. It is zero without --repo.
	repository sync.RepositoryConfig
}

// planConfirmations returns the IDs in --confirm that are for the plan. [localChange] uses the others.
func (o applyOptions) planConfirmations() []string {
	return slices.DeleteFunc(slices.Clone(o.confirmed), func(id string) bool {
		action, _ := confirm.ActionOf(id)
		return action == confirm.ApplyStale || action == confirm.ApplyUnapproved
	})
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

// An applier applies manifests for quorate apply and quorate restore, one cluster at a time, and shows the progress.
type applier struct {
	applyOptions
	cmd     *cobra.Command
	service *sync.Service
	log     *logOutput
	prompt  *prompter

	// audit records the changes to the current cluster.
	audit *recording.CommandLog
	// beforeReconcile, if set, brings the source of the current cluster up to date.
	beforeReconcile func(context.Context)
	// applied has the clusters that the command is done with, by name.
	applied map[string]appliedCluster
	// progress is the display of the current call of converge.
	progress *progress
}

// newApplier returns an applier whose service has no Git repository, reports its plans and steps to the progress display, and
// logs to standard error.
func newApplier(cmd *cobra.Command, opts applyOptions, accessConfig access.Config) (*applier, error) {
	priceTable, err := prices.Bundled()
	if err != nil {
		return nil, err
	}

	a := &applier{
		applyOptions: opts,
		cmd:          cmd,
		log:          &logOutput{w: cmd.ErrOrStderr()},
		prompt:       newPrompter(cmd),
		applied:      map[string]appliedCluster{},
	}
	log, err := cli.NewLoggerTo(cmd, a.log)
	if err != nil {
		return nil, err
	}

	a.service, err = sync.New(sync.Config{
		Access:  accessConfig,
		Prices:  priceTable,
		Version: versionText(),
		Log:     log,
		Listeners: sync.Listeners{
			OnPlan: func(p planning.Planned) { a.progress.startReconcile(len(p.Steps)) },
			OnStep: func(_ string, outcome apply.Outcome) { a.progress.recordOutcome(outcome) },
		},
	})
	if err != nil {
		return nil, fmt.Errorf("create the service: %w", err)
	}
	return a, nil
}

// applyCluster takes the cluster's lease (its lock in the state store), prints the plan, asks for confirmation, and reconciles
// until AWS matches the manifests.
func (a *applier) applyCluster(ctx context.Context, change localChange, files []desired.File, warnings []desired.Problem) error {
	cluster := withConfirmations(change.cluster, a.planConfirmations())
	session, err := a.awaitSession(ctx, func() (*sync.Session, error) { return a.service.OpenSession(ctx, cluster) })
	if err != nil {
		return err
	}
	defer session.Close(ctx)

	source, err := readLocalRules(ctx, cluster, a.applied)
	if err != nil {
		return err
	}

	planned, err := session.Plan(ctx, cluster, source.Earlier(cluster))
	if err != nil {
		return explainAWSError(err)
	}

	if err := a.printAllowedPlan(planned, warnings); err != nil {
		return err
	}

	// The service applies no commit while this command holds the lease. A later pause or freeze is found before each reconcile.
	if err := change.checkServiceCommit(ctx); err != nil {
		return err
	}

	verdict, err := a.checkApprovals(ctx, change, files, planned)
	if err != nil {
		return err
	}

	if verdict.Rules != "" {
		source = withStoredRules(verdict)
	}

	if planned.Drift != nil && planned.Drift.PreviouslyApplied {
		source.earlier = nil // a correction of drift is no change to promote
	}

	if agreed, err := a.confirmPlan(ctx, planned); err != nil || !agreed {
		return err
	}

	return change.runAudited(ctx, &planned, func(log *recording.CommandLog) error {
		a.audit, source.CommandLog = log, log
		if err := change.releaseHolds(ctx, log); err != nil {
			return err
		}

		store, service, err := change.readServiceCommit(ctx)
		if err != nil {
			return err
		}
		a.beforeReconcile = nil
		if service.Managed {
			a.beforeReconcile = func(ctx context.Context) { source.adoptStoredRules(ctx, store, verdict.KnownRules) }
		}

		if err := a.converge(ctx, session, cluster, authorizingSource{Source: &source, change: change, verdict: &verdict}); err != nil {
			return err
		}
		return change.saveVerdict(ctx, &verdict) // an empty plan has had no start
	})
}

// awaitSession calls open until no service holds the cluster's lease, for at most progressDeadline. It does not wait for another
// command, because it could not tell whose manifests are newer.
func (a *applier) awaitSession(ctx context.Context, open func() (*sync.Session, error)) (*sync.Session, error) {
	deadline := time.Now().Add(a.progressDeadline)
	for attempt := 1; ctx.Err() == nil; attempt++ {
		session, err := open()
		if err == nil {
			return session, nil
		}

		held, isHeld := errors.AsType[*lease.HeldError](err)
		if !isHeld {
			return nil, explainAWSError(err)
		}
		isHeldByCommand := held.Record.Parent == ""
		if isHeldByCommand || !time.Now().Before(deadline) {
			return nil, err
		}

		if attempt == 1 {
			fmt.Fprintf(a.cmd.ErrOrStderr(), "Waiting up to %s for the service: %s. "+
				"quorate status shows its work; to take over, stop the service.\n",
				printable.Duration(a.progressDeadline), held.Record)
		}
		clock.Sleep(ctx, a.interval)
	}
	return nil, errStopped
}

// confirmPlan reports whether to apply the plan. It prompts unless the plan is empty or --yes was given. It fails without a prompt
// if the plan has an action that needs --confirm.
func (a *applier) confirmPlan(ctx context.Context, planned planning.Planned) (bool, error) {
	if why := planned.UnconfirmedAction(); why.IsSet() {
		return false, unconfirmedError(why, planned.Confirmations.Unused(), a.planConfirmations())
	}

	if a.yes || planned.Plan.Empty() {
		return true, nil
	}
	return a.prompt.askForConfirmation(ctx, "Apply?")
}

// printAllowedPlan prints the plan, and fails if it has a forbidden change.
func (a *applier) printAllowedPlan(planned planning.Planned, warnings []desired.Problem) error {
	if err := render.Text(a.cmd.OutOrStdout(), planned.Render(warnings...), effectPainter(a.cmd)); err != nil {
		return fmt.Errorf("print the plan: %w", err)
	}

	if forbidden := planned.Plan.Forbidden(); len(forbidden) > 0 {
		message := fmt.Sprintf("nothing was changed: %s is not allowed: %s", forbidden[0].Ref, forbidden[0].Reason)
		return errorWithHint(message, planned.OverrideHint())
	}
	return nil
}

// converge reconciles with a progress display, and prints the result.
func (a *applier) converge(ctx context.Context, session *sync.Session, cluster desired.Cluster, source reconcile.Source) error {
	a.progress = newProgress(a.cmd.OutOrStdout(), isTerminal(a.cmd.OutOrStdout()))

	// A log line would tear the progress bar if both were written to the terminal independently.
	if a.progress.screen != nil && isTerminal(a.cmd.ErrOrStderr()) {
		a.log.redirect(a.progress.screen)
	}

	result, removedWorkers, err := a.reconcileUntilDone(ctx, session, cluster, source)
	a.log.redirect(a.cmd.ErrOrStderr())
	a.progress.stop()

	// The operator must learn that the data is restored, even if a later step has failed.
	last := result.Planned.Restore.Log.Last()
	if last.Phase == restore.Finished && last.Request == cluster.Policy.Restore.Text {
		fmt.Fprintf(a.cmd.OutOrStdout(), "etcd: %s.\n", last.Describe())
	}

	if err != nil {
		if removedWorkers {
			a.giveBack(ctx, session, cluster)
		}
		return err
	}

	a.applied[cluster.Name] = newAppliedCluster(result.Planned)
	a.printSuccess(result.Planned)
	return nil
}

// reconcileUntilDone reconciles until the manifests are applied, the work stops, or there is no progress for progressDeadline. It
// returns the last result even with an error, because that says what was done. removedWorkers is set if a plan had a worker to remove.
func (a *applier) reconcileUntilDone(
	ctx context.Context, session *sync.Session, cluster desired.Cluster, source reconcile.Source,
) (_ reconcile.Result, removedWorkers bool, _ error) {
	began := time.Now()
	var passedPause *string
	for {
		if a.beforeReconcile != nil {
			a.beforeReconcile(ctx)
		}

		reconcileBegan := time.Now()
		result := session.Reconcile(ctx, cluster, cluster.Digest, source)
		a.audit.RecordReconcile(ctx, cluster, result, reconcileBegan)

		// The first reconcile finds a pause only if that was confirmed. A service stores one that is merged meanwhile.
		pause := result.Planned.Accepted.Paused
		if passedPause = cmp.Or(passedPause, &pause); pause != "" && pause != *passedPause {
			cluster.Policy.Paused = pause
		}

		report := result.Report
		removedWorkers = removedWorkers || slices.ContainsFunc(result.Planned.Plan.Changes, removesWorkers)

		switch {
		case ctx.Err() != nil:
			return result, removedWorkers, errStopped
		case result.Err != nil:
			return result, removedWorkers, explainAWSError(result.Err)
		case result.Status.Applied:
			return result, removedWorkers, nil
		case result.Status.Reconcile.Finished && len(result.Watch.Damage) > 0 && !result.Watch.Mending.IsSet():
			return result, removedWorkers, errors.New(result.Status.SyncReason().WithRemedy())
		case !result.Status.Operation.InFlight && !result.Status.Reconcile.Finished: // a started node replacement must go on, even if the plan is refused
			return result, removedWorkers, describeStop(result)
		}

		why := result.Status.SyncReason()
		a.progress.recordWait(why)

		// The work may have stalled before this command began.
		quietFor := min(time.Since(began), result.Planned.At.Sub(report.QuietSince))
		if quietFor > a.progressDeadline && (why.Until.IsZero() || !result.Status.Reconcile.Finished) {
			return result, removedWorkers, noProgressError(why, a.progressDeadline)
		}

		if report.State() != apply.Done || result.Status.Reconcile.Finished {
			clock.Sleep(ctx, result.Status.RequeueDelay(a.interval))
		}
	}
}

// giveBack undoes what the removal of workers has suspended and tainted, because no later reconcile may do that.
func (a *applier) giveBack(ctx context.Context, session *sync.Session, cluster desired.Cluster) {
	if ctx.Err() != nil {
		fmt.Fprintln(a.cmd.OutOrStdout(), "A node that was being drained stays cordoned. To return it to service, use kubectl uncordon.")
	}

	giveBack := func(ctx context.Context) error { return session.CleanUp(ctx, cluster) }
	if err := a.audit.RunStep(ctx, "resume", "launches", giveBack); err != nil {
		fmt.Fprintf(a.cmd.ErrOrStderr(), "warning: Launch may stay suspended, and nodes tainted, until you run the command again: %v\n",
			explainAWSError(err))
	}
}

func (a *applier) printSuccess(planned planning.Planned) {
	out := a.cmd.OutOrStdout()
	if planned.IsDeleted() {
		fmt.Fprintf(out, "Gone: %s, with %d AWS calls.\n",
			reconcile.DescribeLeftovers(planned.State.Leftovers), a.service.Access().AWSRequestCount())
		return
	}
	if drift := planned.ReportedDrift(); drift.IsSet() {
		fmt.Fprintf(out, "Applied, apart from drift that is only reported: %s.\n", drift)
		return
	}
	fmt.Fprintf(out, "Converged: %d resources as the manifest says, with %d AWS calls.\n",
		planned.State.Topology.Len(), a.service.Access().AWSRequestCount())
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

// unconfirmedError says that an action lacks its confirmation. It names the IDs given in --confirm that the plan has no use for.
func unconfirmedError(why condition.Condition, unused, given []string) error {
	wrong := slices.DeleteFunc(slices.Clone(given), func(id string) bool { return !slices.Contains(unused, id) })
	if len(wrong) > 0 {
		return fmt.Errorf("nothing was changed: --confirm %s is mistyped or out of date: %s; give that ID in --confirm",
			printable.Line(strings.Join(wrong, ",")), why)
	}
	return fmt.Errorf("nothing was changed: %s; without a commit, give the ID in --confirm", why)
}
