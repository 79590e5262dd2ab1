package backups

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdbackup"
)

func TestBackupProblemsAndVerificationSchedule(t *testing.T) {
	now := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	backup := func(age time.Duration) []etcdbackup.Backup {
		return []etcdbackup.Backup{{Name: "new", Version: "1", Time: now.Add(-age)}}
	}
	result := func(name, version string, outcome Outcome, age time.Duration) Verification {
		return Verification{Backup: name, Version: version, Outcome: outcome, Time: now.Add(-age)}
	}
	type history = []Verification
	const minute = time.Minute
	for name, c := range map[string]struct {
		backups []etcdbackup.Backup
		history history
		stopped bool
		problem condition.MessageID
		due     bool
	}{
		"no backup":                          {problem: condition.BackupMissing},
		"never verified":                     {backups: backup(minute), due: true},
		"stale":                              {backups: backup(3 * time.Hour), history: history{result("new", "1", Verified, 2*time.Hour)}, problem: condition.BackupStale},
		"stopped":                            {backups: backup(3 * time.Hour), history: history{result("new", "1", Verified, 2*time.Hour)}, stopped: true},
		"an older one was just verified":     {backups: backup(minute), history: history{result("old", "1", Verified, 59*minute)}},
		"the interval is over":               {backups: backup(minute), history: history{result("old", "1", Verified, 60*minute)}, due: true},
		"overwritten since":                  {backups: backup(minute), history: history{result("new", "0", Verified, 0)}, due: true},
		"corrupt":                            {backups: backup(minute), history: history{result("new", "1", Corrupt, 0)}, problem: condition.BackupCorrupt},
		"corrupt, and there is a newer one":  {backups: backup(minute), history: history{result("old", "1", Corrupt, 0)}, problem: condition.BackupCorrupt, due: true},
		"a newer one is good":                {backups: backup(minute), history: history{result("old", "1", Corrupt, 0), result("new", "1", Verified, 0)}},
		"a failure does not hide corruption": {backups: backup(minute), history: history{result("old", "1", Corrupt, 0), result("new", "1", Failed, 0)}, problem: condition.BackupCorrupt},
		"a failure is retried":               {backups: backup(minute), history: history{result("new", "1", Failed, 15*minute)}, problem: condition.BackupUnverified, due: true},
	} {
		s := Status{Backups: c.backups, Verifications: c.history}
		if problem, due := s.Problem(now, c.stopped).MessageID, s.isDue(now, time.Hour); problem != c.problem || due != c.due {
			t.Errorf("%s: problem %q, due %v; want %q, %v", name, problem, due, c.problem, c.due)
		}
	}
}

func TestFailedVerificationsDoNotEvictTheLastResult(t *testing.T) {
	s := Status{Verifications: []Verification{{Outcome: Corrupt}}}
	for range 2 * maxHistory {
		s.Verifications = appendVerification(s.Verifications, Verification{Outcome: Failed})
	}
	if got := s.Latest().Outcome; got != Corrupt {
		t.Errorf("latest outcome = %s, want Corrupt", got)
	}
}
