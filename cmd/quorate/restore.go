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
  quorate restore clusters/ha.example.com --from 2026-11-21T21:52:07Z-000041 --confirm restore-3fa2b81c90de-tpb4k2`,
		Long: `Do what a commit with the annotation quorate.dev/restore does, for when Git is
down. Everything written to Kubernetes after the backup is lost, and the API is
down for about 10 minutes. The approvals in quorate.yaml do not apply.

It prints the plan, asks for confirmation, verifies the backups, and restores
them. Like quorate apply, it also applies the manifests, so use current ones. If
the service is working on the cluster, the service carries the restore out.

With the ID that quorate backups or the plan prints in --confirm, it does not
ask. --yes is enough only if quorum is lost, and --from was never restored.

Ctrl-C cancels the restore if it has not begun. After that, run the command
again, or leave the rest to the service.`,
	}
	chosen.flags(c)
	c.Flags().StringVar(&from, "from", "", "a backup of etcd main as quorate backups lists it, or a time to restore the last backup before it")
	c.Flags().BoolVarP(&a.yes, "yes", "y", false, "restore without asking, if etcd has lost quorum")
	confirmFlag(c, &a.confirmed)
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
		a.cluster = withConfirmations(a.cluster, a.confirmed)
		id, err := a.startRestore(c.Context(), planner)
		if id != "" && err == nil {
			err = a.followRestore(c.Context(), planner, id)
		}
		if id != "" && err != nil {
			err = a.cancelRestore(c.Context(), planner, id, err)
		}
		return err
	}
	return c
}

// startRestore returns the ID of the restore if that may be on record, also from an earlier run.
func (a *application) startRestore(ctx context.Context, planner reconcile.Planner) (string, error) {
	last, err := planner.LoadLastRestore(ctx, a.cluster)
	if err != nil {
		return "", explained(err)
	}
	isSame := last.Request == a.cluster.Policy.Restore.Text && (len(a.confirmed) == 0 || slices.Contains(a.confirmed, last.Confirmation))
	if isSame && last.InProgress() {
		fmt.Fprintf(a.c.OutOrStdout(), "Continuing the restore that started at %s.\n", last.Started.UTC().Format(time.RFC3339))
		return last.Confirmation, nil
	}
	planned, id, err := a.planConfirmedRestore(ctx, planner)
	if id == "" || err != nil {
		return "", err
	}
	fmt.Fprintln(a.c.OutOrStdout(), "Verifying the backups.")
	if err := planner.QueueRestore(ctx, &planned, func(context.Context) error { return nil }); err != nil {
		return id, explained(err)
	}
	if forbidden := planned.Plan.Forbidden(); len(forbidden) > 0 {
		return "", fmt.Errorf("nothing was changed: %s", forbidden[0].Reason)
	}
	fmt.Fprintln(a.c.OutOrStdout(), "The backups are good. Starting the restore.")
	return id, nil
}

// planConfirmedRestore shows the plan, and asks unless the restore is confirmed already. id is empty if the operator declines.
func (a *application) planConfirmedRestore(ctx context.Context, planner reconcile.Planner) (planned reconcile.Planned, id string, err error) {
	request := a.cluster
	request.Policy.Restore.Again = true
	if planned, err = planner.Plan(ctx, request); err != nil {
		return planned, "", explained(err)
	}
	if err := a.show(planned); err != nil {
		return planned, "", err
	}
	if why := planned.Cluster.Policy.Paused; why != "" {
		return planned, "", fmt.Errorf("nothing was changed: the cluster is paused (%s); run quorate resume, or remove quorate.dev/paused", why)
	}
	if !listRestoreRequests(planned)[0].Confirmed {
		if id, err = a.askToRestore(ctx, planned); id == "" || err != nil {
			return planned, "", err
		}
		a.cluster = withConfirmations(a.cluster, []string{id})
		request = withConfirmations(request, []string{id})
		if planned, err = planner.Plan(ctx, request); err != nil { // the answer may have taken minutes
			return planned, "", explained(err)
		}
		if len(planned.Plan.Forbidden()) > 0 {
			return planned, "", a.show(planned)
		}
	}
	if why := planned.UnconfirmedAction(); why.Code != "" {
		return planned, "", unconfirmedError(why)
	}
	return planned, listRestoreRequests(planned)[0].ID, nil
}

// listRestoreRequests has at least one for a plan that asks for a restore and is not refused.
func listRestoreRequests(p reconcile.Planned) []confirm.Request {
	return slices.DeleteFunc(slices.Clone(p.Confirmations()), func(r confirm.Request) bool {
		return r.Action != confirm.Restore && r.Action != confirm.Overwrite
	})
}

// askToRestore returns the ID that the operator agrees to; empty if they decline.
func (a *application) askToRestore(ctx context.Context, planned reconcile.Planned) (string, error) {
	requests := listRestoreRequests(planned)
	first := requests[0]
	switch {
	case len(requests) > 1:
		return "", fmt.Errorf("nothing was changed: whether etcd has quorum cannot be seen from here; if it has lost quorum, add --confirm %s; if not, add --confirm %s", first.ID, requests[1].ID)
	case len(a.confirmed) > 0:
		return "", fmt.Errorf("nothing was changed: %s; use --confirm %s", planned.UnconfirmedAction().Cause(), first.ID)
	case a.yes && planned.WasRestored():
		return "", fmt.Errorf("nothing was changed: %s was already restored. To finish replacing the workers, run quorate apply; to restore it again, add --confirm %s", a.cluster.Policy.Restore.Text, first.ID)
	case a.yes && first.Action == confirm.Overwrite:
		return "", fmt.Errorf("nothing was changed: etcd has quorum; to overwrite its data, add --confirm %s", first.ID)
	case a.yes:
		return first.ID, nil
	}
	if agreed, err := a.ask(ctx, "Do you want to "+first.Effect+"?"); !agreed || err != nil {
		return "", err
	}
	return first.ID, nil
}

// cancelLimit bounds the requests that cancel a restore after Ctrl-C.
const cancelLimit = 20 * time.Second

// cancelRestore makes sure that a command that fails leaves no restore behind without saying so.
func (a *application) cancelRestore(ctx context.Context, planner reconcile.Planner, id string, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelLimit)
	defer cancel()
	switch err := planner.CancelRestore(ctx, a.cluster, id); {
	case err == nil:
		fmt.Fprintln(a.c.ErrOrStderr(), "The restore is canceled, and nothing was changed.")
	case errors.Is(err, restore.ErrBegun):
		fmt.Fprintln(a.c.ErrOrStderr(), "The restore has begun, and cannot be canceled. Run this command again, or the service continues at its next drift check.")
	default:
		fmt.Fprintf(a.c.ErrOrStderr(), "The restore may still begin within 15 minutes, unless you run quorate pause: %v\n", err)
	}
	return cause
}

// followRestore carries the restore out, or watches while the holder of the lease does.
func (a *application) followRestore(ctx context.Context, planner reconcile.Planner, id string) error {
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
		case last.Confirmation != id:
			return errors.New("the restore was canceled, or another one has superseded it; see quorate status")
		case last.Mismatches > 0:
			return errors.New("the restored data differs from the backup; see quorate status")
		case last.Phase == restore.Finished:
			fmt.Fprintf(a.c.OutOrStdout(), "etcd: %s. The service now replaces the workers.\n", last.Describe())
			return nil
		case last.Phase != shown:
			shown = last.Phase
			fmt.Fprintf(a.c.OutOrStdout(), "%s. The holder of the lease carries the restore out: %v\n", last.Phase, leaseErr)
		}
	}
	return errStopped
}
