package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/backups"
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
		Long: fmt.Sprintf(`List etcd-manager's backups and the EBS snapshots of the etcd volumes, newest
first, with their age, size and verification result. It needs neither a running
cluster nor valid manifests, and changes nothing. It ends with the annotations
that restore the newest backup, or the one given by --backup.

With --verify, it restores the newest backup of each etcd cluster into a
scratch directory on this computer, checks it, and deletes it again. A backup
holds all Secrets of the cluster. The result is printed and not stored.

Exits %d if --verify finds a corrupt backup or cannot verify one, %d if the
manifest is invalid, and %d if the command line is.`, exitFailure, exitInvalid, cli.ExitUsage),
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

// backupsShown is how many backups of each etcd cluster are listed without --all. etcd-manager keeps about 500.
const backupsShown = 5

// backupList is the command's output. Backups are sorted by etcd cluster, and then newest first.
type backupList struct {
	Cluster   string            `json:"cluster"`
	At        time.Time         `json:"at"`
	Backups   []backupRow       `json:"backups"`
	Snapshots []actual.Snapshot `json:"snapshots"`
	Problems  []string          `json:"problems,omitempty"`
	// Restore is nil if etcd main has no backup, or if the cluster cannot be observed.
	Restore *restoreOffer `json:"restore,omitempty"`
}

// A restoreOffer has the IDs that a user must put into --confirm or quorate.dev/confirm to restore one backup of etcd main.
type restoreOffer struct {
	Backup        string            `json:"backup"`
	Confirmations []confirm.Request `json:"confirmations"`
}

type backupRow struct {
	Etcd         string                `json:"etcd"`
	Store        string                `json:"store"`
	Name         string                `json:"name"`
	Time         time.Time             `json:"time"`
	Size         int64                 `json:"size"`
	Verification *backups.Verification `json:"verification,omitempty"`
}

// writeText writes the tables, the problems and the annotations for a restore.
func (l backupList) writeText(w io.Writer, showAll bool) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s\n\n", l.Cluster)

	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	l.writeBackups(table, showAll)
	l.writeSnapshots(table)
	_ = table.Flush() // writing to a strings.Builder cannot fail

	for _, problem := range l.Problems {
		fmt.Fprintf(&text, "\nwarning: %s\n", printable.Line(problem))
	}
	if l.Restore != nil {
		l.Restore.writeText(&text)
	}

	_, err := io.WriteString(w, text.String())
	return err
}

func (l backupList) writeBackups(table io.Writer, showAll bool) {
	fmt.Fprintln(table, "ETCD\tBACKUP\tAGE\tSIZE\tVERIFICATION")

	count := map[string]int{}
	hidden := 0
	for _, backup := range l.Backups {
		count[backup.Etcd]++
		isShown := showAll || count[backup.Etcd] <= backupsShown || backup.Verification != nil
		if !isShown {
			hidden++
			continue
		}

		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n",
			backup.Etcd,
			printable.Line(backup.Name),
			l.formatAge(backup.Time),
			humanize.IBytes(uint64(backup.Size)),
			describeVerification(backup.Verification),
		)
	}

	if hidden > 0 {
		fmt.Fprintf(table, "%s; see them with --all\n", printable.Count(hidden, "older backup"))
	}
}

func (l backupList) writeSnapshots(table io.Writer) {
	if len(l.Snapshots) == 0 {
		return
	}

	fmt.Fprintln(table, "\nETCD\tSNAPSHOT\tAGE\tVOLUME SIZE\tMEMBER\tSTATE")
	for _, snapshot := range l.Snapshots {
		fmt.Fprintf(table, "%s\t%s\t%s\t%d GiB\t%s\t%s\n",
			printable.Line(snapshot.Etcd),
			snapshot.ID,
			l.formatAge(snapshot.Time),
			snapshot.SizeGiB,
			printable.Line(snapshot.Member),
			snapshot.State,
		)
	}
}

func (l backupList) formatAge(taken time.Time) string {
	return printable.Age(max(l.At.Sub(taken), 0))
}

func (r restoreOffer) writeText(w io.Writer) {
	for _, request := range r.Confirmations {
		fmt.Fprintf(w, "\nTo %s, commit this under metadata.annotations of the Cluster within four hours:\n", request.Effect)
		fmt.Fprintf(w, "    quorate.dev/restore: %q\n    %s\n", r.Backup, request.Line())
	}
	fmt.Fprintln(w, "\nWithout Git, give the two values to quorate restore as --from and --confirm. For another backup, use --backup NAME.")
}

func describeVerification(v *backups.Verification) string {
	switch {
	case v == nil:
		return "-"
	case v.Data != nil:
		return fmt.Sprintf("%s: %s at revision %d", v.Outcome, printable.Count(int(v.Data.Keys), "key"), v.Data.Revision)
	}
	return printable.Line(string(v.Outcome) + ": " + v.Reason)
}
