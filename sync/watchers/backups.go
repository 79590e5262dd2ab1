package watchers

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile/backups"
)

const (
	// The service checks for etcd backups to verify once in ten Git poll intervals, within these bounds.
	minBackupPoll = time.Second
	maxBackupPoll = 5 * time.Minute
	// verifyTimeout bounds the downloads and restores of one cluster.
	verifyTimeout = 2 * time.Hour
)

// These are results of a cluster's backup verification, in addition to the values of [backups.Outcome]. They are used as values
// of a metric label.
const (
	verificationOff     = "off"
	verificationPending = "pending"
)

// A backupReport summarizes the backups of all etcd clusters of one cluster.
type backupReport struct {
	result  string
	problem condition.Condition
	// commit is the branch commit that the service was applying at the time of the report.
	commit string
}

// Backups periodically test-restores the etcd backups of the clusters that have opted in, until ctx ends. It takes neither a
// reconcile worker nor a cluster's lock, so it never delays a reconcile.
func (w *Watchers) Backups(ctx context.Context) {
	etcdbackup.RemoveLeftovers()

	interval := maxBackupPoll
	if w.Poll != 0 {
		interval = min(max(10*w.Poll, minBackupPoll), maxBackupPoll)
	}

	reports := map[string]backupReport{}
	wait.UntilWithContext(ctx, func(ctx context.Context) { w.verifyAllBackups(ctx, reports) }, interval)
}

// verifyAllBackups is one round of [Watchers.Backups]. reports has the result of the last round by cluster, and is updated.
func (w *Watchers) verifyAllBackups(ctx context.Context, reports map[string]backupReport) {
	ctx, round := watchdog.Begin(ctx, "backup verification")
	defer round.End()

	targets := w.Fleet.Inventory()
	for name := range reports {
		if _, managed := targets[name]; !managed {
			delete(reports, name)
			w.Metrics.SetBackupVerification(name, "")
		}
	}

	for _, name := range slices.Sorted(maps.Keys(targets)) {
		report := backupReport{result: verificationOff}
		var rows []backups.Summary
		if w.Elector.IsLeader() && targets[name].VerifiesBackups {
			report, rows = w.verifyBackups(ctx, targets[name].Cluster)
		}
		if ctx.Err() != nil {
			return
		}

		w.Board.SetBackups(name, rows)
		w.Metrics.SetBackupVerification(name, report.result)

		// The head may have moved during the verification, which can take hours.
		report.commit = w.Fleet.Commit()
		w.reportBackups(ctx, name, reports[name], report)
		reports[name] = report
	}
}

// verifyBackups runs the backup verifications that are due for a cluster, and returns a summary and the rows for the UI. It uses
// the settings of the manifests that were last allowed to be applied, so neither a pull request nor a blocked commit can
// cause a backup to be opened.
func (w *Watchers) verifyBackups(ctx context.Context, cluster desired.Cluster) (backupReport, []backups.Summary) {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()

	client, settings, err := w.Access.AcceptedBackups(ctx, cluster)
	if err != nil {
		return summarizeBackupError(err)
	}
	if settings.VerifyBackups == 0 {
		return backupReport{result: verificationOff}, nil
	}

	all, err := client.VerifyDue(ctx, settings, func(etcd string, verification backups.Verification) {
		level := slog.LevelWarn
		if verification.Outcome == backups.Verified {
			level = slog.LevelInfo
		}
		w.Log.Log(ctx, level, "backup verification",
			"cluster", cluster.Name,
			"etcd", etcd,
			"backup", verification.Backup,
			"outcome", verification.Outcome,
			"reason", verification.Reason,
		)
	})
	if err != nil {
		return summarizeBackupError(err)
	}
	return summarizeBackups(all, client.Now(), settings.Stopped)
}

// summarizeBackupError returns the report and the UI row for a cluster whose backups cannot be read.
func summarizeBackupError(err error) (backupReport, []backups.Summary) {
	why := condition.Of(condition.BackupsUnknown, "why", awscall.Explain(err))
	report := backupReport{result: string(backups.Failed), problem: why}
	return report, []backups.Summary{{Etcd: "all", Problem: why.String()}}
}

// summarizeBackups returns the worst result among the etcd clusters, and a UI row for each etcd cluster.
func summarizeBackups(all []backups.Status, now time.Time, stopped bool) (report backupReport, rows []backups.Summary) {
	bestToWorst := []string{string(backups.Verified), verificationPending, string(backups.Failed), string(backups.Corrupt)}
	worst := 0
	for _, etcd := range all {
		latest := etcd.Latest()
		problem := etcd.Problem(now, stopped)
		outcome := cmp.Or(string(latest.Outcome), verificationPending)
		worst = max(worst, slices.Index(bestToWorst, outcome))

		// A new cluster has no backup until its first node has booted.
		isNew := problem.Is(condition.BackupMissing) && latest.Outcome == ""
		if !isNew && (!report.problem.IsSet() || problem.Is(condition.BackupCorrupt)) {
			report.problem = problem
		}

		row := backups.Summary{Etcd: etcd.Etcd, Checked: latest.Time, Problem: problem.String()}
		if n := len(etcd.Backups); n > 0 {
			row.Newest = etcd.Backups[n-1].Time
		}
		if latest.Data != nil {
			row.Revision = latest.Data.Revision
			row.Keys = latest.Data.Keys
		}
		rows = append(rows, row)
	}

	report.result = bestToWorst[worst]
	return report, rows
}

// reportBackups posts the status quorate/backups/CLUSTER on the head when the result changes. A problem is posted again on each
// new head. When the problem changes, the cluster is also reconciled.
func (w *Watchers) reportBackups(ctx context.Context, cluster string, previous, current backupReport) {
	problemChanged := !previous.problem.Is(current.problem.MessageID)
	if problemChanged {
		w.Fleet.Enqueue(ctx, cluster, schedule.Retry) // a change that the backups block need not wait for the next drift check
	}

	sameResult := !problemChanged && previous.result == current.result
	problemOnNewHead := current.problem.IsSet() && previous.commit != current.commit
	if current.commit == "" || (sameResult && !problemOnNewHead) {
		return
	}

	status := commitstatus.Status{
		Commit:      current.commit,
		Context:     "quorate/backups/" + cluster,
		State:       commitstatus.Success,
		Description: "the latest backups that were verified can be restored",
	}
	switch {
	case current.problem.Code == condition.CodeBackupUnverified:
		status.State = commitstatus.Error
		status.Description = commitstatus.Describe(current.problem)
	case current.problem.IsSet():
		status.State = commitstatus.Failure
		status.Description = commitstatus.Describe(current.problem)
	case current.result != string(backups.Verified):
		return
	}
	w.Out.Commits.Post(ctx, status)
}
