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

// A RestoreRequest is the value of quorate.dev/restore: a backup of etcd main or a time, then optional words such as
// events=BACKUP. The zero value asks for nothing.
type RestoreRequest struct {
	// Text is the value with single spaces.
	Text string
	// Time is the given time, or when the given backup was taken.
	Time time.Time
	// Backups are the backups that are given by name, by etcd cluster.
	Backups map[string]string
	// Again is set by quorate restore, which also asks for a request that was restored before.
	Again bool
}

// ParseRestore reads a value of quorate.dev/restore for this cluster. The error says what to write instead.
func (c Cluster) ParseRestore(value string) (RestoreRequest, error) {
	return c.manifest.parseRestore(value)
}

func (m manifest) parseRestore(value string) (r RestoreRequest, err error) {
	words := strings.Fields(value)
	r = RestoreRequest{Text: strings.Join(words, " "), Backups: map[string]string{}}
	var isBackup bool
	if len(words) > 0 {
		if r.Time, isBackup = backupTime(words[0]); isBackup {
			r.Backups["main"] = words[0]
		} else {
			r.Time, err = time.Parse(time.RFC3339, words[0])
		}
	}
	if len(words) == 0 || err != nil {
		return RestoreRequest{}, fmt.Errorf("%q is neither a backup nor a time; copy a name that quorate backups lists for etcd main, or write a time with its zone, such as 2026-11-21T22:00:00Z", value)
	}
	for _, word := range words[1:] {
		key, text, _ := strings.Cut(word, "=")
		_, isBackup := backupTime(text)
		isEtcd := slices.ContainsFunc(m.Spec.EtcdClusters, func(e kopsspec.EtcdCluster) bool { return e.Name == key })
		if !isEtcd || !isBackup || key == "main" {
			return RestoreRequest{}, fmt.Errorf("%q is not understood; after the backup or the time, you can write events=BACKUP", word)
		}
		r.Backups[key] = text
	}
	return r, nil
}

// backupTime reads a name of etcd-manager's, such as 2026-11-21T22:00:00Z-000042.
func backupTime(name string) (time.Time, bool) {
	stamp, sequence, _ := strings.Cut(name, "Z-")
	at, err := time.Parse(time.RFC3339, stamp+"Z")
	_, notNumber := strconv.ParseUint(sequence, 10, 64)
	return at, err == nil && notNumber == nil
}

func isRestore(m manifest, value string) string {
	if _, err := m.parseRestore(value); err != nil {
		return err.Error()
	}
	if m.Metadata.Annotations[annotationPrefix+"deletion"] != "" {
		return "a cluster that is being deleted cannot be restored; remove this annotation or quorate.dev/deletion"
	}
	return ""
}
