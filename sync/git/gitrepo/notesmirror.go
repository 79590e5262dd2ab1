package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"

	"github.com/quorate/quorate/internal/watchdog"
)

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
