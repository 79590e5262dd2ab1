package gitrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage/memory"
	"github.com/go-git/go-git/v5/storage/transactional"

	"github.com/quorate/quorate/internal/watchdog"
)

// signatureOf returns the AUTHOR or the COMMITTER of Quorate's commits. It reads Git's own variables, because a host may accept only
// some addresses.
func signatureOf(role string) object.Signature {
	return object.Signature{
		Name:  cmp.Or(os.Getenv("GIT_"+role+"_NAME"), os.Getenv("GIT_COMMITTER_NAME"), "Quorate"),
		Email: cmp.Or(os.Getenv("GIT_"+role+"_EMAIL"), os.Getenv("GIT_COMMITTER_EMAIL"), "quorate@localhost"),
		When:  time.Now(),
	}
}

// noteAttempts is how often a push is tried while other writers keep moving the ref.
const noteAttempts = 8

// NoteEdit maps the present text of a note ("" if there is none) to its new text. It may be
// called several times, and returning the text unchanged means that nothing needs to be written.
type NoteEdit = func(old string) string

// EditNote changes the note of a commit at the remote, on a notes ref such as refs/notes/quorate. If another writer moves the
// ref first, edit is called again on the newer note.
func (r *Repo) EditNote(ctx context.Context, ref, commit string, edit NoteEdit) error {
	return r.WriteNotes(ctx, ref, func(n *Notes) error { return n.EditNote(commit, edit) })
}

// WriteNotes applies change to a notes ref of the remote, in one commit. The remote accepts the push only if the ref has not
// moved. Otherwise change is called again on the newer notes, so concurrent writers lose nothing. Failures of the remote wrap
// one of this package's Err… values.
//
// A download of the notes that outlasts ctx continues until [Repo.Close]. Meanwhile, calls fail at once.
func (r *Repo) WriteNotes(ctx context.Context, ref string, change func(*Notes) error) error {
	if err := r.notes.mu.LockContext(ctx); err != nil {
		return fmt.Errorf("write %s of %s: %w", ref, r, classifyError(ctx, err))
	}
	defer r.notes.mu.Unlock()

	name := plumbing.ReferenceName(ref)
	if !name.IsNote() {
		return fmt.Errorf("write notes: %s is not below refs/notes/", ref)
	}

	for attempt := 1; ; attempt++ {
		err := r.notes.writeNotesOnce(ctx, name, change)
		if err == nil {
			return nil
		}

		mayBeRace := errors.Is(err, errConcurrentUpdate) || errors.Is(err, errPushRefused)
		if !mayBeRace || attempt == noteAttempts {
			r.notes.markIfCorrupt(err)
			return fmt.Errorf("write %s of %s: %w", ref, r, err)
		}

		// The delay is random, so that the writers that have collided do not collide again.
		delay := rand.N(time.Duration(attempt) * 50 * time.Millisecond)
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// ReadNotes calls read with a notes ref as the last [Repo.WriteNotes] has seen it, without a request. read must not change it.
func (r *Repo) ReadNotes(ctx context.Context, ref string, read func(*Notes) error) error {
	if err := r.notes.mu.LockContext(ctx); err != nil {
		return fmt.Errorf("wait for a push of %s: %w", ref, err)
	}
	defer r.notes.mu.Unlock()

	if err := r.notes.prepare(); err != nil {
		return err
	}

	notes, err := notesAt(r.notes.store, r.notes.localRef(plumbing.ReferenceName(ref)))
	if err == nil {
		err = read(notes)
	}
	r.notes.markIfCorrupt(err)
	return err
}

// writeNotesOnce fetches the notes ref, applies change, and pushes the result as one commit unless nothing changed. It returns
// errConcurrentUpdate if another writer moved the ref meanwhile.
func (m *notesMirror) writeNotesOnce(ctx context.Context, name plumbing.ReferenceName, change func(*Notes) error) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()

	if err := m.prepare(); err != nil {
		return err
	}

	push, err := m.openPush(ctx)
	if err != nil {
		return err
	}
	defer push.session.Close() // the push's result is known by then, so a close error does not matter

	base := push.advertised.References[name.String()] // zero if the remote has no such ref
	if err := m.fetchNotes(ctx, name, base); err != nil {
		return err
	}

	fresh := memory.NewStorage()
	staged := transactional.NewObjectStorage(m.store, fresh) // new objects reach the mirror only if the push succeeds
	notes, err := notesAt(staged, base)
	if err != nil {
		return err
	}

	before := notes.root
	if err := change(notes); err != nil {
		return err
	}
	if notes.root == before {
		return nil
	}

	next, err := notes.writeCommit(base)
	if err != nil {
		return fmt.Errorf("commit the notes: %w", err)
	}
	objects, err := listNewObjects(fresh, notes.root)
	if err != nil {
		return fmt.Errorf("list the objects to push: %w", err)
	}
	objects = append(objects, next)

	if err := push.compareAndSwapRef(ctx, name, base, next, staged, objects); err != nil {
		return err
	}

	// The push succeeded. If updating the mirror fails, the next edit only has to fetch.
	for _, hash := range objects {
		if _, err := m.store.SetEncodedObject(fresh.Objects[hash]); err != nil {
			return nil
		}
	}
	_ = m.store.SetReference(plumbing.NewHashReference(name, next))
	m.countPush(ctx)
	return nil
}

// listNewObjects returns the objects in fresh that are reachable from hash, with hash last. This leaves out the intermediate
// trees and notes that a batch of edits creates.
func listNewObjects(fresh *memory.Storage, hash plumbing.Hash) (objects []plumbing.Hash, err error) {
	if fresh.Objects[hash] == nil {
		return nil, nil
	}

	var entries []object.TreeEntry
	if fresh.Trees[hash] != nil {
		if entries, err = readTree(fresh, hash); err != nil {
			return nil, err
		}
	}

	for _, e := range entries {
		below, err := listNewObjects(fresh, e.Hash)
		if err != nil {
			return nil, err
		}
		objects = append(objects, below...)
	}
	return append(objects, hash), nil
}

// writeCommit stores a commit of the current notes tree. parent is zero for the first commit of the ref.
func (n *Notes) writeCommit(parent plumbing.Hash) (plumbing.Hash, error) {
	commit := &object.Commit{
		Author:    signatureOf("AUTHOR"),
		Committer: signatureOf("COMMITTER"),
		TreeHash:  n.root,
		Message:   "Notes added by Quorate\n",
	}
	if !parent.IsZero() {
		commit.ParentHashes = []plumbing.Hash{parent}
	}
	return n.writeObject(commit)
}

const (
	// maxNotesDownload only ends a download that trickles for ever. One that is silent ends after fetchTimeout.
	maxNotesDownload = 24 * time.Hour
	// pushesPerRepack is how many pushes leave their objects loose. A single writer never fetches, so no fetch would pack them.
	pushesPerRepack = 500
)

// errNotesDownloading means that the caller should try again later.
var errNotesDownloading = errors.New("the notes are still being downloaded; the service continues by itself when it has them")

// A notesMirror holds the notes refs of a [Repo]. They share no object with the branch, so they have a folder and a lock of their
// own, and never delay a poll or the reading of manifests. The lock guards the fields below.
type notesMirror struct {
	*Repo
	// running is a download whose result has not been collected. Until it is done, nothing else may use the store.
	running *notesDownload
	pushes  int
}

// A notesDownload is a fetch that may outlive the call that began it.
type notesDownload struct {
	cancel context.CancelCauseFunc
	done   chan struct{}
	err    error // valid once done is closed
}

// newNotesMirror returns the mirror for the notes of branch. Its folder is created on first use.
func newNotesMirror(branch *Repo) *notesMirror {
	return &notesMirror{Repo: &Repo{
		cfg:      branch.cfg,
		endpoint: branch.endpoint,
		dir:      strings.TrimSuffix(branch.dir, ".git") + "-notes.git",
	}}
}

// Close ends a download of notes that is still running, so that another Repo can use the cache folder.
func (r *Repo) Close() {
	r.notes.mu.Lock()
	defer r.notes.mu.Unlock()

	if download := r.notes.running; download != nil {
		download.cancel(nil)
		<-download.done
		r.notes.running = nil
	}
}

// prepare makes the store ready for use. It does not wait for a download that has already outlasted one caller, and it returns
// the error of such a download once.
func (m *notesMirror) prepare() error {
	if m.running != nil {
		select {
		case <-m.running.done:
		default:
			return errNotesDownloading
		}
		if err := m.collectDownload(); err != nil {
			return err
		}
	}

	if m.store == nil {
		return m.openMirror()
	}
	return m.repairMirror()
}

// fetchNotes fetches a notes ref unless the mirror already has it at base. It returns errConcurrentUpdate if the remote ref
// has moved away from base. If ctx ends first, the download continues: Git cannot resume one, so large notes would never arrive.
func (m *notesMirror) fetchNotes(ctx context.Context, name plumbing.ReferenceName, base plumbing.Hash) error {
	if base.IsZero() {
		return nil
	}
	if m.localRef(name) == base && m.store.HasEncodedObject(base) == nil {
		return nil
	}

	m.startDownload(context.WithoutCancel(ctx), name)
	select {
	case <-m.running.done:
	case <-ctx.Done():
		return errNotesDownloading
	}
	if err := m.collectDownload(); err != nil {
		return err
	}

	if m.localRef(name) != base {
		return errConcurrentUpdate
	}
	return nil
}

// startDownload fetches a ref in the background, for as long as data arrives.
func (m *notesMirror) startDownload(ctx context.Context, name plumbing.ReferenceName) {
	ctx, cancel := context.WithCancelCause(ctx)
	download := &notesDownload{cancel: cancel, done: make(chan struct{})}
	m.running = download

	silence := time.AfterFunc(fetchTimeout, func() {
		cancel(fmt.Errorf("%w: the download made no progress for %s", ErrUnreachable, fetchTimeout))
	})
	m.onPackData = func() { silence.Reset(fetchTimeout) }

	go watchdog.Do(ctx, "notes download", func(ctx context.Context) {
		defer close(download.done)
		defer cancel(nil)
		defer silence.Stop()

		download.err = m.fetch(ctx, maxNotesDownload, gitconfig.RefSpec("+"+name+":"+name))
		if download.err != nil && ctx.Err() != nil {
			download.err = context.Cause(ctx)
		}
	})
}

// collectDownload forgets a download that is done, and returns its error.
func (m *notesMirror) collectDownload() error {
	err := m.running.err
	m.running = nil
	return err
}

// countPush packs the loose objects after every pushesPerRepack pushes.
func (m *notesMirror) countPush(ctx context.Context) {
	m.pushes++
	if m.pushes%pushesPerRepack == 0 {
		m.markIfCorrupt(m.store.repackFrom(context.WithoutCancel(ctx), 0)) // any other failure only costs disk space
	}
}
