package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// restoreDeadline is longer than the 30 minutes after which a restore reports that it is stuck.
const restoreDeadline = time.Hour

func restoreCommand() *cobra.Command {
	var selected selection
	var from string
	opts := applyOptions{progressDeadline: restoreDeadline}
	cmd := &cobra.Command{
		Use:   "restore [PATH…] --from BACKUP|TIME",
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

		opts.cmd = cmd
		opts.cluster = cluster
		opts.warnings = warnings
		if err := opts.createService(accessConfig()); err != nil {
			return err
		}
		return opts.restoreCluster(cmd.Context())
	}
	return cmd
}

// restoreCluster starts the restore and follows it to its end. After a failure, it tries to cancel the restore.
func (o *applyOptions) restoreCluster(ctx context.Context) error {
	planner, err := o.service.Planner(ctx, o.cluster)
	if err != nil {
		return explainAWSError(err)
	}

	o.cluster = withConfirmations(o.cluster, o.confirmed)
	id, err := o.startRestore(ctx, planner)
	if err != nil {
		if id != "" {
			o.cancelRestore(ctx, planner, id)
		}
		return err
	}
	if id == "" {
		return nil // the operator has declined
	}

	if err := o.followRestore(ctx, planner, id); err != nil {
		o.cancelRestore(ctx, planner, id)
		return err
	}
	return nil
}

// startRestore plans, confirms and queues a restore, or finds the same one already in progress. It returns the ID by which the
// operator confirmed the restore, even with an error, if the restore may be recorded in the state store. Otherwise the ID is
// empty.
func (o *applyOptions) startRestore(ctx context.Context, planner planning.Planner) (string, error) {
	last, err := planner.Restorer().Last(ctx, o.cluster)
	if err != nil {
		return "", explainAWSError(err)
	}

	isSameBackup := last.Request == o.cluster.Policy.Restore.Text
	isSameConfirmation := len(o.confirmed) == 0 || slices.Contains(o.confirmed, last.Confirmation)
	if isSameBackup && isSameConfirmation && last.InProgress() {
		fmt.Fprintf(o.cmd.OutOrStdout(), "Continuing the restore that started at %s.\n", last.Started.UTC().Format(time.RFC3339))
		return last.Confirmation, nil
	}

	planned, id, err := o.planConfirmedRestore(ctx, planner)
	if err != nil {
		return "", err
	}
	if id == "" {
		return "", nil
	}

	fmt.Fprintln(o.cmd.OutOrStdout(), "Verifying the backups.")
	refusal, err := planner.Restorer().Queue(ctx, planned.Cluster, &planned.Restore, func(context.Context) error { return nil })
	if err != nil {
		return id, explainAWSError(err)
	}
	if refusal.IsSet() {
		return "", fmt.Errorf("nothing was changed: %s", refusal)
	}

	fmt.Fprintln(o.cmd.OutOrStdout(), "The backups are good. Starting the restore.")
	return id, nil
}

// planConfirmedRestore shows the plan, and asks unless the restore is confirmed already. It returns the plan and the ID that confirms
// it. The ID is empty if the operator declines.
func (o *applyOptions) planConfirmedRestore(ctx context.Context, planner planning.Planner) (planning.Planned, string, error) {
	var none planning.Planned

	request := o.cluster
	request.Policy.Restore.Repeat = true
	planned, err := planner.Plan(ctx, request)
	if err != nil {
		return none, "", explainAWSError(err)
	}

	if err := o.printAllowedPlan(planned); err != nil {
		return none, "", err
	}
	if why := planned.Cluster.Policy.Paused; why != "" {
		return none, "", fmt.Errorf("nothing was changed: the cluster is paused (%s); run quorate resume, or remove quorate.dev/paused", why)
	}

	if !listRestoreRequests(planned)[0].Confirmed {
		id, err := o.askToRestore(ctx, planned)
		if err != nil {
			return none, "", err
		}
		if id == "" {
			return none, "", nil
		}

		// Plan again, because the prompt may have taken minutes.
		o.cluster = withConfirmations(o.cluster, []string{id})
		request = withConfirmations(request, []string{id})
		planned, err = planner.Plan(ctx, request)
		if err != nil {
			return none, "", explainAWSError(err)
		}
		if len(planned.Plan.Forbidden()) > 0 {
			return none, "", o.printAllowedPlan(planned)
		}
	}

	if why := planned.UnconfirmedAction(); why.IsSet() {
		return none, "", unconfirmedError(why)
	}
	return planned, listRestoreRequests(planned)[0].ID, nil
}

// listRestoreRequests returns the plan's requests for the operator to confirm an etcd restore, each with its ID. There is at
// least one if the plan asks for a restore and is not refused, and two if it is unknown whether etcd has quorum.
func listRestoreRequests(p planning.Planned) []confirm.Request {
	return slices.DeleteFunc(slices.Clone(p.Confirmations.Requests()), func(r confirm.Request) bool {
		return r.Action != confirm.Restore && r.Action != confirm.Overwrite
	})
}

// askToRestore returns the confirmation ID that the operator accepts, by --yes or at the prompt. It is empty if they decline.
func (o *applyOptions) askToRestore(ctx context.Context, planned planning.Planned) (string, error) {
	requests := listRestoreRequests(planned)
	first := requests[0]
	switch {
	case len(requests) > 1:
		return "", fmt.Errorf("nothing was changed: whether etcd has quorum cannot be seen from here; "+
			"if it has lost quorum, add --confirm %s; if not, add --confirm %s", first.ID, requests[1].ID)
	case len(o.confirmed) > 0:
		return "", fmt.Errorf("nothing was changed: %s; use --confirm %s", planned.UnconfirmedAction().Cause(), first.ID)
	case o.yes && planned.Restore.Log.Has(o.cluster.Policy.Restore.Text):
		return "", fmt.Errorf("nothing was changed: %s was already restored. To finish replacing the workers, run quorate apply; "+
			"to restore it again, add --confirm %s", o.cluster.Policy.Restore.Text, first.ID)
	case o.yes && first.Action == confirm.Overwrite:
		return "", fmt.Errorf("nothing was changed: etcd has quorum; to overwrite its data, add --confirm %s", first.ID)
	case o.yes:
		return first.ID, nil
	}

	agreed, err := o.askForConfirmation(ctx, "Do you want to "+first.Effect+"?")
	if err != nil {
		return "", err
	}
	if !agreed {
		return "", nil
	}
	return first.ID, nil
}

// cancelTimeout bounds the requests that cancel a restore after Ctrl-C.
const cancelTimeout = 20 * time.Second

// cancelRestore tries to cancel the restore after the command failed or was interrupted, and tells the user whether it may
// still run.
func (o *applyOptions) cancelRestore(ctx context.Context, planner planning.Planner, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelTimeout)
	defer cancel()

	err := planner.Restorer().Cancel(ctx, o.cluster, id)
	switch {
	case err == nil:
		fmt.Fprintln(o.cmd.ErrOrStderr(), "The restore is canceled, and nothing was changed.")
	case errors.Is(err, restore.ErrAlreadyStarted):
		fmt.Fprintln(o.cmd.ErrOrStderr(),
			"The restore has begun, and cannot be canceled. Run this command again, or the service continues at its next drift check.")
	default:
		fmt.Fprintf(o.cmd.ErrOrStderr(), "The restore may still begin within 15 minutes, unless you run quorate pause: %v\n", err)
	}
}

// followRestore runs the restore if it can take the cluster's lease (its lock in the state store). While another process holds
// the lease, it prints that process's progress.
func (o *applyOptions) followRestore(ctx context.Context, planner planning.Planner, id string) error {
	var printedPhase restore.Phase
	for ctx.Err() == nil {
		session, leaseErr := o.service.OpenSession(ctx, o.cluster)
		if leaseErr == nil {
			defer session.Close(ctx)
			return o.converge(ctx, session)
		}
		if !errors.Is(leaseErr, lease.ErrHeld) {
			return explainAWSError(leaseErr)
		}

		last, err := planner.Restorer().Last(ctx, o.cluster)
		if err != nil {
			return explainAWSError(err)
		}

		switch {
		case last.Confirmation != id:
			return errors.New("the restore was canceled, or another one has superseded it; see quorate status")
		case last.Mismatches > 0:
			return errors.New("the restored data differs from the backup; see quorate status")
		case last.Phase == restore.Finished:
			fmt.Fprintf(o.cmd.OutOrStdout(), "etcd: %s. The service now replaces the workers.\n", last.Describe())
			return nil
		case last.Phase != printedPhase:
			printedPhase = last.Phase
			fmt.Fprintf(o.cmd.OutOrStdout(), "%s. The holder of the lease carries the restore out: %v\n", last.Phase, leaseErr)
		}

		sleep(ctx, o.interval)
	}
	return errStopped
}
