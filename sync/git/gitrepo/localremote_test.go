package gitrepo

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp"
)

// newLocalWriter returns a receiver of pushes to the origin that shares no memory with any other, as in another process.
func newLocalWriter(t *testing.T, o *origin) localReceive {
	t.Helper()
	store, err := openLocal(o.dir)
	if err != nil {
		t.Fatal(err)
	}
	return localReceive{store: store}
}

func TestOnlyOneWriterMayBreakAStaleLock(t *testing.T) {
	o := newOrigin(t)
	cmd := &packp.Command{Name: "refs/heads/other", New: plumbing.NewHash(o.commit(someFiles))}
	lock := filepath.Join(o.dir, "refs", "heads", "other.lock")
	old := time.Now().Add(-2 * staleLockAge)
	if err := errors.Join(os.WriteFile(lock, nil, 0o600), os.Chtimes(lock, old, old)); err != nil {
		t.Fatal(err)
	}

	// The first writer is about to break the lock.
	unlock, err := newLocalWriter(t, o).lockRefs()
	if err != nil {
		t.Fatal(err)
	}
	second := newLocalWriter(t, o)
	if err := second.updateRef(cmd); !errors.Is(err, syscall.EWOULDBLOCK) {
		t.Errorf("updateRef() during another update = %v, want EWOULDBLOCK", err)
	}
	if _, err := os.Stat(lock); err != nil {
		t.Errorf("the second writer removed the lock file: %v", err)
	}

	unlock()
	if err := second.updateRef(cmd); err != nil {
		t.Errorf("updateRef() after the other update = %v, want success", err)
	}
}

func TestALocalPushCannotDeleteARef(t *testing.T) {
	o := newOrigin(t)
	hash := plumbing.NewHash(o.commit(someFiles))

	err := newLocalWriter(t, o).updateRef(&packp.Command{Name: "refs/heads/main", Old: hash})
	if err == nil || !strings.Contains(err.Error(), "deleting a ref is not supported") {
		t.Errorf("updateRef() = %v, want a refusal to delete", err)
	}
	if got := o.head(); got != hash {
		t.Errorf("main is at %s, want %s", got, hash)
	}
}

func TestALocalPushReportsAnUnreadableConfig(t *testing.T) {
	o := newOrigin(t)
	cmd := &packp.Command{Name: notesRef, New: plumbing.NewHash(o.commit(someFiles))}
	writer := newLocalWriter(t, o)
	if err := os.WriteFile(filepath.Join(o.dir, "config"), []byte("[broken\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	if err := writer.updateRef(cmd); err == nil || !strings.Contains(err.Error(), "read the repository's config") {
		t.Errorf("updateRef() = %v, want an error about the config", err)
	}
}

func TestRefsAreListedWhileLockFilesComeAndGo(t *testing.T) {
	o := newOrigin(t)
	o.commit(someFiles)
	store := newLocalWriter(t, o).store

	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		lock := filepath.Join(o.dir, "refs", "heads", "other.lock")
		for ctx.Err() == nil {
			if err := errors.Join(os.WriteFile(lock, nil, 0o600), os.Remove(lock)); err != nil {
				t.Error(err)
				return
			}
		}
	})
	defer writer.Wait()
	defer stop()

	for range 2000 {
		files, err := store.Filesystem().ReadDir("refs/heads")
		if err != nil || len(files) != 1 {
			t.Fatalf("ReadDir(refs/heads) = %v, %v, want only main", files, err)
		}
	}
}
