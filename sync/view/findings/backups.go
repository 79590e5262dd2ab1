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
	for _, times := range f.Backups {
		found = append(found, checkBackupAge(times, f.At))
		if times.Status != nil {
			found = append(found, checkVerification(*times.Status, f.At))
		}
	}
	return found
}

// checkBackupAge returns the finding for the age of the newest backup or snapshot of one etcd cluster.
func checkBackupAge(times BackupTimes, now time.Time) Finding {
	newest := times.Backup.Value
	source := "backup in " + times.Store
	if times.Snapshot.Value.After(newest) {
		newest = times.Snapshot.Value
		source = "volume snapshot"
	}

	age := now.Sub(newest)
	text := fmt.Sprintf("the newest %s is %s old", source, printable.Age(age))
	action := "read the log of etcd-manager on the leader's instance, which writes the backups"

	var unknownReason string
	for _, fact := range []Fact[time.Time]{times.Backup, times.Snapshot} {
		if !fact.Known() {
			unknownReason = fact.Unknown
		}
	}

	switch {
	case !newest.IsZero() && age < backups.MaxAge(times.Interval):
		return Finding{Severity: OK, Subject: times.Etcd, Message: text}
	case unknownReason != "": // the source that could not be read may have a newer copy
		return unknownFinding(times.Etcd,
			"the age of the newest backup is unknown: "+unknownReason,
			"let Quorate list "+times.Store+", or skip this check with --without backups")
	case newest.IsZero():
		return failureFinding(times.Etcd, "there is no backup in "+times.Store+", and no volume snapshot", action)
	case age >= max(minBackupFailureAge, 2*backups.MaxAge(times.Interval)):
		return failureFinding(times.Etcd, text, action)
	}
	return warningFinding(times.Etcd, text, action)
}

// checkVerification returns the finding for the latest verification of an etcd cluster's backups.
func checkVerification(status backups.Status, now time.Time) Finding {
	latest := status.Latest()
	problem := status.VerificationProblem()
	switch {
	case latest.Outcome == backups.Corrupt:
		return conditionFinding(Failure, status.Etcd, problem)
	case latest.Outcome == backups.Failed:
		return conditionFinding(Warning, status.Etcd, problem)
	case latest.Data == nil:
		return warningFinding(status.Etcd, "no backup has been verified yet", "wait for the service, or run quorate backups --verify")
	}

	age := printable.Age(now.Sub(latest.Time))
	keys := printable.Count(int(latest.Data.Keys), "key")
	return Finding{
		Severity: OK,
		Subject:  status.Etcd,
		Message:  fmt.Sprintf("backup %s was verified %s ago: %s at revision %d", latest.Backup, age, keys, latest.Data.Revision),
	}
}
