package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit/recording"
	"github.com/quorate/quorate/sync/state/lease"
)

// restoreDeadline is longer than the 20 minutes after which, by default, a restore reports that it is stuck.
const restoreDeadline = time.Hour

func restoreCommand() *cobra.Command {
	var selected selection
	var from string
	opts := applyOptions{progressDeadline: restoreDeadline}
	cmd := &cobra.Command{
		Use:   "restore [CLUSTER] [PATH…] --from BACKUP|TIME",
		Short: "Restore etcd from a backup without a commit",
		Example: `  quorate restore clusters/ha.example.com --from 2026-11-21T22:00:00Z
  quorate restore clusters/ha.example.com --from 2026-11-21T21:52:07Z-000041 --confirm restore-3fa2b81c90de-tpb4k2`,
		Long: `Do what a commit with the annotation quorate.dev/restore does, for when Git is
down. Everything written to Kubernetes after the backup is lost, and the API is
down for about 10 minutes. The rules in quorate.yaml do not apply.

It prints the plan, asks for confirmation, verifies the backups, and restores
them. Like quorate apply, it also applies the manifests, so use current ones. If
the service is working on the cluster, the service carries the restore out.

With the ID that quorate backups or the plan prints in --confirm, it does not
ask. --yes is enough only if quorum is lost, and --from was never restored.

Ctrl-C cancels the restore if it has not begun. After that, run the command
again, or leave the rest to the service.`,
	}

	selected.addFlags(cmd)
	cmd.Flags().StringVar(&from, "from", "",
		"a backup of etcd main as quorate backups lists it, or a time to restore the last backup before it")
	cmd.Flags().BoolVarP(&opts.yes, "yes", "y", false, "restore without asking, if etcd has lost quorum")
	addConfirmFlag(cmd, &opts.confirmed)
	cmd.Flags().DurationVar(&opts.interval, "interval", 5*time.Second, "shortest interval between reconciles while waiting")
	accessConfig := addAccessFlags(cmd, keysByDefault)

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if from == "" {
			return errors.New("--from is required: give a backup that quorate backups lists, or a time such as 2026-11-21T22:00:00Z")
		}

		cluster, warnings, err := selected.loadSingleCluster(cmd.Context(), cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		cluster.Policy.Restore, err = cluster.ParseRestore(from)
		if err != nil {
			return fmt.Errorf("--from: %w", err)
		}

		runner, err := newApplier(cmd, opts, accessConfig())
		if err != nil {
			return err
		}
		planner, err := runner.service.Access().Planner(cmd.Context(), cluster)
		if err != nil {
			return explainAWSError(err)
		}

		run := restoreRun{
			applier:  runner,
			planner:  planner,
			change:   newLocalChange(cmd, runner.service.Access(), cluster, "--from", from),
			cluster:  withConfirmations(cluster, opts.planConfirmations()),
			files:    selected.files[cluster.Name],
			warnings: warnings,
		}
		return run.restoreCluster(cmd.Context())
	}
	return cmd
}

// A restoreRun is one run of quorate restore.
type restoreRun struct {
	*applier
	planner planning.Planner
	change  localChange
	// cluster asks for the restore in its policy. It gains the ID that the operator confirms.
	cluster  desired.Cluster
	files    []desired.File
	warnings []desired.Problem
	// verdict is that of the approvals, once the restore is planned.
	verdict authorization.LocalVerdict
}

// errDeclined means that the operator has declined the restore at the prompt. The command then succeeds.
var errDeclined = errors.New("the restore was declined")

// restoreCluster starts the restore, or finds the same one already in progress, and follows it to its end.
func (r *restoreRun) restoreCluster(ctx context.Context) error {
	r.planner.Earlier = findUnreadEarlier(r.cluster)
	last, err := r.planner.Restorer().Last(ctx, r.cluster)
	if err != nil {
		return explainAWSError(err)
	}

	isSameBackup := last.Request == r.cluster.Policy.Restore.Text
	isSameConfirmation := len(r.planConfirmations()) == 0 || slices.Contains(r.confirmed, last.Confirmation)
	if isSameBackup && isSameConfirmation && last.InProgress() {
		fmt.Fprintf(r.cmd.OutOrStdout(), "Continuing the restore that started at %s.\n", last.Started.UTC().Format(time.RFC3339))
		if last.Confirmation == "" {
			return nil // a restore can only be followed by its ID
		}
		return r.change.runAudited(ctx, nil, func(log *recording.CommandLog) error {
			return r.followOrCancel(ctx, log, last.Confirmation)
		})
	}

	planned, err := r.planConfirmedRestore(ctx)
	if errors.Is(err, errDeclined) {
		return nil
	}
	if err != nil {
		return err
	}

	id := listRestoreRequests(planned)[0].ID
	queue := func(ctx context.Context) error { return r.queueRestore(ctx, planned, id) }
	return r.change.runAudited(ctx, &planned, func(log *recording.CommandLog) error {
		if err := r.change.releaseHolds(ctx, log); err != nil {
			return err
		}
		if err := r.change.saveVerdict(ctx, &r.verdict); err != nil {
			return err
		}
		if err := log.RunStep(ctx, "queue", id, queue); err != nil {
			return err
		}
		return r.followOrCancel(ctx, log, id)
	})
}

// planConfirmedRestore shows the plan, and asks unless the restore is confirmed already. It returns the confirmed plan, or
// errDeclined.
func (r *restoreRun) planConfirmedRestore(ctx context.Context) (planning.Planned, error) {
	request := r.cluster
	request.Policy.Restore.Repeat = true
	planned, err := r.planner.Plan(ctx, request)
	if err != nil {
		return planning.Planned{}, explainAWSError(err)
	}

	if err := r.printAllowedPlan(planned, r.warnings); err != nil {
		return planning.Planned{}, err
	}
	if why := planned.Cluster.Policy.Paused; why != "" {
		return planning.Planned{}, fmt.Errorf(
			"nothing was changed: the cluster is paused (%s); %s", why, planned.Cluster.Policy.PausedBy.Remedy(planned.Cluster.Name))
	}
	if err := r.change.checkServiceCommit(ctx); err != nil {
		return planning.Planned{}, err
	}
	if r.verdict, err = r.checkApprovals(ctx, r.change, r.files, planned); err != nil {
		return planning.Planned{}, err
	}

	if !listRestoreRequests(planned)[0].Confirmed {
		id, err := r.askToRestore(ctx, planned)
		if err != nil {
			return planning.Planned{}, err
		}

		// Plan again, because the prompt may have taken minutes.
		r.cluster = withConfirmations(r.cluster, []string{id})
		request = withConfirmations(request, []string{id})
		planned, err = r.planner.Plan(ctx, request)
		if err != nil {
			return planning.Planned{}, explainAWSError(err)
		}
		if len(planned.Plan.Forbidden()) > 0 {
			return planning.Planned{}, r.printAllowedPlan(planned, r.warnings)
		}
	}

	if why := planned.UnconfirmedAction(); why.IsSet() {
		return planning.Planned{}, unconfirmedError(why, planned.Confirmations.Unused(), r.planConfirmations())
	}
	return planned, nil
}

// listRestoreRequests returns the plan's requests for the operator to confirm an etcd restore, each with its ID. There is at
// least one if the plan asks for a restore and is not refused, and two if it is unknown whether etcd has quorum.
func listRestoreRequests(p planning.Planned) []confirm.Request {
	return slices.DeleteFunc(slices.Clone(p.Confirmations.Requests()), func(r confirm.Request) bool {
		return r.Action != confirm.Restore && r.Action != confirm.Overwrite
	})
}

// askToRestore returns the confirmation ID that the operator accepts, by --yes or at the prompt, or errDeclined.
func (r *restoreRun) askToRestore(ctx context.Context, planned planning.Planned) (string, error) {
	requests := listRestoreRequests(planned)
	first := requests[0]
	switch {
	case len(requests) > 1:
		return "", fmt.Errorf("nothing was changed: whether etcd has quorum cannot be seen from here; "+
			"if it has lost quorum, add --confirm %s; if not, add --confirm %s", first.ID, requests[1].ID)
	case len(r.planConfirmations()) > 0:
		return "", fmt.Errorf("nothing was changed: %s; use --confirm %s", planned.UnconfirmedAction().Cause(), first.ID)
	case r.yes && planned.Restore.Log.Has(r.cluster.Policy.Restore.Text):
		return "", fmt.Errorf("nothing was changed: %s was already restored. To finish replacing the workers, run quorate apply; "+
			"to restore it again, add --confirm %s", r.cluster.Policy.Restore.Text, first.ID)
	case r.yes && first.Action == confirm.Overwrite:
		return "", fmt.Errorf("nothing was changed: etcd has quorum; to overwrite its data, add --confirm %s", first.ID)
	case r.yes:
		return first.ID, nil
	}

	agreed, err := r.prompt.askForConfirmation(ctx, "Do you want to "+first.Effect+"?")
	if err != nil {
		return "", err
	}
	if !agreed {
		return "", errDeclined
	}
	return first.ID, nil
}

// queueRestore verifies the backups, and records the restore with the confirmation id in the state store.
func (r *restoreRun) queueRestore(ctx context.Context, planned planning.Planned, id string) error {
	fmt.Fprintln(r.cmd.OutOrStdout(), "Verifying the backups.")
	refusal, err := r.planner.Restorer().Queue(ctx, planned.Cluster, &planned.Restore, func(context.Context) error { return nil })
	if err != nil {
		r.cancelRestore(ctx, id) // it may have been recorded in spite of the error
		return explainAWSError(err)
	}
	if refusal.IsSet() {
		return fmt.Errorf("nothing was changed: %s", refusal)
	}

	fmt.Fprintln(r.cmd.OutOrStdout(), "The backups are good. Starting the restore.")
	return nil
}

// followOrCancel follows the restore to its end. After a failure, it tries to cancel the restore.
func (r *restoreRun) followOrCancel(ctx context.Context, log *recording.CommandLog, id string) error {
	if err := r.followRestore(ctx, log, id); err != nil {
		r.cancelRestore(ctx, id)
		return err
	}
	return nil
}

// followRestore runs the restore if it can take the cluster's lease (its lock in the state store). While another process holds
// the lease, it prints that process's progress.
func (r *restoreRun) followRestore(ctx context.Context, log *recording.CommandLog, id string) error {
	var printedPhase restore.Phase
	for ctx.Err() == nil {
		session, leaseErr := r.service.OpenSession(ctx, r.cluster)
		if leaseErr == nil {
			defer session.Close(ctx)

			// The service may have applied a commit since the plan was shown.
			if err := r.change.checkServiceCommit(ctx); err != nil {
				return err
			}

			converging := convergence{applier: r.applier, session: session, cluster: r.cluster, source: restoreSource{log}, audit: log}
			return converging.run(ctx)
		}
		if !errors.Is(leaseErr, lease.ErrHeld) {
			return explainAWSError(leaseErr)
		}

		last, err := r.planner.Restorer().Last(ctx, r.cluster)
		if err != nil {
			return explainAWSError(err)
		}

		switch {
		case last.Confirmation != id:
			return errors.New("the restore was canceled, or another one has superseded it; see quorate status")
		case last.Mismatches > 0:
			return errors.New("the restored data differs from the backup; see quorate status")
		case last.Phase == restore.Finished:
			fmt.Fprintf(r.cmd.OutOrStdout(), "etcd: %s. The service now replaces the workers.\n", last.Describe())
			return nil
		case last.Phase != printedPhase:
			printedPhase = last.Phase
			fmt.Fprintf(r.cmd.OutOrStdout(), "%s. The holder of the lease carries the restore out: %v\n", last.Phase, leaseErr)
		}

		clock.Sleep(ctx, r.interval)
	}
	return errStopped
}

// cancelTimeout bounds the requests that cancel a restore after Ctrl-C.
const cancelTimeout = 20 * time.Second

// cancelRestore tries to cancel the restore after the command failed or was interrupted, and tells the user whether it may
// still run.
func (r *restoreRun) cancelRestore(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelTimeout)
	defer cancel()

	err := r.planner.Restorer().Cancel(ctx, r.cluster, id)
	switch {
	case err == nil:
		fmt.Fprintln(r.cmd.ErrOrStderr(), "The restore is canceled, and nothing was changed.")
	case errors.Is(err, restore.ErrAlreadyStarted):
		fmt.Fprintln(r.cmd.ErrOrStderr(),
			"The restore has begun, and cannot be canceled. Run this command again, or the service continues at its next drift check.")
	default:
		fmt.Fprintf(r.cmd.ErrOrStderr(), "The restore may still begin within 15 minutes, unless you run quorate pause: %v\n", err)
	}
}
