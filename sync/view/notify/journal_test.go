package notify

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/sync/outbox"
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
