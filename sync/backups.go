package sync

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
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
	minBackupPoll, maxBackupPoll = time.Second, 5 * time.Minute
	// verifyTimeout bounds the downloads and restores of one cluster.
	verifyTimeout = 2 * time.Hour
)

// These are results of a cluster's backup verification, in addition to the values of [backups.Outcome]. They are used as values
// of a metric label.
const verificationOff, verificationPending = "off", "pending"

// A backupReport summarizes the backups of all etcd clusters of one cluster.
type backupReport struct {
	result  string
	problem condition.Condition
	// commit is the branch commit that the service was applying at the time of the report.
	commit string
}

// watchBackups periodically test-restores the etcd backups of the clusters that have opted in, until ctx ends. It takes neither a
// reconcile worker nor a cluster's lock, so it never delays a reconcile.
func (s *Service) watchBackups(ctx context.Context, c *controller) {
	etcdbackup.RemoveLeftovers()

	reports := map[string]backupReport{}
	interval := min(max(10*cmp.Or(s.cfg.Schedule.Poll, maxBackupPoll), minBackupPoll), maxBackupPoll)
	for {
		ctx, round := watchdog.Begin(ctx, "backup verification")
		inventory, _ := c.set.acceptedClusters()
		for name := range reports {
			if _, managed := inventory[name]; !managed {
				delete(reports, name)
				s.metrics.SetBackupVerification(name, "")
			}
		}

		for _, name := range slices.Sorted(maps.Keys(inventory)) {
			report := backupReport{result: verificationOff}
			rows := []web.Backup(nil)
			if _, err := s.elector.Lease(); err == nil && inventory[name].VerifyBackups { // a plan-only service has no lease
				report, rows = s.verifyBackups(ctx, inventory[name].toCluster())
			}
			if ctx.Err() != nil {
				break
			}

			s.board.SetBackups(name, rows)
			s.metrics.SetBackupVerification(name, report.result)
			_, report.commit = c.set.acceptedClusters()
			c.reportBackups(ctx, name, reports[name], report)
			reports[name] = report
		}
		round.End()

		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
	}
}

// verifyBackups runs the backup verifications that are due for a cluster, and returns a summary and the rows for the UI. It uses
// the settings of the manifests that were last allowed to be applied, so neither a pull request nor a blocked commit can
// cause a backup to be opened.
func (s *Service) verifyBackups(ctx context.Context, cluster desired.Cluster) (backupReport, []web.Backup) {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()

	var settings desired.Settings
	var all []backups.Status
	client, err := s.access.Backups(ctx, cluster)
	if err == nil {
		settings, _, err = records.AcceptedSettings(ctx, client.State)
	}
	if err == nil && settings.VerifyBackups == 0 {
		return backupReport{result: verificationOff}, nil
	}

	if err == nil {
		all, err = client.VerifyDue(ctx, settings, func(etcd string, v backups.Verification) {
			level := slog.LevelWarn
			if v.Outcome == backups.Verified {
				level = slog.LevelInfo
			}
			s.log.Log(ctx, level, "backup verification",
				"cluster", cluster.Name,
				"etcd", etcd,
				"backup", v.Backup,
				"outcome", v.Outcome,
				"reason", v.Reason,
			)
		})
	}
	if err != nil {
		why := condition.Of(condition.BackupsUnknown, "why", awsapi.Explain(err))
		return backupReport{result: string(backups.Failed), problem: why}, []web.Backup{{Etcd: "all", Problem: why.String()}}
	}

	return summarizeBackups(all, client.Now(), settings.Stopped)
}

// summarizeBackups returns the worst result among the etcd clusters, and a UI row for each etcd cluster.
func summarizeBackups(all []backups.Status, now time.Time, stopped bool) (report backupReport, rows []web.Backup) {
	order := []string{string(backups.Verified), verificationPending, string(backups.Failed), string(backups.Corrupt)}
	worst := 0
	for _, etcd := range all {
		latest := etcd.Latest()
		problem := etcd.Problem(now, stopped)
		worst = max(worst, slices.Index(order, cmp.Or(string(latest.Outcome), verificationPending)))

		// A new cluster has no backup until its first node has booted.
		isNew := problem.Code == condition.BackupMissing && latest.Outcome == ""
		if !isNew && (!report.problem.IsSet() || problem.Code == condition.BackupCorrupt) {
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

	report.result = order[worst]
	return report, rows
}

// reportBackups posts the status quorate/backups/CLUSTER on the head when the result changes. A problem is posted again on each
// new head. When the problem changes, the cluster is also reconciled.
func (s *controller) reportBackups(ctx context.Context, cluster string, previous, current backupReport) {
	code := current.problem.Code
	problemChanged := previous.problem.Code != code
	if problemChanged {
		s.enqueueByName(ctx, cluster, schedule.Retry) // a change that the backups block need not wait for the next drift check
	}

	sameResult := !problemChanged && previous.result == current.result
	problemOnNewHead := code != "" && previous.commit != current.commit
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
	case code == condition.BackupUnverified || code == condition.BackupsUnknown:
		status.State = commitstatus.Error
		status.Description = commitstatus.Describe(current.problem)
	case code != "":
		status.State = commitstatus.Failure
		status.Description = commitstatus.Describe(current.problem)
	case current.result != string(backups.Verified):
		return
	}
	s.poster.postStatus(ctx, status)
}
