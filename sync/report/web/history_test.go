package web

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

// memoryNotes has the files of a notes ref, by path.
type memoryNotes map[string][]byte

func (n memoryNotes) Names(dir string) ([]string, error) {
	names := map[string]bool{}
	for path := range n {
		if below, isBelow := strings.CutPrefix(path, dir+"/"); isBelow {
			name, _, _ := strings.Cut(below, "/")
			names[name] = true
		}
	}
	return slices.Collect(maps.Keys(names)), nil
}

func (n memoryNotes) Read(path string) ([]byte, error) {
	if data, found := n[path]; found {
		return data, nil
	}
	return nil, fs.ErrNotExist
}

func (n memoryNotes) Put(path string, data []byte) error       { n[path] = data; return nil }
func (memoryNotes) EditNote(string, func(string) string) error { return nil }

// openJournal returns the journal of a service whose state is in dir. Without notes, Git is down.
func openJournal(t *testing.T, dir string, notes memoryNotes) *audit.Log {
	use := func(_ context.Context, change func(audit.Tree) error) error {
		if notes == nil {
			return errors.New("no route to host")
		}
		return change(notes)
	}
	return audit.Open(audit.Config{State: statetest.Document(t, filepath.Join(dir, "audit.json")), Outbox: outbox.New(), Write: use, Read: use})
}

func (b *Board) auditLog() *audit.Log { return b.journal.(*audit.Log) }

func (b *Board) newestID(t *testing.T) string { return b.readHistory(t.Context(), ha, 0).Entries[0].ID }

func TestReconcileIsShownWhileRunningAndAfterwards(t *testing.T) {
	b := newTestBoard(t)
	started := startedRecord()
	started.Commits = []changelog.Commit{{
		Hash: commit, Subject: headCommit.Subject, Authors: []string{"Grace"},
		PullRequest: changelog.PullRequest{Number: 7, URL: "https://git.example.com/pulls/7", Approvers: []string{"Lin"}},
	}}
	must(t, b.auditLog().Begin(started))
	b.UpdateStep(ha, waitingStepInZoneA())

	runPath := "/runs/" + ha + "/" + commit
	wantPage(t, b, runPath, "Running reconcile", "<dd>running", "2 roll", "etcd main catches up", "it leads no etcd cluster", "not finished",
		"by Grace", "https://git.example.com/pulls/7", "approved by Lin",
		"3 of 3 members healthy, 2 without this node, 2 needed", "2026-03-01 12:00:00 UTC")

	finished := finishedRecord(audit.Changed, "")
	finished.Commits = started.Commits
	must(t, b.auditLog().Record(t.Context(), finished))
	page := wantPage(t, b, runPath, "by Grace", "changed", "1 later step did not start", "42 s", "it leads no etcd cluster")
	if strings.Contains(page, "Running reconcile") {
		t.Error("the finished reconcile is shown as running")
	}

	recordPath := runPath + "/" + b.newestID(t)
	wantPage(t, b, "/runs/"+ha, recordPath)
	wantPage(t, b, recordPath, "changed", commit)
	wantPage(t, b, "/clusters/"+ha, recordPath, headCommit.Subject)
}

// Ada's commit is the head, and changes another cluster. Bob's came in the same push.
func TestACommitIsShownWithItsOwnAuthorAndFields(t *testing.T) {
	b := newTestBoard(t)
	bobs := strings.Repeat("b", 40)
	record := finishedRecord(audit.Changed, "")
	record.Rollout, record.Author = "1", "Bob"
	record.Commits = []changelog.Commit{{
		Hash: bobs, Subject: "Larger workers", Authors: []string{"Bob"},
		Fields: []changelog.Field{{ManifestEdit: changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.machineType", Old: "a", New: "b"}}},
	}}
	must(t, b.auditLog().Record(t.Context(), record))
	id := b.readHistory(t.Context(), ha, 0).Entries[0].Reconciles[0].ID

	for _, path := range []string{"/clusters/" + ha, "/runs/" + ha, "/runs/" + ha + "/" + bobs, "/runs/" + ha + "/" + commit + "/" + id} {
		page := wantPage(t, b, path, "commit bbbbbbbbbb by Bob: Larger workers", "spec.machineType: a → b")
		if strings.Count(page, "Bob") != strings.Count(page, "commit bbbbbbbbbb by Bob") {
			t.Errorf("%s names Bob apart from his commit:\n%s", path, page)
		}
	}
	if api := wantPage(t, b, "/api/runs/"+ha); strings.Contains(api, headCommit.Subject) {
		t.Errorf("the API has Ada's subject beside Bob's name: %s", api)
	}
}

func TestTheHistoryHasPausesDriftAndRepairs(t *testing.T) {
	b := newTestBoard(t)
	corrected, repaired := finishedRecord(audit.Changed, ""), finishedRecord(audit.Changed, "")
	corrected.CorrectsDrift, corrected.Drift = true, []audit.Drift{{Resource: "group", Field: "max", Found: "9", Wanted: "6"}}
	repaired.Steps[0].Effect, repaired.Steps[0].Reason = "repair", "replaced i-1"

	must(t,
		b.auditLog().Record(t.Context(), corrected),
		b.auditLog().Record(t.Context(), repaired),
		b.auditLog().Append(audit.Record{Cluster: ha, Commit: commit, Result: audit.Command, Author: "lin", Reason: "pause latency is up"}),
	)
	wantPage(t, b, "/runs/"+ha, "(lin): pause latency is up", "drift in group max: was 9, corrected to 6", "repair: replaced i-1")
}

func TestAReconcileThatChangedNothingLeavesNoPage(t *testing.T) {
	b := newTestBoard(t)
	must(t, b.auditLog().Begin(startedRecord()), b.auditLog().Forget(ha))
	if history := b.readHistory(t.Context(), ha, 0); len(history.Entries) > 0 || b.runningLocked(ha) != nil {
		t.Errorf("the reconcile is still shown: %+v", history)
	}
}

func TestTheHistorySurvivesAKill(t *testing.T) {
	dir, notes := t.TempDir(), memoryNotes{}
	killed := openJournal(t, dir, notes)
	must(t, killed.Begin(startedRecord()), killed.Record(t.Context(), finishedRecord(audit.Changed, "")), killed.Begin(startedRecord()))

	b := newTestBoard(t)
	b.SetJournal(openJournal(t, dir, notes))
	for range 2 { // before and after the push
		wantPage(t, b, "/runs/"+ha, "the service stopped in the middle of this reconcile", "<strong>changed")
		if entries := b.readHistory(t.Context(), ha, 0).Entries; len(entries) != 2 || entries[0].Warning+entries[1].Warning != "" {
			t.Errorf("entries = %+v, want 2 without a warning", entries)
		}
		must(t, b.auditLog().Flush(t.Context()))
	}
}

func TestTheHistorySaysThatTheNotesCannotBeRead(t *testing.T) {
	b := newTestBoard(t)
	b.SetJournal(openJournal(t, t.TempDir(), nil))
	must(t, b.auditLog().Append(finishedRecord(audit.Failed, "AWS said no")))
	wantPage(t, b, "/clusters/"+ha, "Entries may be missing", "no route to host", "AWS said no")
}

func TestAForgedRecordIsShownWithAWarning(t *testing.T) {
	b, notes := newTestBoard(t), memoryNotes{}
	b.SetJournal(openJournal(t, t.TempDir(), notes))
	must(t, b.auditLog().Record(t.Context(), finishedRecord(audit.Changed, "")))
	wantPage(t, b, "/runs/"+ha, "Ada")

	file := "audit/records/" + ha + "/00000/001.json"
	notes[file] = []byte(strings.Replace(string(notes[file]), "Ada", "Eve", 1))
	must(t, b.auditLog().Fetch(t.Context()))
	wantPage(t, b, "/runs/"+ha, "record 1 is forged")
	wantPage(t, b, "/runs/"+ha+"/"+commit+"/"+b.newestID(t), "record 1 is forged")
}

// The one rollout has its first record on the second page, and its result on the first.
func TestOlderPagesHaveEachEntryOnce(t *testing.T) {
	const records = 302
	b := newTestBoard(t)
	for i := range records {
		record := audit.Record{Cluster: ha, Commit: commit, Result: audit.Changed, Ended: noon.Add(time.Duration(i) * time.Minute)}
		switch i {
		case 1:
			record.Rollout = "1"
		case records - 1:
			record.Rollout, record.Result, record.Summary = "1", audit.Succeeded, &audit.Summary{}
		}
		must(t, b.auditLog().Record(t.Context(), record))
	}

	first := wantPage(t, b, "/runs/"+ha, "<strong>succeeded", "?before=3")
	second := wantPage(t, b, "/runs/"+ha+"?before=3")
	if got := strings.Count(first+second, "<strong>changed"); got != records-2 || strings.Contains(second, "in progress") {
		t.Errorf("the pages have %d changes, want %d, and no rollout in progress:\n%s", got, records-2, second)
	}
	wantPage(t, b, regexp.MustCompile(`/runs/[^"]*\?before=3`).FindString(second), "<dd>changed")
}
