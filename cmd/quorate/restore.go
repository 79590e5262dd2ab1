package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

func restoreCommand() *cobra.Command {
	var chosen selection
	var from string
	a := application{stuck: time.Hour} // the restore itself asks for an operator after 30 minutes
	c := &cobra.Command{
		Use:   "restore [PATH…] --from BACKUP|TIME",
		Short: "Restore etcd from a backup without a commit",
		Example: `  quorate restore clusters/ha.example.com --from 2026-11-21T22:00:00Z
  quorate restore clusters/ha.example.com --from 2026-11-21T21:52:07Z-000041`,
		Long: `Do what a commit with the annotation quorate.dev/restore does, for when Git is
down. Everything written to Kubernetes after the backup is lost, and the API is
down for about 10 minutes. The approvals in quorate.yaml do not apply.

It prints the plan, asks for confirmation, verifies the backups, and restores
them. Like quorate apply, it also applies the manifests, so use current ones. If
the service is working on the cluster, the service carries the restore out.

Each value of --from is restored once. Ctrl-C cancels the restore if it has not
begun. After that, run the command again, or leave the rest to the service.`,
	}
	chosen.flags(c)
	c.Flags().StringVar(&from, "from", "", "a backup of etcd main as quorate backups lists it, or a time to restore the last backup before it")
	c.Flags().BoolVarP(&a.yes, "yes", "y", false, "restore without asking for confirmation")
	c.Flags().DurationVar(&a.pause, "pause", 5*time.Second, "interval between reconciles while waiting; if not set, doubled during a rollout")
	accessConfig := accessFlags(c, true)
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		if from == "" {
			return errors.New("--from is required: give a backup that quorate backups lists, or a time such as 2026-11-21T22:00:00Z")
		}
		if a.cluster, a.warnings, err = chosen.cluster(c.Context(), c.ErrOrStderr()); err != nil {
			return err
		}
		if a.cluster.Policy.Restore, err = a.cluster.ParseRestore(from); err != nil {
			return fmt.Errorf("--from: %w", err)
		}
		a.c = c
		if err := a.connect(accessConfig()); err != nil {
			return err
		}
		planner, err := a.service.Planner(c.Context(), a.cluster)
		if err != nil {
			return explained(err)
		}
		started, err := a.startRestore(c.Context(), planner)
		if started && err == nil {
			err = a.followRestore(c.Context(), planner)
		}
		if started && err != nil {
			err = a.cancelRestore(c.Context(), planner, err)
		}
		return err
	}
	return c
}

// startRestore reports true if the restore may be on record, also from an earlier run.
func (a *application) startRestore(ctx context.Context, planner reconcile.Planner) (bool, error) {
	planned, err := planner.Plan(ctx, a.cluster)
	if err != nil {
		return false, explained(err)
	}
	if restores := slices.ContainsFunc(planned.Plan.Changes, diff.Change.Restores); !restores && len(planned.Plan.Forbidden()) == 0 {
		last := planned.LastRestore()
		if !last.InProgress() || last.Request != a.cluster.Policy.Restore.Text {
			return false, fmt.Errorf("nothing was changed: %[1]s was already restored. To finish replacing the workers, run quorate apply; to restore again, use --from '%[1]s attempt=%d'",
				strings.Fields(a.cluster.Policy.Restore.Text)[0], planned.NextRestoreAttempt())
		}
		fmt.Fprintf(a.c.OutOrStdout(), "Continuing the restore that started at %s.\n", last.Started.UTC().Format(time.RFC3339))
		return true, nil
	}
	if why := planned.Cluster.Policy.Paused; why != "" {
		return false, fmt.Errorf("nothing was changed: the cluster is paused (%s); run quorate resume, or remove quorate.dev/paused", why)
	}
	if agreed, err := a.agreed(ctx, planned); !agreed || err != nil {
		return false, err
	}
	fmt.Fprintln(a.c.OutOrStdout(), "Verifying the backups.")
	if err := planner.StartRestore(ctx, &planned, restore.Queued, func(context.Context) error { return nil }); err != nil {
		return true, explained(err)
	}
	if forbidden := planned.Plan.Forbidden(); len(forbidden) > 0 {
		return false, fmt.Errorf("nothing was changed: %s", forbidden[0].Reason)
	}
	fmt.Fprintln(a.c.OutOrStdout(), "The backups are good. Starting the restore.")
	return true, nil
}

// cancelLimit bounds the requests that cancel a restore after Ctrl-C.
const cancelLimit = 20 * time.Second

// cancelRestore makes sure that a command that fails leaves no restore behind without saying so.
func (a *application) cancelRestore(ctx context.Context, planner reconcile.Planner, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelLimit)
	defer cancel()
	switch err := planner.CancelRestore(ctx, a.cluster); {
	case err == nil:
		fmt.Fprintln(a.c.ErrOrStderr(), "The restore is canceled, and nothing was changed.")
	case errors.Is(err, restore.ErrBegun):
		fmt.Fprintln(a.c.ErrOrStderr(), "The restore has begun, and cannot be canceled. The service finishes it, or run this command again.")
	default:
		fmt.Fprintf(a.c.ErrOrStderr(), "The restore may still begin within 15 minutes, unless you run quorate pause: %v\n", err)
	}
	return cause
}

// followRestore carries the restore out, or watches while the holder of the lease does.
func (a *application) followRestore(ctx context.Context, planner reconcile.Planner) error {
	for shown := restore.Phase(""); ctx.Err() == nil; wait(ctx, a.pause) {
		session, leaseErr := a.service.OpenSession(ctx, a.cluster)
		if leaseErr == nil {
			defer session.Close(ctx)
			return a.converge(ctx, session)
		}
		if !errors.Is(leaseErr, lease.ErrHeld) {
			return explained(leaseErr)
		}
		last, err := planner.LoadLastRestore(ctx, a.cluster)
		switch {
		case err != nil:
			return explained(err)
		case last.Request != a.cluster.Policy.Restore.Text:
			return errors.New("the restore did not begin in time, or another one has superseded it")
		case last.Phase == restore.Finished:
			fmt.Fprintf(a.c.OutOrStdout(), "etcd: %s. The service now replaces the workers.\n", apply.DescribeRestored(last))
			return nil
		case last.Phase != shown:
			shown = last.Phase
			fmt.Fprintf(a.c.OutOrStdout(), "%s. The holder of the lease carries the restore out: %v\n", last.Phase, leaseErr)
		}
	}
	return errStopped
}
