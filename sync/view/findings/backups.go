package findings

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/backups"
)

// minBackupFailureAge is the least age at which a stale backup is a failure instead of a warning.
const minBackupFailureAge = 24 * time.Hour

// checkBackups checks the age of the newest copy of each etcd cluster, and the result of its latest verification, a trial restore
// of a backup. A copy is an etcd-manager backup or a volume snapshot.
func checkBackups(f Facts) []Finding {
	var found []Finding
	for _, c := range f.Backups {
		found = append(found, checkBackupAge(c, f.At))
		if c.Status != nil {
			found = append(found, checkVerification(*c.Status, f.At))
		}
	}
	return found
}

// checkBackupAge returns the finding for the age of the newest backup or snapshot of one etcd cluster.
func checkBackupAge(c BackupTimes, now time.Time) Finding {
	newest := c.Backup.Value
	source := "backup in " + c.Store
	if c.Snapshot.Value.After(newest) {
		newest = c.Snapshot.Value
		source = "snapshot of a volume"
	}
	age := now.Sub(newest)
	text := fmt.Sprintf("the newest copy is %s old: a %s", printable.Age(age), source)
	action := "see the log of etcd-manager on the leader's instance: it writes backups"
	var unknownReason string
	for _, fact := range []Fact[time.Time]{c.Backup, c.Snapshot} {
		if !fact.Known() {
			unknownReason = fact.Unknown
		}
	}
	switch {
	case !newest.IsZero() && age < backups.MaxAge(c.Interval):
		return Finding{Severity: OK, Subject: c.Etcd, Message: text}
	case unknownReason != "": // the source that could not be read may have a newer copy
		return unknownFinding(c.Etcd, "how old the newest copy is: "+unknownReason, "let quorate list "+c.Store+", or leave the check out (--without backups)")
	case newest.IsZero():
		return failureFinding(c.Etcd, "there is no backup in "+c.Store+", and no snapshot of a volume", action)
	case age >= max(minBackupFailureAge, 2*backups.MaxAge(c.Interval)):
		return failureFinding(c.Etcd, text, action)
	}
	return warningFinding(c.Etcd, text, action)
}

// checkVerification returns the finding for the latest verification of an etcd cluster's backups.
func checkVerification(s backups.Status, now time.Time) Finding {
	v := s.Latest()
	problem := s.VerificationProblem()
	switch {
	case v.Outcome == backups.Corrupt:
		return failureFinding(s.Etcd, problem.Cause(), "").withCondition(problem)
	case v.Outcome == backups.Failed:
		return warningFinding(s.Etcd, problem.Cause(), "").withCondition(problem)
	case v.Data == nil:
		return warningFinding(s.Etcd, "no backup has been verified yet", "wait for the service, or run quorate backups --verify")
	default:
		return Finding{
			Severity: OK,
			Subject:  s.Etcd,
			Message: fmt.Sprintf("backup %s was verified %s ago: %s at revision %d",
				v.Backup, printable.Age(now.Sub(v.Time)), printable.Count(int(v.Data.Keys), "key"), v.Data.Revision),
		}
	}
}
