package restoring

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/state"
)

func TestQueueRefusesAnUnusableBackup(t *testing.T) {
	for _, c := range []struct {
		name, backup string
		lacksAccess  bool
		want         condition.MessageID
		wantRecorded bool
	}{
		{name: "no access to etcd", backup: noonBackup, lacksAccess: true, want: condition.RestoreNeedsEtcd},
		{name: "it has been deleted", backup: "2026-11-20T12:00:00Z-000001", want: condition.RestoreNoBackup},
		{name: "it is corrupt", backup: noonBackup, want: condition.RestoreBackupCorrupt, wantRecorded: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.CanProbeEtcd = !c.lacksAccess
			backup := restore.Backup{Etcd: "main", Store: f.cluster.BackupStore("main"), Name: c.backup}
			restores := restore.State{Next: restore.Restore{Confirmation: "id", Backups: []restore.Backup{backup}}}

			refusal, err := f.Queue(t.Context(), f.cluster, &restores, func(context.Context) error { return nil })
			if err != nil {
				t.Fatal(err)
			}
			if !refusal.Is(c.want) {
				t.Errorf("refusal = %q, want %q", refusal, c.want)
			}

			if err := f.SaveRefusals(t.Context(), f.cluster, restores); err != nil {
				t.Fatal(err)
			}
			log := f.loadLog(t)
			if len(log.Restores) > 0 {
				t.Errorf("the log has %+v, want no restore", log.Restores)
			}
			if isRecorded := log.Refusals["id"].IsSet(); isRecorded != c.wantRecorded {
				t.Errorf("the refusal is recorded = %t, want %t", isRecorded, c.wantRecorded)
			}
		})
	}
}

// The restores of this test have no backups, so their verification succeeds.
func TestQueueRecordsOnlyARestoreThatIsStillWanted(t *testing.T) {
	for _, c := range []struct {
		name, confirmation string
		meanwhile          func(*testing.T, *fixture)
		commitErr          error
		wantError          string
	}{
		{name: "nothing has changed", confirmation: "id"},
		{name: "it is not confirmed", wantError: "no confirmed restore"},
		{name: "there is a newer commit", confirmation: "id", commitErr: errors.New("superseded"), wantError: "superseded"},
		{
			name:         "a user has paused the cluster",
			confirmation: "id",
			meanwhile: func(t *testing.T, f *fixture) {
				if _, err := f.store.SetPause(t.Context(), state.Request{Reason: "incident", By: "ada", Source: "cli"}); err != nil {
					t.Fatal(err)
				}
			},
			wantError: "incident",
		},
		{
			name:         "another restore has started",
			confirmation: "id",
			meanwhile: func(t *testing.T, f *fixture) {
				f.saveLog(t, restore.Log{Restores: []restore.Restore{{Confirmation: "other", Phase: restore.Stopping}}})
			},
			wantError: "another restore",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			if c.meanwhile != nil {
				c.meanwhile(t, f)
			}

			restores := restore.State{Requested: true, Next: restore.Restore{Confirmation: c.confirmation}}
			_, err := f.Queue(t.Context(), f.cluster, &restores, func(context.Context) error { return c.commitErr })
			wantQueued := c.wantError == ""
			if wantQueued && err != nil {
				t.Fatal(err)
			}
			if !wantQueued && (err == nil || !strings.Contains(err.Error(), c.wantError)) {
				t.Errorf("error = %v, want one with %q", err, c.wantError)
			}

			if isQueued := f.loadLog(t).Last().Phase == restore.Queued; isQueued != wantQueued {
				t.Errorf("the restore is queued = %t, want %t", isQueued, wantQueued)
			}
			if restores.Requested == wantQueued {
				t.Errorf("Requested = %t, want %t", restores.Requested, !wantQueued)
			}
		})
	}
}
