package sync

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/backups"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/web"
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

// watchBackups periodically test-restores the etcd backups of the clusters that have opted in, until ctx ends. It takes neither a
// reconcile worker nor a cluster's lock, so it never delays a reconcile.
func (s *Service) watchBackups(ctx context.Context, ctrl *controller) {
	etcdbackup.RemoveLeftovers()

	interval := maxBackupPoll
	if poll := s.cfg.Schedule.Poll; poll != 0 {
		interval = min(max(10*poll, minBackupPoll), maxBackupPoll)
	}

	reports := map[string]backupReport{}
	for {
		s.verifyAllBackups(ctx, ctrl, reports)

		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
	}
}

// verifyAllBackups is one round of [Service.watchBackups]. reports has the result of the last round by cluster, and is updated.
func (s *Service) verifyAllBackups(ctx context.Context, ctrl *controller, reports map[string]backupReport) {
	ctx, round := watchdog.Begin(ctx, "backup verification")
	defer round.End()

	inventory, _ := ctrl.set.acceptedClusters()
	for name := range reports {
		if _, managed := inventory[name]; !managed {
			delete(reports, name)
			s.metrics.SetBackupVerification(name, "")
		}
	}

	for _, name := range slices.Sorted(maps.Keys(inventory)) {
		report := backupReport{result: verificationOff}
		var rows []web.Backup
		if s.holdsLeaderLease() && inventory[name].VerifyBackups {
			report, rows = s.verifyBackups(ctx, inventory[name].toCluster())
		}
		if ctx.Err() != nil {
			return
		}

		s.board.SetBackups(name, rows)
		s.metrics.SetBackupVerification(name, report.result)

		// The head may have moved during the verification, which can take hours.
		_, report.commit = ctrl.set.acceptedClusters()
		ctrl.reportBackups(ctx, name, reports[name], report)
		reports[name] = report
	}
}

// verifyBackups runs the backup verifications that are due for a cluster, and returns a summary and the rows for the UI. It uses
// the settings of the manifests that were last allowed to be applied, so neither a pull request nor a blocked commit can
// cause a backup to be opened.
func (s *Service) verifyBackups(ctx context.Context, cluster desired.Cluster) (backupReport, []web.Backup) {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()

	client, err := s.access.Backups(ctx, cluster)
	if err != nil {
		return summarizeBackupError(err)
	}
	settings, _, err := records.AcceptedSettings(ctx, client.State)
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
		s.log.Log(ctx, level, "backup verification",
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
func summarizeBackupError(err error) (backupReport, []web.Backup) {
	why := condition.Of(condition.BackupsUnknown, "why", awscall.Explain(err))
	report := backupReport{result: string(backups.Failed), problem: why}
	return report, []web.Backup{{Etcd: "all", Problem: why.String()}}
}

// summarizeBackups returns the worst result among the etcd clusters, and a UI row for each etcd cluster.
func summarizeBackups(all []backups.Status, now time.Time, stopped bool) (report backupReport, rows []web.Backup) {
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

		row := web.Backup{Etcd: etcd.Etcd, Checked: latest.Time, Problem: problem.String()}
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
func (c *controller) reportBackups(ctx context.Context, cluster string, previous, current backupReport) {
	problemChanged := !previous.problem.Is(current.problem.MessageID)
	if problemChanged {
		c.enqueueByName(ctx, cluster, schedule.Retry) // a change that the backups block need not wait for the next drift check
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
	c.poster.postStatus(ctx, status)
}
