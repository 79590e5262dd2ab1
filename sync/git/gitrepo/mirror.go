package gitrepo

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/go-git/go-git/v5"
	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
)

// mirrorDir returns the path of the mirror, the local bare clone. Its name is the repository's name, for humans, and a hash of
// the URL and the followed ref. The ref is included because the mirror remembers its last head.
func mirrorDir(cfg Config) string {
	follows := cmp.Or(cfg.Branch, "\x00"+cfg.DescribeRef()) // the NUL byte keeps tags and commits apart from branch names
	address := redactURL(cfg.URL)
	sum := sha256.Sum256([]byte(address + "\x00" + follows))

	name := strings.TrimSuffix(filepath.Base(address), ".git")
	name = unsafeFileNameChars.ReplaceAllString(name, "-")
	return filepath.Join(cfg.Dir, fmt.Sprintf("%s-%x.git", name, sum[:6]))
}

// unsafeFileNameChars matches characters that are not safe in a file name on every platform.
var unsafeFileNameChars = regexp.MustCompile(`[^a-zA-Z0-9_-]`)

// openMirror reuses what an earlier process left, or starts with an empty mirror.
func (r *Repo) openMirror() error {
	store := newMirrorStore(r.dir)
	if _, err := git.Open(store, nil); err != nil {
		return r.recreateMirror()
	}
	store.removeIncoming()
	r.store = store
	return nil
}

// recreateMirror replaces the mirror with an empty one. It deletes only the mirror's own folder.
func (r *Repo) recreateMirror() error {
	if r.store != nil {
		r.lastHead = r.lastKnownHead()
	}

	if err := os.RemoveAll(r.dir); err != nil {
		return fmt.Errorf("delete the mirror: %w", err)
	}
	store := newMirrorStore(r.dir)
	if _, err := git.Init(store, nil); err != nil {
		return fmt.Errorf("create the mirror: %w", err)
	}

	r.store = store
	r.corrupt = false
	r.history = historyCache{}
	return nil
}

// repairMirror recreates the mirror if it is damaged or was deleted.
func (r *Repo) repairMirror() error {
	if !r.corrupt && !r.isMirrorDeleted() {
		return nil
	}
	return r.recreateMirror()
}

// isMirrorDeleted reports whether the mirror is gone from the disk. go-git's caches would hide that for a while. Any
// error counts: the mirror is only a cache, and recreating it either repairs it or reports the cause.
func (r *Repo) isMirrorDeleted() bool {
	_, err := os.Stat(filepath.Join(r.dir, "HEAD"))
	return err != nil
}

// newRemote returns an in-memory remote. The URL may contain a password, so it is not written to the mirror's config file.
// ctx stops the indexing of a fetched pack.
func (r *Repo) newRemote(ctx context.Context) *git.Remote {
	return git.NewRemote(
		limitedStorage{mirrorStore: r.store, ctx: ctx, limits: r.cfg.Limits, onData: r.onPackData},
		&gitconfig.RemoteConfig{Name: git.DefaultRemoteName, URLs: []string{r.cfg.URL}},
	)
}

// lastKnownHead returns the head as of the last fetch, or zero if there was none. It survives the loss of the mirror, so that
// a force-push is still detected.
func (r *Repo) lastKnownHead() plumbing.Hash {
	if head := r.localRef(r.trackingRef()); !head.IsZero() {
		return head
	}
	return r.lastHead
}

// isMirrorReadable reports whether the refs, the tracked commit and its root tree can be read. It is true if nothing has
// been fetched yet.
func (r *Repo) isMirrorReadable() bool {
	if _, err := r.store.IterReferences(); err != nil {
		return false
	}
	// Asking for an object that does not exist loads the index of every pack.
	if err := r.store.HasEncodedObject(plumbing.ZeroHash); !errors.Is(err, plumbing.ErrObjectNotFound) {
		return false
	}

	head := r.localRef(r.trackingRef())
	if head.IsZero() {
		return true
	}
	commit, err := r.resolveCommit(head)
	if err != nil {
		return false
	}
	_, err = commit.Tree()
	return err == nil
}

// localRef returns the hash of a ref in the mirror. It returns zero for a missing or unreadable ref, which is then fetched
// again.
func (r *Repo) localRef(name plumbing.ReferenceName) plumbing.Hash {
	ref, err := r.store.Reference(name)
	if err != nil {
		return plumbing.ZeroHash
	}
	return ref.Hash()
}
