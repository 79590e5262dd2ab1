package desired

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/desired/kopsspec"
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

func (m manifest) parseRestore(value string) (request RestoreRequest, err error) {
	words := strings.Fields(value)
	request = RestoreRequest{Text: strings.Join(words, " "), Backups: map[string]string{}}

	var isBackup bool
	if len(words) > 0 {
		request.Time, isBackup = parseBackupTime(words[0])
		if isBackup {
			request.Backups["main"] = words[0]
		} else {
			request.Time, err = time.Parse(time.RFC3339, words[0])
		}
	}
	if len(words) == 0 || err != nil {
		return RestoreRequest{}, fmt.Errorf("%q is neither a backup nor a time; copy a name that quorate backups lists for etcd main, or write a time with its zone, such as 2026-11-21T22:00:00Z",
			value)
	}

	for _, word := range words[1:] {
		etcdCluster, backup, _ := strings.Cut(word, "=")
		_, isBackup := parseBackupTime(backup)
		isEtcd := slices.ContainsFunc(m.Spec.EtcdClusters, func(e kopsspec.EtcdCluster) bool { return e.Name == etcdCluster })
		if !isEtcd || !isBackup || etcdCluster == "main" {
			return RestoreRequest{}, fmt.Errorf("%q is not understood; after the backup or the time, you can write events=BACKUP", word)
		}
		request.Backups[etcdCluster] = backup
	}
	return request, nil
}

// parseBackupTime returns the time in the name of an etcd-manager backup, such as 2026-11-21T22:00:00Z-000042. It reports false
// if name does not have that form.
func parseBackupTime(name string) (time.Time, bool) {
	stamp, sequence, _ := strings.Cut(name, "Z-")
	at, timeErr := time.Parse(time.RFC3339, stamp+"Z")
	_, sequenceErr := strconv.ParseUint(sequence, 10, 64)
	return at, timeErr == nil && sequenceErr == nil
}

func validateRestore(m manifest, value string) string {
	if _, err := m.parseRestore(value); err != nil {
		return err.Error()
	}
	if m.Metadata.Annotations[annotationPrefix+"deletion"] != "" {
		return "a cluster that is being deleted cannot be restored; remove this annotation or quorate.dev/deletion"
	}
	return ""
}
