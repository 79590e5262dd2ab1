package gitrepo

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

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
