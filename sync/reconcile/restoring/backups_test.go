package restoring

import (
	"cmp"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
)

func TestChooseBackup(t *testing.T) {
	at := func(afterNoon time.Duration) desired.RestoreRequest {
		return desired.RestoreRequest{Time: noon.Add(afterNoon)}
	}
	named := func(name string, afterNoon time.Duration) desired.RestoreRequest {
		return desired.RestoreRequest{Time: noon.Add(afterNoon), Backups: map[string]string{"main": name}}
	}

	for _, c := range []struct {
		name string
		// etcd is main if it is empty.
		etcd, command string
		request       desired.RestoreRequest
		want          string
		wantRefusal   condition.MessageID
	}{
		{name: "the time of a backup", request: at(0), want: noonBackup},
		{name: "a second before it", request: at(-time.Second), want: earlyBackup},
		{name: "before the oldest of main", request: at(-2 * time.Hour), wantRefusal: condition.RestoreNoBackup},
		{name: "before the oldest of events", etcd: "events", request: at(-2 * time.Hour), want: earlyBackup},
		{name: "the future", request: at(2 * time.Hour), wantRefusal: condition.RestoreNoBackup},

		{name: "a name", request: named(earlyBackup, 0), want: earlyBackup},
		{name: "an unknown name", request: named("other", 0), wantRefusal: condition.RestoreNoBackup},
		{name: "events beside a backup of main from the future", etcd: "events", request: named("other", 2*time.Hour), want: noonBackup},

		{name: "Quorate's own command", command: restore.CommandPath, request: at(0), want: noonBackup},
		{name: "another command", command: "control/other/_command.json", request: at(0), wantRefusal: condition.RestoreCommandQueued},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.cluster.Policy.Restore = c.request
			etcd := cmp.Or(c.etcd, "main")
			if c.command != "" {
				f.addFile(t, etcd, c.command)
			}

			choice, err := f.chooseBackup(t.Context(), f.cluster, etcd)
			if err != nil {
				t.Fatal(err)
			}
			if choice.backup.Name != c.want {
				t.Errorf("backup = %q, want %q", choice.backup.Name, c.want)
			}
			if !choice.refusal.Is(c.wantRefusal) {
				t.Errorf("refusal = %q, want %q", choice.refusal, c.wantRefusal)
			}
		})
	}
}
