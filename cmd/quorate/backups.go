package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync/backups"
)

// backupsOptions holds the flags of quorate backups.
type backupsOptions struct {
	clusterOptions
	output, backup string
	verify, all    bool
}

func backupsCommand() *cobra.Command {
	var opts backupsOptions
	cmd := &cobra.Command{
		Use:     "backups [CLUSTER] [PATH…]",
		Short:   "List etcd backups and volume snapshots, and verify backups",
		Example: "  quorate backups clusters --cluster ha.example.com --verify",
		Long: `List etcd-manager's backups and the EBS snapshots of the etcd volumes, newest
first, with their age, size and verification result. It needs neither a running
cluster nor valid manifests, and changes nothing. It ends with the annotations
that restore the newest backup, or the one given by --backup.

With --verify, it restores the newest backup of each etcd cluster into a
scratch directory on this computer, checks it, and deletes it again. A backup
holds all Secrets of the cluster. The result is printed and not stored.

Exits 1 if --verify finds a corrupt backup or cannot verify one, and 2 if
the command line or the manifest is invalid.`,
	}

	flags := cmd.Flags()
	flags.BoolVar(&opts.verify, "verify", false, "download and verify the newest backup of each etcd cluster")
	flags.StringVar(&opts.backup, "backup", "", "show or verify only the backup with this name")
	flags.BoolVar(&opts.all, "all", false, "show all backups, not only the newest and those with a verification result")
	opts.addHealthFlags(cmd)
	cli.AddOutputFlag(cmd, &opts.output, "text", "json")

	opts.runForEachCluster(cmd, opts.run)
	return cmd
}

// run lists the backups and snapshots of one cluster, and verifies backups if --verify is set.
func (o *backupsOptions) run(ctx context.Context, cmd *cobra.Command, cluster desired.Cluster) error {
	client, err := o.access().Backups(ctx, cluster)
	if err != nil {
		return explainAWSError(err)
	}

	stores, err := client.Load(ctx, cluster.Settings())
	if err != nil {
		return explainAWSError(err)
	}

	list := backupList{Cluster: cluster.Name, At: client.Now(), Backups: []backupRow{}, Snapshots: []actual.Snapshot{}}
	verified := true
	for _, store := range stores {
		if problem := store.Problem(list.At, cluster.Policy.Stopped); problem.IsSet() {
			list.Problems = append(list.Problems, problem.String())
		}

		rows := o.listRows(ctx, client, store)
		if o.hasFailedVerification(rows) {
			verified = false
		}
		list.Backups = append(list.Backups, rows...)
	}
	if o.backup != "" && len(list.Backups) == 0 {
		return fmt.Errorf("%s has no backup %q; list them with --all", cluster.Name, o.backup)
	}

	if o.backup == "" {
		snapshots, err := o.access().EtcdSnapshots(ctx, cluster)
		if err != nil { // still list the backups, which matter most when EC2 is down
			list.Problems = append(list.Problems, "cannot list the snapshots: "+explainAWSError(err).Error())
		}
		list.Snapshots = append(list.Snapshots, snapshots...)
	}

	list.Restore, err = o.buildRestoreOffer(ctx, cluster, list.Backups)
	if err != nil {
		list.Problems = append(list.Problems, "cannot print the confirmation of a restore: "+explainAWSError(err).Error())
	}

	if err := o.printList(cmd.OutOrStdout(), list); err != nil {
		return fmt.Errorf("print the backups: %w", err)
	}
	if !verified {
		return errProblems
	}
	return nil
}

// hasFailedVerification reports whether --verify failed for the rows of one etcd cluster. Having no backup is a failure, unless
// --backup names one, which then belongs to another etcd cluster.
func (o *backupsOptions) hasFailedVerification(rows []backupRow) bool {
	if !o.verify {
		return false
	}
	if len(rows) == 0 {
		return o.backup == ""
	}
	return rows[0].Verification.Outcome != backups.Verified
}

func (o *backupsOptions) printList(w io.Writer, list backupList) error {
	if o.output == "json" {
		return writeJSON(w, list)
	}
	return list.writeText(w, o.all)
}

// buildRestoreOffer returns the offer for the newest backup of etcd main in rows that is not known to be corrupt, or nil if there
// is none.
func (o *backupsOptions) buildRestoreOffer(ctx context.Context, cluster desired.Cluster, rows []backupRow) (*restoreOffer, error) {
	i := slices.IndexFunc(rows, func(b backupRow) bool {
		return b.Etcd == "main" && (b.Verification == nil || b.Verification.Outcome != backups.Corrupt)
	})
	if i < 0 {
		return nil, nil
	}

	planner, err := o.access().Planner(ctx, cluster)
	if err != nil {
		return nil, err
	}

	requests, err := planner.Restorer().ListRequests(ctx, cluster, rows[i].Name)
	if err != nil {
		return nil, err
	}
	return &restoreOffer{Backup: rows[i].Name, Confirmations: requests}, nil
}

// listRows returns the selected backups, newest first. With --verify it verifies the first.
func (o *backupsOptions) listRows(ctx context.Context, client backups.Client, store backups.Status) (rows []backupRow) {
	for _, backup := range slices.Backward(store.Backups) {
		if o.backup != "" && backup.Name != o.backup {
			continue
		}

		row := backupRow{Etcd: store.Etcd, Store: store.Store, Name: backup.Name, Time: backup.Time, Size: backup.Size}
		if o.verify && len(rows) == 0 {
			verification, _ := client.Verify(ctx, store.Store, backup) // a backup that no longer exists has the outcome Failed
			row.Verification = &verification
		} else if verification, found := store.Find(backup); found {
			row.Verification = &verification
		}
		rows = append(rows, row)
	}
	return rows
}
