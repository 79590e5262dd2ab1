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
	"github.com/quorate/quorate/sync/backups"
)

// backupsShown is how many backups of each etcd cluster are listed without --all. etcd-manager keeps about 500.
const backupsShown = 5

// backupsOptions holds the flags of quorate backups.
type backupsOptions struct {
	clusterOptions
	output, backup string
	verify, all    bool
}

func backupsCommand() *cobra.Command {
	var x backupsOptions
	c := &cobra.Command{
		Use:     "backups [PATH…]",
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

	f := c.Flags()
	f.BoolVar(&x.verify, "verify", false, "download and verify the newest backup of each etcd cluster")
	f.StringVar(&x.backup, "backup", "", "show or verify only the backup with this name")
	f.BoolVar(&x.all, "all", false, "show all backups, not only the newest and those with a verification result")
	x.addHealthFlags(c)
	cli.AddOutputFlag(c, &x.output, "text", "json")

	x.runForEachCluster(c, x.run)
	return c
}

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

// run lists the backups and snapshots of one cluster, and verifies backups if --verify is set.
func (x *backupsOptions) run(ctx context.Context, c *cobra.Command, cluster desired.Cluster) error {
	client, err := x.access().Backups(ctx, cluster)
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
		rows := x.listRows(ctx, client, store)
		if x.hasFailedVerification(rows) {
			verified = false
		}
		list.Backups = append(list.Backups, rows...)
	}
	if x.backup != "" && len(list.Backups) == 0 {
		return fmt.Errorf("%s has no backup %q; list them with --all", cluster.Name, x.backup)
	}

	if x.backup == "" {
		snapshots, err := x.access().EtcdSnapshots(ctx, cluster)
		if err != nil { // still list the backups, which matter most when EC2 is down
			list.Problems = append(list.Problems, "cannot list the snapshots: "+explainAWSError(err).Error())
		}
		list.Snapshots = append(list.Snapshots, snapshots...)
	}

	if list.Restore, err = x.buildRestoreOffer(ctx, cluster, list.Backups); err != nil {
		list.Problems = append(list.Problems, "cannot print the confirmation of a restore: "+explainAWSError(err).Error())
	}

	if err := x.printList(c.OutOrStdout(), list); err != nil {
		return err
	}
	if !verified {
		return errProblems
	}
	return nil
}

// hasFailedVerification reports whether --verify failed for the rows of one etcd cluster. Having no backup is a failure, unless
// --backup names one, which then belongs to another etcd cluster.
func (x *backupsOptions) hasFailedVerification(rows []backupRow) bool {
	if !x.verify {
		return false
	}
	if len(rows) == 0 {
		return x.backup == ""
	}
	return rows[0].Verification.Outcome != backups.Verified
}

func (x *backupsOptions) printList(w io.Writer, list backupList) error {
	if x.output == "json" {
		return writeJSON(w, list)
	}
	return list.writeText(w, x.all)
}

// buildRestoreOffer returns the offer for the newest backup of etcd main in rows that is not known to be corrupt, or nil if there
// is none.
func (x *backupsOptions) buildRestoreOffer(ctx context.Context, cluster desired.Cluster, rows []backupRow) (*restoreOffer, error) {
	i := slices.IndexFunc(rows, func(b backupRow) bool {
		return b.Etcd == "main" && (b.Verification == nil || b.Verification.Outcome != backups.Corrupt)
	})
	if i < 0 {
		return nil, nil
	}

	planner, err := x.access().Planner(ctx, cluster)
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
func (x *backupsOptions) listRows(ctx context.Context, client backups.Client, s backups.Status) (rows []backupRow) {
	for _, b := range slices.Backward(s.Backups) {
		if x.backup != "" && b.Name != x.backup {
			continue
		}

		row := backupRow{Etcd: s.Etcd, Store: s.Store, Name: b.Name, Time: b.Time, Size: b.Size}
		if x.verify && len(rows) == 0 {
			v, _ := client.Verify(ctx, s.Store, b)
			row.Verification = &v
		} else if v, found := s.Find(b); found {
			row.Verification = &v
		}
		rows = append(rows, row)
	}
	return rows
}

func (l backupList) writeText(w io.Writer, all bool) error {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "%s\n\nETCD\tBACKUP\tAGE\tSIZE\tVERIFICATION\n", l.Cluster)

	count := map[string]int{}
	hidden := 0
	for _, b := range l.Backups {
		count[b.Etcd]++
		if count[b.Etcd] > backupsShown && !all && b.Verification == nil {
			hidden++
			continue
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n",
			b.Etcd,
			printable.Line(b.Name),
			printable.Age(max(l.At.Sub(b.Time), 0)),
			humanize.IBytes(uint64(b.Size)),
			describeVerification(b.Verification))
	}
	if hidden > 0 {
		fmt.Fprintf(table, "%s; see them with --all\n", printable.Count(hidden, "older backup"))
	}

	if len(l.Snapshots) > 0 {
		fmt.Fprint(table, "\nETCD\tSNAPSHOT\tAGE\tVOLUME SIZE\tMEMBER\tSTATE\n")
	}
	for _, s := range l.Snapshots {
		fmt.Fprintf(table, "%s\t%s\t%s\t%d GiB\t%s\t%s\n",
			printable.Line(s.Etcd), s.ID, printable.Age(max(l.At.Sub(s.Time), 0)), s.SizeGiB, printable.Line(s.Member), s.State)
	}
	_ = table.Flush() // writing to a strings.Builder cannot fail

	for _, problem := range l.Problems {
		fmt.Fprintf(&text, "\nwarning: %s\n", printable.Line(problem))
	}

	if offer := l.Restore; offer != nil {
		for _, request := range offer.Confirmations {
			fmt.Fprintf(&text, "\nTo %s, commit this under metadata.annotations of the Cluster within four hours:\n", request.Effect)
			fmt.Fprintf(&text, "    quorate.dev/restore: %q\n    %s\n", offer.Backup, request.Line())
		}
		fmt.Fprintln(&text,
			"\nWithout Git, give the two values to quorate restore as --from and --confirm. For another backup, use --backup NAME.")
	}

	_, err := io.WriteString(w, text.String())
	return err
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
