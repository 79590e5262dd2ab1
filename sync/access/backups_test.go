package access

import (
	"bytes"
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/condition"
)

func TestBackupsAreStaleByTheIntervalOfTheirOwnEtcdCluster(t *testing.T) {
	taken := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	backup := taken.Format(time.RFC3339) + "-000001/_etcd_backup.meta"
	stateBucket(t, map[string]string{"backups/etcd/main/" + backup: "{}", "backups/etcd/events/" + backup: "{}"})

	manifest := bytes.Replace(examples.HA, []byte("name: main\n"), []byte("name: main\n    manager: {backupInterval: 12h}\n"), 1)
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: manifest}})
	if len(clusters) != 1 {
		t.Fatal(problems)
	}

	provider := New(Config{})
	all, err := provider.loadBackups(t.Context(), clusters[0].Settings())
	if err != nil {
		t.Fatal(err)
	}

	for i, limit := range []time.Duration{2 * time.Hour, 24 * time.Hour} { // events, main
		if got := all[i].Problem(taken.Add(limit), false).MessageID; got != "" {
			t.Errorf("%s at %s: problem = %s, want none", all[i].Etcd, limit, got)
		}
		if got := all[i].Problem(taken.Add(limit+time.Minute), false).MessageID; got != condition.BackupStale {
			t.Errorf("%s after %s: problem = %q, want BackupStale", all[i].Etcd, limit, got)
		}
	}

	if got := (Inspector{Provider: provider}).readBackupStore(t.Context(), clusters[0], "main").Interval; got != 12*time.Hour {
		t.Errorf("interval for quorate check and the metrics = %s, want 12h", got)
	}
}
