package audit_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// upstream is a bare repository with two commits, created and read with the git binary.
type upstream struct {
	t             *testing.T
	dir           string
	first, second string
}

func newUpstream(t *testing.T) upstream {
	t.Helper()
	u := upstream{t: t, dir: filepath.Join(t.TempDir(), "clusters.git")}
	u.git("init", "--quiet", "--bare", "--initial-branch=main", u.dir)
	tree := strings.TrimSpace(u.git("-C", u.dir, "mktree"))
	u.first = strings.TrimSpace(u.git("-C", u.dir, "commit-tree", "-m", "Add a cluster", tree))
	u.second = strings.TrimSpace(u.git("-C", u.dir, "commit-tree", "-p", u.first, "-m", "Change a cluster", tree))
	u.git("-C", u.dir, "update-ref", "refs/heads/main", u.second)
	return u
}

func (u upstream) git(args ...string) string {
	u.t.Helper()
	cmd := exec.CommandContext(u.t.Context(), "git", args...)
	cmd.Stdin = strings.NewReader("")
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null",
		"GIT_AUTHOR_NAME=Eve", "GIT_AUTHOR_EMAIL=e@example.com", "GIT_COMMITTER_NAME=Eve", "GIT_COMMITTER_EMAIL=e@example.com")
	out, err := cmd.CombinedOutput()
	if err != nil {
		u.t.Fatalf("git %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// openLog opens the audit log of a service whose state directory is dir.
func (u upstream) openLog(dir, holder string, onReport func(audit.Record)) *audit.Log {
	u.t.Helper()
	repo, err := gitrepo.Open(gitrepo.Config{URL: u.dir, Dir: u.t.TempDir()})
	if err != nil {
		u.t.Fatal(err)
	}
	return audit.Open(audit.Config{
		Outbox: outbox.New(),
		State:  statetest.Document(u.t, filepath.Join(dir, "audit.json")), Holder: holder, Version: "1.0", OnReport: onReport,
		Write: func(ctx context.Context, change func(audit.Tree) error) error {
			return repo.WriteNotes(ctx, audit.Ref, func(n *gitrepo.Notes) error { return change(n) })
		},
	})
}

// loadTrail reads the audit trail from the repository, as `quorate history --verify` does.
func (u upstream) loadTrail() audit.Trail {
	u.t.Helper()
	archive, err := gitrepo.OpenArchive(u.dir)
	if err != nil {
		u.t.Fatal(err)
	}
	notes, err := archive.Notes(audit.Ref)
	if err != nil {
		u.t.Fatal(err)
	}
	trail, err := audit.Load(notes)
	if err != nil {
		u.t.Fatal(err)
	}
	losses, err := archive.FindLosses(audit.Ref, audit.Root)
	if err != nil {
		u.t.Fatal(err)
	}
	for _, l := range losses {
		trail.Losses = append(trail.Losses, audit.LostFile(l))
	}
	trail.HasCommit = archive.HasCommit
	return trail
}

func (u upstream) wantFindings(want ...string) {
	u.t.Helper()
	var got []string
	for _, f := range u.loadTrail().Verify().Findings {
		got = append(got, f.Text)
	}
	if d := cmp.Diff(want, got); d != "" {
		u.t.Errorf("findings (-want +got):\n%s", d)
	}
}

func reconcileRecord(cluster, commit string, minute int) audit.Record {
	at := noon.Add(time.Duration(minute) * time.Minute)
	return audit.Record{
		Cluster: cluster, Commit: commit, Result: audit.Changed, Began: at, Ended: at.Add(time.Second),
		Steps: []audit.Step{{Ref: "vpc/" + cluster, Effect: "create", State: "done"}},
	}
}

func mustRecord(t *testing.T, l *audit.Log, r audit.Record) {
	t.Helper()
	if err := l.Record(t.Context(), r); err != nil {
		t.Fatal(err)
	}
}

// summarizeRecords returns one line for each record of the trail.
func summarizeRecords(trail audit.Trail) []string {
	var lines []string
	for _, r := range trail.Records() {
		lines = append(lines, fmt.Sprintf("%s %d %s", r.Cluster, r.Sequence, r.Result))
	}
	return lines
}

func TestRecordsAreReadableWithGit(t *testing.T) {
	u := newUpstream(t)
	l := u.openLog(t.TempDir(), "a/1", nil)
	mustRecord(t, l, reconcileRecord("ha.example.com", u.first, 0))
	mustRecord(t, l, reconcileRecord("small.example.com", u.first, 1))
	mustRecord(t, l, reconcileRecord("ha.example.com", u.second, 2))
	u.wantFindings()
	text := u.git("-C", u.dir, "show", "refs/notes/quorate:audit/records/ha.example.com/00000/002.json")
	if !strings.Contains(text, `"sequence":2`) || strings.Count(text, "\n") != 1 {
		t.Errorf("second record = %q, want one line with sequence 2", text)
	}
	note := u.git("-C", u.dir, "notes", "--ref=quorate", "show", u.second)
	if !strings.HasPrefix(note, "audit: ha.example.com record 2 sha256:") {
		t.Errorf("note of the second commit = %q, want a reference to record 2", note)
	}
	u.git("-C", u.dir, "fsck", "--strict")
}

func TestEditingNotesWithGitKeepsTheTrailIntact(t *testing.T) {
	u := newUpstream(t)
	l := u.openLog(t.TempDir(), "a/1", nil)
	mustRecord(t, l, reconcileRecord("ha.example.com", u.first, 0))
	u.git("-C", u.dir, "notes", "--ref=quorate", "append", "-m", "a person's word", u.first)
	u.git("-C", u.dir, "notes", "--ref=quorate", "add", "-m", "another", u.second)
	mustRecord(t, l, reconcileRecord("ha.example.com", u.second, 1))
	u.wantFindings()
	if note := u.git("-C", u.dir, "notes", "--ref=quorate", "show", u.first); !strings.Contains(note, "a person's word") {
		t.Errorf("note = %q, want it to keep the user's text", note)
	}
}

func TestConcurrentWritersLoseNoRecordsAndDoNotFork(t *testing.T) {
	u := newUpstream(t)
	const services, recordsPerService = 3, 4
	var group sync.WaitGroup
	for s := range services {
		l := u.openLog(t.TempDir(), fmt.Sprintf("host/%d", s), nil)
		group.Go(func() {
			for n := range recordsPerService {
				err := l.Record(t.Context(), reconcileRecord(fmt.Sprintf("c%d.example.com", s), u.first, n))
				if err != nil && !errors.Is(err, outbox.ErrDeferred) {
					t.Error(err)
				}
			}
			for l.Flush(t.Context()) != nil {
				if t.Context().Err() != nil {
					return
				}
			}
		})
	}
	group.Wait()
	u.wantFindings()
	if n := len(summarizeRecords(u.loadTrail())); n != services*recordsPerService {
		t.Errorf("%d records, want %d", n, services*recordsPerService)
	}
}

func TestUnpushedRecordsSurviveARestart(t *testing.T) {
	u := newUpstream(t)
	state := t.TempDir()
	l := u.openLog(state, "a/1", nil)
	mustRecord(t, l, reconcileRecord("ha.example.com", u.first, 0))
	if err := os.Rename(u.dir, u.dir+"-away"); err != nil {
		t.Fatal(err)
	}
	for n := range 40 { // more than fit in one push
		if err := l.Record(t.Context(), reconcileRecord("ha.example.com", u.first, 1+n)); !errors.Is(err, outbox.ErrDeferred) {
			t.Fatalf("repository unreachable: error = %v, want ErrDeferred", err)
		}
	}
	if err := os.Rename(u.dir+"-away", u.dir); err != nil {
		t.Fatal(err)
	}
	restarted := u.openLog(state, "a/2", nil)
	if err := restarted.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	u.wantFindings()
	if n := len(summarizeRecords(u.loadTrail())); n != 41 {
		t.Errorf("%d records, want 41", n)
	}
	if left, err := os.ReadFile(filepath.Join(state, "audit.json")); err != nil || strings.Contains(string(left), "backlog") {
		t.Errorf("spool = %s, %v; want no backlog", left, err)
	}
}

// The process is killed after it pushes a record, but before it removes the record from the spool.
func TestRecordIsNotPushedTwiceAfterACrash(t *testing.T) {
	u := newUpstream(t)
	state := t.TempDir()
	l := u.openLog(state, "a/1", nil)
	if err := os.Rename(u.dir, u.dir+"-away"); err != nil {
		t.Fatal(err)
	}
	if err := l.Record(t.Context(), reconcileRecord("ha.example.com", u.first, 0)); !errors.Is(err, outbox.ErrDeferred) {
		t.Fatal(err)
	}
	if err := os.Rename(u.dir+"-away", u.dir); err != nil {
		t.Fatal(err)
	}
	spoolFiles, err := filepath.Glob(filepath.Join(state, "audit.json"))
	if err != nil || len(spoolFiles) != 1 {
		t.Fatal(spoolFiles, err)
	}
	data, err := os.ReadFile(spoolFiles[0])
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := os.WriteFile(spoolFiles[0], data, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := u.openLog(state, "a/1", nil).Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	u.wantFindings()
	if d := cmp.Diff([]string{"ha.example.com 1 changed"}, summarizeRecords(u.loadTrail())); d != "" {
		t.Errorf("records (-want +got):\n%s", d)
	}
}

func TestAKilledReconcileLeavesARecord(t *testing.T) {
	u := newUpstream(t)
	state := t.TempDir()
	l := u.openLog(state, "a/1", nil)
	begun := reconcileRecord("ha.example.com", u.first, 0)
	begun.Steps[0].State = "unknown"
	if err := l.Begin(begun); err != nil {
		t.Fatal(err)
	}
	// The reconcile of a second cluster finishes, and that of a third has nothing to record.
	for _, cluster := range []string{"small.example.com", "tiny.example.com"} {
		if err := l.Begin(reconcileRecord(cluster, u.first, 1)); err != nil {
			t.Fatal(err)
		}
	}
	mustRecord(t, l, reconcileRecord("small.example.com", u.first, 1))
	if err := l.Forget("tiny.example.com"); err != nil {
		t.Fatal(err)
	}
	restarted := u.openLog(state, "a/2", nil)
	if err := restarted.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	u.wantFindings()
	if d := cmp.Diff([]string{"ha.example.com 1 interrupted", "small.example.com 1 changed"}, summarizeRecords(u.loadTrail())); d != "" {
		t.Errorf("records (-want +got):\n%s", d)
	}
}

func TestTheSameRefusalIsRecordedOnce(t *testing.T) {
	u := newUpstream(t)
	state := t.TempDir()
	refused := func(minute int, reason string) audit.Record {
		at := noon.Add(time.Duration(minute) * time.Minute)
		return audit.Record{Cluster: "ha.example.com", Commit: u.first, Plan: "12", Result: audit.Refused, Reason: reason, Began: at, Ended: at}
	}
	l := u.openLog(state, "a/1", nil)
	mustRecord(t, l, refused(0, "AWS cannot shrink a volume"))
	mustRecord(t, l, refused(10, "AWS cannot shrink a volume"))
	mustRecord(t, u.openLog(state, "a/2", nil), refused(20, "AWS cannot shrink a volume"))
	mustRecord(t, l, refused(30, "a VPC's CIDR cannot be changed"))
	mustRecord(t, l, refused(40, "AWS cannot shrink a volume"))
	if n := len(summarizeRecords(u.loadTrail())); n != 3 {
		t.Errorf("%d records, want 3: %v", n, summarizeRecords(u.loadTrail()))
	}
}

func TestNotesHistoryShowsWhoRemovedARecord(t *testing.T) {
	u := newUpstream(t)
	l := u.openLog(t.TempDir(), "a/1", nil)
	mustRecord(t, l, reconcileRecord("ha.example.com", u.first, 0))
	before := strings.TrimSpace(u.git("-C", u.dir, "rev-parse", "refs/notes/quorate^{tree}"))
	mustRecord(t, l, reconcileRecord("ha.example.com", u.second, 1))
	// Eve commits the previous tree of the notes, which is consistent in itself.
	tip := strings.TrimSpace(u.git("-C", u.dir, "rev-parse", "refs/notes/quorate"))
	eve := strings.TrimSpace(u.git("-C", u.dir, "commit-tree", "-p", tip, "-m", "Notes", before))
	u.git("-C", u.dir, "update-ref", "refs/notes/quorate", eve)
	found := u.loadTrail().Verify().Findings
	if len(found) != 1 || !strings.HasPrefix(found[0].Text, "record 2 of ha.example.com was deleted by Eve at ") {
		t.Errorf("findings = %v, want only that Eve removed record 2", found)
	}
}

func TestTheServiceNoticesThatTheNotesWereRewritten(t *testing.T) {
	u := newUpstream(t)
	var noticed []string
	l := u.openLog(t.TempDir(), "a/1", func(r audit.Record) { noticed = append(noticed, r.Reason) })
	mustRecord(t, l, reconcileRecord("ha.example.com", u.first, 0))
	before := strings.TrimSpace(u.git("-C", u.dir, "rev-parse", "refs/notes/quorate"))
	mustRecord(t, l, reconcileRecord("ha.example.com", u.first, 1))
	u.git("-C", u.dir, "update-ref", "refs/notes/quorate", before) // a force push
	u.wantFindings()
	mustRecord(t, l, reconcileRecord("ha.example.com", u.first, 2))
	if d := cmp.Diff([]string{"record 2 of ha.example.com, which this service wrote, is gone from the notes or was edited"}, noticed); d != "" {
		t.Errorf("noticed (-want +got):\n%s", d)
	}
	u.wantFindings("record 2 of ha.example.com is missing", "record 3 of ha.example.com reports tampering: "+noticed[0])
}

func TestTheBacklogKeepsItsRecordsWhenTheirStepsNoLongerFit(t *testing.T) {
	u := newUpstream(t)
	l := u.openLog(t.TempDir(), "a/1", nil)
	if err := os.Rename(u.dir, u.dir+"-away"); err != nil {
		t.Fatal(err)
	}
	const records = 20 // of 300 kB each
	for n := range records {
		r := reconcileRecord("ha.example.com", u.first, n)
		r.Steps = slices.Repeat([]audit.Step{{Ref: strings.Repeat("x", 290), Reason: strings.Repeat("y", 290), State: "done"}}, 500)
		if err := l.Record(t.Context(), r); !errors.Is(err, outbox.ErrDeferred) {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Rename(u.dir+"-away", u.dir), l.Flush(t.Context())); err != nil {
		t.Fatal(err)
	}
	if got := u.loadTrail().Records(); len(got) != records || got[0].Omitted != 500 || len(got[records-1].Steps) != 500 {
		t.Errorf("got %d records, the first with %d steps omitted; want 20, with 500 omitted in the first and none in the last", len(got), got[0].Omitted)
	}
}

func TestRecordWithInvalidClusterOrCommitIsRejected(t *testing.T) {
	u := newUpstream(t)
	l := u.openLog(t.TempDir(), "a/1", nil)
	for _, r := range []audit.Record{reconcileRecord("../../x", u.first, 0), reconcileRecord("", u.first, 0), reconcileRecord("ha.example.com", "main", 0)} {
		if err := l.Record(t.Context(), r); err == nil || errors.Is(err, outbox.ErrDeferred) {
			t.Errorf("record of cluster %q at commit %q: error = %v, want it rejected", r.Cluster, r.Commit, err)
		}
	}
}

// The same command is appended twice during a reconcile of its cluster. Both commands and the reconcile must be recorded.
func TestCommandsAreRecordedDuringAReconcile(t *testing.T) {
	u := newUpstream(t)
	l := u.openLog(t.TempDir(), "host/1", nil)
	changed := reconcileRecord("ha.example.com", u.first, 1)
	if err := l.Begin(changed); err != nil {
		t.Fatal(err)
	}
	command := audit.Record{Cluster: "ha.example.com", Commit: u.second, Author: "bob", PullRequest: "#7", Trigger: "cli", Result: audit.Command, Reason: "pause the shop is open", Began: noon, Ended: noon}
	for range 2 {
		if err := l.Append(command); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Record(t.Context(), changed); err != nil {
		t.Fatal(err)
	}
	u.wantFindings()
	var got []string
	for _, r := range u.loadTrail().Records() {
		got = append(got, fmt.Sprintf("%d %s %s %s", r.Sequence, r.Result, r.Author, r.Reason))
	}
	if len(got) != 3 || !strings.Contains(strings.Join(got, "\n"), "1 command bob pause the shop is open") {
		t.Errorf("records = %q, want 3, starting with bob's command", got)
	}
	command.Cluster = "../x"
	if err := l.Append(command); err == nil {
		t.Error("Append accepted an invalid cluster name")
	}
	if err := l.Flush(t.Context()); err != nil {
		t.Errorf("Flush failed after an invalid record was rejected: %v", err)
	}
}
