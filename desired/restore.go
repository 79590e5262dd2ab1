package desired

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

const restoreAnnotation = "restore"

// A RestoreRequest is the parsed value of quorate.dev/restore: a backup of etcd main or a time, then optional words such as
// events=BACKUP. The zero value requests no restore.
type RestoreRequest struct {
	// Text is the annotation's value, with white space normalized to single spaces.
	Text string
	// Time is the given time, or when the given backup was taken.
	Time time.Time
	// Backups has the explicitly named backup of each etcd cluster.
	Backups map[string]string
	// Repeat repeats the restore even if the same request was already carried out. The command quorate restore sets it.
	Repeat bool
}

// ParseRestore parses a value of quorate.dev/restore for this cluster. The error says what to write instead.
func (c Cluster) ParseRestore(value string) (RestoreRequest, error) {
	return c.manifest.parseRestore(value)
}

func (m manifest) parseRestore(value string) (RestoreRequest, error) {
	words := strings.Fields(value)
	if len(words) == 0 {
		return RestoreRequest{}, invalidRestorePoint(value)
	}

	request := RestoreRequest{Text: strings.Join(words, " "), Backups: map[string]string{}}
	if takenAt, isBackup := parseBackupTime(words[0]); isBackup {
		request.Time = takenAt
		request.Backups["main"] = words[0]
	} else {
		at, err := time.Parse(time.RFC3339, words[0])
		if err != nil {
			return RestoreRequest{}, invalidRestorePoint(value)
		}
		request.Time = at
	}

	for _, word := range words[1:] {
		etcdCluster, backup, _ := strings.Cut(word, "=")
		_, isBackup := parseBackupTime(backup)
		if !m.hasEtcd(etcdCluster) || !isBackup || etcdCluster == "main" {
			return RestoreRequest{}, fmt.Errorf("%q does not name a backup of another etcd cluster; "+
				"after the backup or the time, you can write events=BACKUP", word)
		}
		request.Backups[etcdCluster] = backup
	}
	return request, nil
}

func invalidRestorePoint(value string) error {
	return fmt.Errorf("%q is neither a backup nor a time; copy a name that quorate backups lists for etcd main, "+
		"or write a time with its zone, such as 2026-11-21T22:00:00Z", value)
}

// parseBackupTime returns the time in the name of an etcd-manager backup, such as 2026-11-21T22:00:00Z-000042. It reports false
// if name does not have that form.
func parseBackupTime(name string) (time.Time, bool) {
	stamp, sequence, _ := strings.Cut(name, "Z-")
	if _, err := strconv.ParseUint(sequence, 10, 64); err != nil {
		return time.Time{}, false
	}

	takenAt, err := time.Parse(time.RFC3339, stamp+"Z")
	if err != nil {
		return time.Time{}, false
	}
	return takenAt, true
}

func validateRestore(m manifest, value string) string {
	if _, err := m.parseRestore(value); err != nil {
		return err.Error()
	}
	if m.annotationValue("deletion") != "" {
		return "a cluster that is being deleted cannot be restored; remove this annotation or quorate.dev/deletion"
	}
	return ""
}
