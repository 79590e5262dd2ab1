package gitrepo

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/go-git/go-billy/v5/osfs"
	"github.com/go-git/go-git/v5"
	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/cache"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

const (
	// objectCache bounds the memory one mirror keeps for decoded objects.
	objectCache = 16 * cache.MiByte
	// maxPacks is how many fetches a mirror collects before it is cloned anew: every fetch adds
	// a pack, go-git cannot repack in place, and an object lookup asks each pack in turn.
	maxPacks = 200
)

// mirrorDir names the mirror after the repository, so that two repositories never share one and
// a person can tell them apart. The branch is part of the name because its head is remembered.
func mirrorDir(cfg Config) string {
	follows := cmp.Or(cfg.Branch, "\x00"+cfg.Follows()) // no branch is called so
	sum := sha256.Sum256([]byte(redact(cfg.URL) + "\x00" + follows))
	base := strings.TrimSuffix(filepath.Base(redact(cfg.URL)), ".git")
	return filepath.Join(cfg.Dir, odd.ReplaceAllString(base, "-")+"-"+hex.EncodeToString(sum[:6])+".git")
}

// odd is what is not harmless in a file name anywhere.
var odd = regexp.MustCompile(`[^a-zA-Z0-9_-]`)

// openMirror reuses what an earlier process left, or starts with an empty mirror.
func (r *Repo) openMirror() error {
	store := filesystem.NewStorage(osfs.New(r.dir), cache.NewObjectLRU(objectCache))
	if _, err := git.Open(store, nil); err != nil {
		return r.renewMirror()
	}
	r.store = store
	return nil
}

// renewMirror deletes the mirror, the one folder that is ours to delete, and starts an empty one.
func (r *Repo) renewMirror() error {
	if r.store != nil {
		r.before = r.known()
	}
	if err := os.RemoveAll(r.dir); err != nil {
		return err
	}
	store := filesystem.NewStorage(osfs.New(r.dir), cache.NewObjectLRU(objectCache))
	if _, err := git.Init(store, nil); err != nil {
		return err
	}
	r.store = store
	r.corrupt = false
	r.history = historyCache{}
	return nil
}

// repair renews a mirror that turned out to be damaged, or was deleted.
func (r *Repo) repair() error {
	if !r.corrupt && !r.deleted() {
		return nil
	}
	return r.renewMirror()
}

// deleted reports that the mirror is gone from the disk; go-git's caches would hide that for a while.
func (r *Repo) deleted() bool {
	_, err := os.Stat(filepath.Join(r.dir, "HEAD"))
	return err != nil
}

// remote keeps the address out of the mirror's config file: it may hold a password.
func (r *Repo) remote(limits Limits) *git.Remote {
	return git.NewRemote(bounded{r.store, limits}, &gitconfig.RemoteConfig{Name: git.DefaultRemoteName, URLs: []string{r.cfg.URL}})
}

// known is the head as of the last fetch, zero if there was none. It outlives the mirror, so that
// a rewrite is noticed even if the mirror broke in between.
func (r *Repo) known() plumbing.Hash {
	if h := r.local(r.tracking()); !h.IsZero() {
		return h
	}
	return r.before
}

// readable says whether the mirror can still give back the head it knows.
func (r *Repo) readable() bool {
	h := r.local(r.tracking())
	if h.IsZero() {
		return true
	}
	c, err := r.commitOf(h)
	if err != nil {
		return false
	}
	_, err = c.Tree()
	return err == nil
}

// local reads a ref of the mirror. An unreadable ref counts as absent: it is fetched again.
func (r *Repo) local(name plumbing.ReferenceName) plumbing.Hash {
	ref, err := r.store.Reference(name)
	if err != nil {
		return plumbing.ZeroHash
	}
	return ref.Hash()
}

// renewIfScattered starts over when the mirror has collected too many packs.
func (r *Repo) renewIfScattered() error {
	packs, err := r.store.ObjectPacks()
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return ErrCorrupt
	}
	if len(packs) < maxPacks {
		return nil
	}
	return r.renewMirror()
}
