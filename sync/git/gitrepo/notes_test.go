package gitrepo

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
)

const notesRef = "refs/notes/quorate"

func appendLine(line string) NoteEdit {
	return func(old string) string { return old + line + "\n" }
}

// editAll changes the notes of several commits at once.
func editAll(edits map[string]NoteEdit) func(*Notes) error {
	return func(n *Notes) error {
		for commit, edit := range edits {
			if err := n.EditNote(commit, edit); err != nil {
				return err
			}
		}
		return nil
	}
}

func TestNotesAreReadableWithGit(t *testing.T) {
	for _, transport := range []string{"path", "HTTP"} {
		t.Run(transport, func(t *testing.T) {
			o := newOrigin(t)
			url := o.dir
			if transport == "HTTP" {
				url = o.serve("").url()
			}
			first, second := o.commit(someFiles), o.commit(map[string]string{"a": "b"})
			r := open(t, url)
			for _, edits := range []map[string]NoteEdit{
				{first: appendLine("one"), second: appendLine("two")},
				{first: appendLine("three")},
			} {
				if err := r.WriteNotes(t.Context(), notesRef, editAll(edits)); err != nil {
					t.Fatal(err)
				}
			}
			if got := o.git("notes", "--ref=quorate", "show", first); got != "one\nthree\n" {
				t.Errorf("note of the first commit = %q, want the lines of both edits", got)
			}
			log := o.git("log", "--notes=quorate", "--format=%s%n%N", "main")
			if log != "Change the clusters\ntwo\n\nChange the clusters\none\nthree\n\n" {
				t.Errorf("git log = %q, want each commit followed by its note", log)
			}
			o.git("fsck", "--strict")
			if n := o.git("rev-list", "--count", notesRef); n != "2\n" {
				t.Errorf("got %s notes commits, want one per WriteNotes call", strings.TrimSpace(n))
			}
		})
	}
}

func TestAnEditThatChangesNothingWritesNothing(t *testing.T) {
	o := newOrigin(t)
	hash := o.commit(someFiles)
	r := open(t, o.dir)
	for range 2 {
		edit := func(string) string { return "same\n" }
		if err := r.EditNote(t.Context(), notesRef, hash, edit); err != nil {
			t.Fatal(err)
		}
	}
	if n := o.git("rev-list", "--count", notesRef); n != "1\n" {
		t.Errorf("got %s notes commits, want 1", strings.TrimSpace(n))
	}
}

func TestNotesInFanOutFoldersAreFoundAndKept(t *testing.T) {
	o := newOrigin(t)
	head := o.commit(someFiles)
	o.git("notes", "--ref=quorate", "add", "-m", "from git", head)
	var copies strings.Builder
	const others = 400 // enough for git to fan the notes out into two-digit folders
	for n := range others {
		fmt.Fprintf(&copies, "%s %s\n", head, plumbing.ComputeHash(plumbing.BlobObject, fmt.Append(nil, n)))
	}
	runGit(t, copies.String(), "-C", o.dir, "notes", "--ref=quorate", "copy", "--stdin")
	if !strings.Contains(o.git("ls-tree", notesRef), " tree ") {
		t.Fatal("git did not fan the notes out into folders, so the test would prove nothing")
	}
	added := o.commit(map[string]string{"a": "b"})
	r := open(t, o.dir)
	edits := map[string]NoteEdit{head: appendLine("from us"), added: appendLine("new")}
	if err := r.WriteNotes(t.Context(), notesRef, editAll(edits)); err != nil {
		t.Fatal(err)
	}
	if got := o.git("notes", "--ref=quorate", "show", head); got != "from git\nfrom us\n" {
		t.Errorf("note = %q, want git's line followed by the appended line", got)
	}
	if got := o.git("notes", "--ref=quorate", "show", added); got != "new\n" {
		t.Errorf("new note = %q, want only the appended line", got)
	}
	if got := strings.Count(o.git("notes", "--ref=quorate", "list"), "\n"); got != others+2 {
		t.Errorf("got %d notes, want %d", got, others+2)
	}
	o.git("fsck", "--strict")
}

func TestConcurrentNoteWritersLoseNoEdits(t *testing.T) {
	o := newOrigin(t)
	hash := o.commit(someFiles)
	const writers, linesPerWriter = 3, 4
	var group sync.WaitGroup
	for w := range writers {
		r := open(t, o.dir) // each writer has its own mirror, like a separate process
		group.Go(func() {
			for n := range linesPerWriter {
				edit := appendLine(fmt.Sprintf("writer %d line %d", w, n))
				if err := r.EditNote(t.Context(), notesRef, hash, edit); err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	note := o.git("notes", "--ref=quorate", "show", hash)
	for w := range writers {
		for n := range linesPerWriter {
			if line := fmt.Sprintf("writer %d line %d\n", w, n); strings.Count(note, line) != 1 {
				t.Errorf("the note contains %q %d times, want once", line, strings.Count(note, line))
			}
		}
	}
}

func TestNoteWrittenBetweenFetchAndPushIsKept(t *testing.T) {
	for _, transport := range []string{"path", "HTTP"} {
		t.Run(transport, func(t *testing.T) {
			o := newOrigin(t)
			hash := o.commit(someFiles)
			url := o.dir
			if transport == "HTTP" {
				url = o.serve("").url()
			}
			calls := 0
			edit := func(old string) string {
				if calls++; calls == 1 { // runs after the fetch and before the push
					o.git("notes", "--ref=quorate", "add", "-m", "a person was faster", hash)
				}
				return old + "quorate\n"
			}
			if err := open(t, url).EditNote(t.Context(), notesRef, hash, edit); err != nil {
				t.Fatal(err)
			}
			if got := o.git("notes", "--ref=quorate", "show", hash); got != "a person was faster\nquorate\n" {
				t.Errorf("note = %q, want the concurrent writer's line followed by the appended line", got)
			}
		})
	}
}

func TestRepositoryHooksAreNotRun(t *testing.T) {
	o := newOrigin(t)
	hash := o.commit(someFiles)
	trace := filepath.Join(t.TempDir(), "ran")
	script := "#!/bin/sh\necho ran >> " + trace + "\n"
	for _, hook := range []string{"pre-receive", "update", "post-receive", "post-update", "reference-transaction", "pre-push", "post-checkout"} {
		if err := os.MkdirAll(filepath.Join(o.dir, "hooks"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(o.dir, "hooks", hook), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", t.TempDir()) // also shows that no git binary is needed
	r := open(t, o.dir)
	head(t, r)
	if err := r.EditNote(t.Context(), notesRef, hash, appendLine("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(trace); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a hook ran: Stat() of its trace file = %v, want ErrNotExist", err)
	}
}

func TestARefLockedByGitIsNotWritten(t *testing.T) {
	o := newOrigin(t)
	hash := o.commit(someFiles)
	lock := filepath.Join(o.dir, "refs", "notes", "quorate.lock")
	fresh := time.Now().Add(time.Hour) // in the future, so that the lock does not become stale in a slow test
	if err := errors.Join(os.MkdirAll(filepath.Dir(lock), 0o700), os.WriteFile(lock, nil, 0o600), os.Chtimes(lock, fresh, fresh)); err != nil {
		t.Fatal(err)
	}
	r := open(t, o.dir)
	edit := appendLine("x")
	if err := r.EditNote(t.Context(), notesRef, hash, edit); err == nil || !strings.Contains(err.Error(), "lock refs/notes/quorate") {
		t.Errorf("EditNote() = %v, want an error about the locked ref", err)
	}
	old := time.Now().Add(-2 * staleLockAge)
	if err := os.Chtimes(lock, old, old); err != nil {
		t.Fatal(err)
	}
	if err := r.EditNote(t.Context(), notesRef, hash, edit); err != nil {
		t.Errorf("EditNote() with a stale lock = %v, want success", err)
	}
	o.git("notes", "--ref=quorate", "show", hash)
}

func TestRefusedNotesPushIsAnAuthError(t *testing.T) {
	o := newOrigin(t)
	hash := o.commit(someFiles)
	web := o.serve("")
	o.git("config", "http.receivepack", "false") // readable, not writable
	err := open(t, web.url()).EditNote(t.Context(), notesRef, hash, appendLine("x"))
	if !errors.Is(err, ErrAuth) || !strings.Contains(err.Error(), notesRef) {
		t.Errorf("error = %v, want %v", err, ErrAuth)
	}
}

func TestOnlyNotesCanBeWritten(t *testing.T) {
	o := newOrigin(t)
	hash := o.commit(someFiles)
	r := open(t, o.dir)
	if err := r.EditNote(t.Context(), "refs/heads/main", hash, appendLine("x")); err == nil {
		t.Error("EditNote() on a branch ref succeeded, want an error")
	}
	if err := r.EditNote(t.Context(), notesRef, "main", appendLine("x")); err == nil {
		t.Error("EditNote() with a branch name instead of a commit hash succeeded, want an error")
	}
}

func TestAPushRuleIsReportedInTheHostsWords(t *testing.T) {
	o := newOrigin(t)
	hash := o.commit(someFiles)
	const rule = `#!/bin/sh
read old new ref
git log -1 --format=%ae,%ce $new | grep -q '@example.com,.*@example.com$' || { echo "use a company address" >&2; exit 1; }
`
	hooks := filepath.Join(o.dir, "hooks")
	if err := errors.Join(os.MkdirAll(hooks, 0o700), os.WriteFile(filepath.Join(hooks, "pre-receive"), []byte(rule), 0o700)); err != nil {
		t.Fatal(err)
	}
	r := open(t, o.serve("").url())
	t.Setenv("GIT_AUTHOR_EMAIL", "")
	t.Setenv("GIT_COMMITTER_EMAIL", "")
	if err := r.EditNote(t.Context(), notesRef, hash, appendLine("x")); err == nil || !strings.Contains(err.Error(), "refused the push: use a company address") {
		t.Errorf("error = %v, want the hook's message", err)
	}
	t.Setenv("GIT_COMMITTER_EMAIL", "quorate@example.com")
	if err := r.EditNote(t.Context(), notesRef, hash, appendLine("x")); err != nil {
		t.Error(err)
	}
}

// slowNotes is a repository whose first download of the notes has outlasted its caller, and waits until release is closed.
type slowNotes struct {
	origin    *origin
	repo      *Repo
	commit    string
	release   chan struct{}
	downloads atomic.Int64
}

func newSlowNotes(t *testing.T) *slowNotes {
	s := &slowNotes{origin: newOrigin(t), release: make(chan struct{})}
	s.commit = s.origin.commit(someFiles)
	s.origin.git("notes", "--ref=quorate", "add", "-m", "old", s.commit)
	tip := strings.TrimSpace(s.origin.git("rev-parse", notesRef))

	deadline := make(manualDeadline)
	backend := s.origin.serve("").Config.Handler
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(strings.NewReader(string(body)))

		if strings.Contains(string(body), "want "+tip) && s.downloads.Add(1) == 1 {
			close(deadline)
			select {
			case <-s.release:
			case <-t.Context().Done():
			}
		}
		backend.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)

	s.repo = open(t, server.URL+"/clusters.git")
	if err := s.repo.EditNote(deadline, notesRef, s.commit, appendLine("new")); !errors.Is(err, errNotesDownloading) {
		t.Fatalf("at the deadline: error = %v, want errNotesDownloading", err)
	}
	return s
}

func TestSlowNotesAreDownloadedOnceAndDelayNothing(t *testing.T) {
	s := newSlowNotes(t)
	write := func() error { return s.repo.EditNote(t.Context(), notesRef, s.commit, appendLine("new")) }

	head(t, s.repo)
	if err := await(t, write); !errors.Is(err, errNotesDownloading) {
		t.Fatalf("during the download: error = %v, want errNotesDownloading", err)
	}

	close(s.release)
	<-s.repo.notes.running.done
	if err := write(); err != nil {
		t.Fatal(err)
	}
	if note := s.origin.git("notes", "--ref=quorate", "show", s.commit); note != "old\nnew\n" {
		t.Errorf("note = %q, want both lines", note)
	}
	if n := s.downloads.Load(); n != 1 {
		t.Errorf("%d downloads, want 1", n)
	}
}

func TestCloseEndsTheDownloadOfNotes(t *testing.T) {
	s := newSlowNotes(t)
	download := s.repo.notes.running

	s.repo.Close()
	if download.err == nil {
		t.Error("the download was not canceled")
	}
}

func TestPushedNotesArePacked(t *testing.T) {
	o := newOrigin(t)
	commit := o.commit(someFiles)
	r := open(t, o.dir)
	r.notes.pushes = pushesPerRepack - 1

	for range 2 {
		if err := r.EditNote(t.Context(), notesRef, commit, appendLine("x")); err != nil {
			t.Fatal(err)
		}
	}
	if packs, err := r.notes.store.packSizes(); len(packs) != 1 {
		t.Errorf("packs = %v, %v; want one", packs, err)
	}
}
