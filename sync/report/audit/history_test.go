package audit

import (
	"context"
	"path"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

// longNotes has 10,000 records of the cluster ha, and counts the reads.
type longNotes struct {
	Tree
	reads int
}

const longLog = 10_000

func (n *longNotes) Names(dir string) (names []string, _ error) {
	for sequence := 1; sequence <= longLog; sequence++ {
		folder, file := path.Split(recordPath("ha", sequence))
		if folder = path.Clean(folder); dir == folder {
			names = append(names, file)
		} else if dir == path.Dir(folder) {
			names = append(names, path.Base(folder))
		}
	}
	return names, nil
}

func (n *longNotes) Read(name string) ([]byte, error) {
	n.reads++
	_, sequence, _ := parseRecordPath(name)
	return Record{ID: strconv.Itoa(sequence), Cluster: "ha", Sequence: sequence, Result: Changed}.encode()
}

func TestThePagesOfALongHistoryReadFewRecords(t *testing.T) {
	notes := &longNotes{}
	log := Open(Config{
		State:  statetest.Document(t, filepath.Join(t.TempDir(), "audit.json")),
		Outbox: outbox.New(),
		Read:   func(_ context.Context, read func(Tree) error) error { return read(notes) },
	})
	check := func(what string, page, entries, reads int) {
		t.Helper()
		notes.reads = 0
		history, err := log.History(t.Context(), "ha", page)
		if err != nil || len(history.Entries) != entries || notes.reads != reads {
			t.Errorf("%s: %d entries from %d reads, error %v; want %d from %d", what, len(history.Entries), notes.reads, err, entries, reads)
		}
	}

	check("the first time", 0, recordsPerPage, recordsPerPage)
	check("again", 0, recordsPerPage, 0)
	if err := log.Append(nthRecord("ha", 0)); err != nil {
		t.Fatal(err)
	}
	check("after a new record", 0, recordsPerPage+1, 1)
	check("an older page", longLog/2, recordsPerPage, 2*recordsPerPage)
}
