package gitrepo

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/go-git/go-git/v5"
	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/format/idxfile"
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

// A refusedFetch records that the commit of a ref exceeded the [Limits].
type refusedFetch struct {
	commit plumbing.Hash
	err    error
}

// fetchRef fetches a ref of the remote into a ref of the mirror. If it exceeds the limits, it is not downloaded again until
// it has moved.
func (r *Repo) fetchRef(ctx context.Context, timeout time.Duration, from *plumbing.Reference, into plumbing.ReferenceName) error {
	if refused, found := r.tooLarge[from.Name()]; found && refused.commit == from.Hash() {
		return refused.err
	}
	delete(r.tooLarge, from.Name())

	err := r.fetch(ctx, timeout, gitconfig.RefSpec("+"+from.Name()+":"+into)) // "+" accepts force-pushes
	if errors.Is(err, ErrTooLarge) {
		r.tooLarge[from.Name()] = refusedFetch{commit: from.Hash(), err: err}
	}
	return err
}

// fetch fetches the refspecs into the mirror. It is not an error if the mirror is up to date.
func (r *Repo) fetch(ctx context.Context, timeout time.Duration, specs ...gitconfig.RefSpec) error {
	if err := r.store.repackFrom(ctx, maxPacks); err != nil {
		return err
	}

	// go-git's errors do not say which side has failed. A failure of the host must not cost a new clone.
	err := r.download(ctx, timeout, specs)
	if errors.Is(err, ErrUnreachable) && !r.isMirrorReadable() {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}

func (r *Repo) download(ctx context.Context, timeout time.Duration, specs []gitconfig.RefSpec) error {
	remote := r.newRemote(ctx) // without the timeout, so that a pack that has arrived is kept
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	auth, err := r.cfg.Auth.authMethod(ctx, r.endpoint)
	if err != nil {
		return err
	}

	err = remote.FetchContext(ctx, &git.FetchOptions{Auth: auth, RefSpecs: specs, Tags: git.NoTags})
	switch {
	case err == nil, errors.Is(err, git.NoErrAlreadyUpToDate):
		return nil
	case errors.Is(err, git.ErrExactSHA1NotSupported), errors.Is(err, ErrTooLarge):
		return err
	}
	return classifyError(ctx, err)
}

// incomingPattern matches the temporary files of a fetch, in the mirror's folder.
const incomingPattern = "incoming-*"

// limitedStorage is the mirror's storage during one fetch.
type limitedStorage struct {
	*mirrorStore
	ctx    context.Context // stops the indexing; go-git's interface has no context
	limits Limits
	onData func() // may be nil
}

// PackfileWriter returns the writer for a fetched pack. The pack is checked and imported when the writer is closed.
func (s limitedStorage) PackfileWriter() (io.WriteCloser, error) {
	file, err := os.CreateTemp(s.dir, incomingPattern)
	if err != nil {
		return nil, fmt.Errorf("create a file for the pack: %w", err)
	}
	return &incomingPack{storage: s, file: file}, nil
}

// incomingPack receives a pack in a temporary file, so that a pack that is refused or incomplete never enters the mirror.
type incomingPack struct {
	storage  limitedStorage
	file     *os.File
	size     int64
	writeErr error
}

func (in *incomingPack) Write(p []byte) (int, error) {
	if in.storage.onData != nil {
		in.storage.onData()
	}

	in.size += int64(len(p))
	if in.size > in.storage.limits.PackBytes {
		in.writeErr = fmt.Errorf("%w: a fetch of more than %d bytes", ErrTooLarge, in.storage.limits.PackBytes)
		return 0, in.writeErr
	}

	n, err := in.file.Write(p)
	in.writeErr = err
	return n, err
}

func (in *incomingPack) Close() error {
	defer in.storage.removeIncoming()
	defer in.file.Close()
	if in.writeErr != nil {
		return in.writeErr
	}
	if in.size == 0 {
		return nil
	}

	index, err := indexPack(in.storage.ctx, io.NewSectionReader(in.file, 0, in.size), in.storage.limits)
	if err != nil {
		return err
	}
	if err := in.file.Close(); err != nil {
		return fmt.Errorf("write the pack: %w", err)
	}
	return in.storage.addPack(in.file.Name(), index)
}

// addPack writes the index of a pack file, and moves both into the store.
func (s *mirrorStore) addPack(packFile string, index *idxfile.MemoryIndex) error {
	indexFile, err := os.CreateTemp(s.dir, incomingPattern)
	if err != nil {
		return fmt.Errorf("create a file for the index of a pack: %w", err)
	}

	buffered := bufio.NewWriter(indexFile)
	_, encodeErr := idxfile.NewEncoder(buffered).Encode(index)
	flushErr := buffered.Flush()
	closeErr := indexFile.Close()
	if err := errors.Join(encodeErr, flushErr, closeErr); err != nil {
		return fmt.Errorf("write the index of a pack: %w", err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.loadIndexes(); err != nil {
		return err
	}

	// The index goes first. After a crash, a pack without an index would make the whole store unreadable.
	if err := os.Rename(indexFile.Name(), s.packPath(index.PackfileChecksum, ".idx")); err != nil {
		return fmt.Errorf("add an index to the mirror: %w", err)
	}
	if err := os.Rename(packFile, s.packPath(index.PackfileChecksum, ".pack")); err != nil {
		return fmt.Errorf("add a pack to the mirror: %w", err)
	}
	s.packs[index.PackfileChecksum] = index
	return nil
}

// removeIncoming deletes what a failed fetch or a killed process has left.
func (s *mirrorStore) removeIncoming() {
	names, _ := fs.Glob(os.DirFS(s.dir), incomingPattern) // fails only for a malformed pattern
	for _, name := range names {
		_ = os.Remove(filepath.Join(s.dir, name)) // the next fetch tries again
	}
}
