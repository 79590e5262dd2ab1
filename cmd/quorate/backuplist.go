package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/backups"
)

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
