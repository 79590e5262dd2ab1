package notify

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/statetest"
)

// A fakeJournal keeps the kinds of its events by ID. onAppend, if set, is called after each.
type fakeJournal struct {
	kinds    map[string]status.EventKind
	onAppend func()
}

func (j *fakeJournal) AppendEvent(occurrence status.Occurrence) {
	j.kinds[occurrence.ID] = occurrence.Event.Kind
	if j.onAppend != nil {
		j.onAppend()
	}
}

func TestTheJournalGetsAnEventOnceWhereverTheServiceIsKilled(t *testing.T) {
	for _, when := range []string{"before the journal has it", "before the queue knows that the journal has it", "afterwards"} {
		t.Run(when, func(t *testing.T) {
			journal := &fakeJournal{kinds: map[string]status.EventKind{}}
			start := func(file string) *Notifier {
				return New(Config{Outbox: outbox.New(), State: statetest.Document(t, file), Journal: journal, Log: slog.New(slog.DiscardHandler)})
			}
			first, second := t.TempDir(), t.TempDir()
			kill := func() {
				if err := os.CopyFS(second, os.DirFS(first)); err != nil {
					t.Error(err)
				}
			}

			killed := start(filepath.Join(first, "said.json"))
			killed.Observe(halted)
			switch when {
			case "before the journal has it":
				kill()
			case "afterwards":
				deliverOnce(t, killed)
				kill()
			default:
				journal.onAppend = kill
				deliverOnce(t, killed)
				journal.onAppend = nil
			}

			next := start(filepath.Join(second, "said.json"))
			next.Observe(halted)
			deliverOnce(t, next)
			if len(journal.kinds) != 1 {
				t.Errorf("the journal has %v, want one halt", journal.kinds)
			}
		})
	}
}

func TestAHandBackEndsTheProblemOfTheRemovedManifest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		receiver := &fakeReceiver{}
		n, _ := newTestNotifier(t, []Receiver{receiver}, filepath.Join(t.TempDir(), "said.json"), t.Output())
		journal := &fakeJournal{kinds: map[string]status.EventKind{}}
		n.cfg.Journal = journal

		gone := status.Status{Name: ha, Commit: "abc", Sync: status.Blocked, Conditions: []condition.Condition{condition.Of(condition.ManifestGone)}}
		n.Observe(gone)
		time.Sleep(time.Hour)
		n.Observe(gone)
		n.ResolveRemoval(ha, "abc")
		n.ResolveRemoval(ha, "abc")
		deliverOnce(t, n)

		if diff := cmp.Diff([]string{"blocked", "recovered"}, receiver.got); diff != "" || len(journal.kinds) != 2 {
			t.Errorf("the journal has %v, and the notifications differ (-want +got):\n%s", journal.kinds, diff)
		}
	})
}
