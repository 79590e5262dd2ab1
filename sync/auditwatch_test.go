package sync

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/view/notify"
	"github.com/quorate/quorate/test/framework/statetest"
)

// kindCollector is a receiver that keeps the kinds of its notices.
type kindCollector struct{ kinds []notify.Kind }

func (*kindCollector) Service() string { return "test" }

func (c *kindCollector) Send(_ context.Context, notice notify.Notice) error {
	c.kinds = append(c.kinds, notice.Kind)
	return nil
}

func TestAForgedAuditRecordIsLoggedAndNotified(t *testing.T) {
	var logged strings.Builder
	var received kindCollector
	commits := newTwoCommits(t)
	s := newService(t, Config{
		Repository: RepositoryConfig{Git: gitrepo.Config{URL: commits.url}},
		Receivers:  []notify.Receiver{&received},
		Log:        slog.New(slog.NewTextHandler(&logged, nil)),
	})
	r := must(s.openRepository(statetest.Session(t, s.cfg.StateDir)))
	must(r.git.Head(t.Context()))

	change := audit.Record{Cluster: "ha", Commit: commits.newer, Result: audit.Changed}
	forge := func(notes *gitrepo.Notes) error { return notes.Put("audit/records/ha/00000/002.json", []byte("{}\n")) }
	if err := r.audit.Record(t.Context(), change); err != nil {
		t.Fatal(err)
	}
	if err := r.git.WriteNotes(t.Context(), audit.Ref, forge); err != nil {
		t.Fatal(err)
	}
	if err := r.audit.Record(t.Context(), change); err != nil {
		t.Fatal(err)
	}

	// A notifier that stops delivers what is queued.
	stopped, stop := context.WithCancel(t.Context())
	stop()
	r.notifier.Run(stopped)

	if !strings.Contains(logged.String(), "tampered") {
		t.Errorf("log = %q, want a line about tampering", logged.String())
	}
	if len(received.kinds) != 1 || received.kinds[0] != notify.Audit {
		t.Errorf("notifications = %v, want one about the audit log", received.kinds)
	}
}
