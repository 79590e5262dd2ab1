package checkup

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/backups"
)

// etcd-manager takes a backup every 15 minutes unless the manifest says otherwise.
const (
	backupLate = backups.MaxAge
	backupLost = 24 * time.Hour
)

// checkBackups asks how much would be lost: the age of the newest copy of each etcd cluster, be it a backup of
// etcd-manager or a snapshot of a volume.
func checkBackups(f Facts) []Finding {
	var found []Finding
	for _, c := range f.Copies {
		found = append(found, backup(c, f.At))
		if c.Status != nil {
			found = append(found, checkVerification(*c.Status, f.At))
		}
	}
	return found
}

func backup(c Copies, now time.Time) Finding {
	newest := c.Backup.Value
	what := "backup in " + c.Store
	if c.Snapshot.Value.After(newest) {
		newest = c.Snapshot.Value
		what = "snapshot of a volume"
	}
	age := now.Sub(newest)
	text := fmt.Sprintf("the newest copy is %s old: a %s", printable.Age(age), what)
	action := "see the log of etcd-manager on the leader's instance: it writes backups"
	var open string
	for _, fact := range []Fact[time.Time]{c.Backup, c.Snapshot} {
		if !fact.Known() {
			open = fact.Unknown
		}
	}
	switch {
	case !newest.IsZero() && age < backupLate:
		return Finding{Severity: OK, Subject: c.Etcd, Message: text}
	case open != "": // something newer may be in a place that could not be read
		return unknown(c.Etcd, "how old the newest copy is: "+open, "let quorate list "+c.Store+", or leave the check out (--without backups)")
	case newest.IsZero():
		return failure(c.Etcd, "there is no backup in "+c.Store+", and no snapshot of a volume", action)
	case age >= backupLost:
		return failure(c.Etcd, text, action)
	}
	return warning(c.Etcd, text, action)
}

func checkVerification(s backups.Status, now time.Time) Finding {
	switch v, problem := s.Latest(), s.VerificationProblem(); {
	case v.Outcome == backups.Corrupt:
		return failure(s.Etcd, problem.Cause(), "").of(problem)
	case v.Outcome == backups.Failed:
		return warning(s.Etcd, problem.Cause(), "").of(problem)
	case v.Data == nil:
		return warning(s.Etcd, "no backup has been verified yet", "wait for the service, or run quorate backups --verify")
	default:
		return Finding{Severity: OK, Subject: s.Etcd, Message: fmt.Sprintf("backup %s was verified %s ago: %s at revision %d",
			v.Backup, printable.Age(now.Sub(v.Time)), printable.Count(int(v.Data.Keys), "key"), v.Data.Revision)}
	}
}
