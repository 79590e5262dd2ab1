package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/cache"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/plumbing/transport/client"
	"github.com/go-git/go-git/v5/plumbing/transport/server"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

// By default go-git accesses local repositories by running the git program, whose receive-pack runs the repository's hooks.
// Serving them in process runs no hooks and needs no git binary. go-git's table of transports is a global without a lock, so
// only init may write it.
//
//nolint:gochecknoinits // see above: later would be a data race
func init() { client.InstallProtocol("file", localTransport{}) }

// localTransport serves a repository on this host's disk.
type localTransport struct{}

func (localTransport) NewUploadPackSession(ep *transport.Endpoint, auth transport.AuthMethod) (transport.UploadPackSession, error) {
	store, err := openLocal(ep.Path)
	if err != nil {
		return nil, err
	}
	session, err := server.NewClient(server.MapLoader{ep.String(): store}).NewUploadPackSession(ep, auth)
	if err != nil {
		return nil, err
	}
	return localUpload{UploadPackSession: session, store: store}, nil
}

func (localTransport) NewReceivePackSession(ep *transport.Endpoint, auth transport.AuthMethod) (transport.ReceivePackSession, error) {
	store, err := openLocal(ep.Path)
	if err != nil {
		return nil, err
	}
	session, err := server.NewClient(server.MapLoader{ep.String(): store}).NewReceivePackSession(ep, auth)
	if err != nil {
		return nil, err
	}
	return localReceive{ReceivePackSession: session, store: store}, nil
}

// openLocal opens a bare repository, a working copy or a linked worktree.
func openLocal(dir string) (*filesystem.Storage, error) {
	repo, err := git.PlainOpenWithOptions(dir, &git.PlainOpenOptions{EnableDotGitCommonDir: true})
	if errors.Is(err, git.ErrRepositoryNotExists) || errors.Is(err, syscall.ENOTDIR) {
		return nil, transport.ErrRepositoryNotFound
	}
	if err != nil {
		return nil, err
	}
	store := repo.Storer.(*filesystem.Storage) // always this type for a repository opened by path
	return filesystem.NewStorage(lockHidingFS{store.Filesystem()}, cache.NewObjectLRU(objectCacheBytes)), nil
}

// lockHidingFS hides git's lock files. go-git mistakes them for refs, and fails on the empty ones that exist while git starts
// a write.
type lockHidingFS struct{ billy.Filesystem }

func (fs lockHidingFS) ReadDir(dir string) ([]os.FileInfo, error) {
	files, err := fs.Filesystem.ReadDir(dir)

	// The listing also fails if a file vanishes in the middle of it, as each lock does. go-git would conclude that the folder has no refs.
	for errors.Is(err, os.ErrNotExist) {
		if _, err := fs.Stat(dir); err != nil {
			return nil, err
		}
		files, err = fs.Filesystem.ReadDir(dir)
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(files, func(f os.FileInfo) bool { return strings.HasSuffix(f.Name(), lockSuffix) }), nil
}

// localUpload serves fetches. Like git, it ignores objects that only the client has: after a force-push and a garbage
// collection, the old head exists only in the mirror.
type localUpload struct {
	transport.UploadPackSession
	store storer.EncodedObjectStorer
}

func (s localUpload) UploadPack(ctx context.Context, req *packp.UploadPackRequest) (*packp.UploadPackResponse, error) {
	req.Haves = slices.DeleteFunc(req.Haves, func(h plumbing.Hash) bool {
		return s.store.HasEncodedObject(h) != nil
	})

	objects, ok := listMissingObjects(s.store, req.Wants, req.Haves)
	if !ok {
		return s.UploadPackSession.UploadPack(ctx, req)
	}
	return packp.NewUploadPackResponseWithPackfile(req, encodePack(s.store, objects)), nil
}

// listMissingObjects returns the objects that the client needs for wants, given that it has haves. It compares each new
// commit with its parent, whereas go-git's server reads every tree that the client has. ok is false for a first clone, and if
// any hash is not a commit with a readable history.
func listMissingObjects(store storer.EncodedObjectStorer, wants, haves []plumbing.Hash) (objects []plumbing.Hash, ok bool) {
	if len(haves) == 0 {
		return nil, false
	}

	// The first walk only marks the commits that the client has, so that the second one stops at them.
	seen := map[plumbing.Hash]bool{}
	if err := walkUnseenCommits(store, seen, haves, func(*object.Commit) error { return nil }); err != nil {
		return nil, false
	}

	missing := map[plumbing.Hash]bool{}
	err := walkUnseenCommits(store, seen, wants, func(commit *object.Commit) error {
		missing[commit.Hash] = true

		trees := treePair{after: commit.TreeHash}
		if commit.NumParents() > 0 {
			parent, err := commit.Parent(0)
			if err != nil {
				return err
			}
			trees.before = parent.TreeHash
		}
		return addChangedObjects(store, missing, map[treePair]bool{}, trees)
	})
	if err != nil {
		return nil, false
	}
	return slices.Collect(maps.Keys(missing)), true
}

// walkUnseenCommits calls fn for each commit that is reachable from tips and not in seen, and adds the commit to seen.
func walkUnseenCommits(
	store storer.EncodedObjectStorer,
	seen map[plumbing.Hash]bool,
	tips []plumbing.Hash,
	fn func(*object.Commit) error,
) error {
	for _, hash := range tips {
		tip, err := object.GetCommit(store, hash)
		if err != nil {
			return err
		}
		err = object.NewCommitPreorderIter(tip, seen, nil).ForEach(func(c *object.Commit) error {
			seen[c.Hash] = true
			return fn(c)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addChangedObjects adds the new tree of a pair to into, with every object below it that differs from the old tree. done records
// the pairs that were already compared.
func addChangedObjects(store storer.EncodedObjectStorer, into map[plumbing.Hash]bool, done map[treePair]bool, trees treePair) error {
	if trees.before == trees.after || done[trees] {
		return nil
	}
	into[trees.after] = true
	done[trees] = true

	differ := newTreeDiffer(store)
	before, err := differ.readEntries(trees.before)
	if err != nil {
		return err
	}
	after, err := differ.readEntries(trees.after)
	if err != nil {
		return err
	}

	for name, child := range after {
		if child == before[name] || child.mode == filemode.Submodule {
			continue
		}
		if child.mode != filemode.Dir {
			into[child.hash] = true
			continue
		}

		subtrees := treePair{before: before[name].asFolder(), after: child.hash}
		if err := addChangedObjects(store, into, done, subtrees); err != nil {
			return err
		}
	}
	return nil
}

// localReceive serves pushes. It replaces go-git's implementation, which does not compare the old value of a ref before
// writing the new one.
type localReceive struct {
	transport.ReceivePackSession
	store *filesystem.Storage
}

func (s localReceive) ReceivePack(_ context.Context, req *packp.ReferenceUpdateRequest) (*packp.ReportStatus, error) {
	report := packp.NewReportStatus()
	report.UnpackStatus = "ok"
	if req.Packfile != nil {
		// The wrapper hides the store's pack writer, so the push is unpacked into loose objects, as git does with small
		// pushes. git gc packs them later.
		looseStore := struct{ storer.Storer }{s.store}
		unpackErr := packfile.UpdateObjectStorage(looseStore, req.Packfile)
		closeErr := req.Packfile.Close()
		if err := errors.Join(unpackErr, closeErr); err != nil {
			return nil, fmt.Errorf("unpack the push: %w", err)
		}
	}

	for _, cmd := range req.Commands {
		status := &packp.CommandStatus{ReferenceName: cmd.Name, Status: "ok"}
		if err := s.updateRef(cmd); err != nil {
			status.Status = err.Error()
		}
		report.CommandStatuses = append(report.CommandStatuses, status)
	}
	return report, report.Error()
}

const (
	lockSuffix = ".lock"
	// staleLockAge is the age at which a lock file is assumed to be left over from a killed process. git holds a lock only for
	// one small write. The age is shorter than the time that a standby replica of Quorate needs to take over from a killed
	// one.
	staleLockAge = 10 * time.Second
)

// updateRef compares and swaps one ref under git's own lock file, which excludes git. The lock file is renamed to the ref, so the
// update is atomic for readers and across crashes.
func (s localReceive) updateRef(cmd *packp.Command) error {
	if cmd.New.IsZero() {
		return errors.New("deleting a ref is not supported")
	}
	if err := s.checkNotCheckedOut(cmd.Name); err != nil {
		return err
	}

	// Lock files are removed and renamed by path. Two writers that both found a stale one could otherwise remove or rename each
	// other's new one.
	unlock, err := s.lockRefs()
	if err != nil {
		return fmt.Errorf("lock %s: %w", cmd.Name, err)
	}
	defer unlock()

	files := s.store.Filesystem()
	name := cmd.Name.String()
	lock := name + lockSuffix
	if info, err := files.Stat(lock); err == nil && time.Since(info.ModTime()) > staleLockAge {
		if err := files.Remove(lock); err != nil {
			return fmt.Errorf("remove the stale lock of %s: %w", name, err)
		}
	}

	if err := files.MkdirAll(path.Dir(name), 0o777); err != nil {
		return fmt.Errorf("create the folder of %s: %w", name, err)
	}
	lockFile, err := files.OpenFile(lock, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	if err != nil {
		return fmt.Errorf("lock %s: %w", name, err)
	}

	if err := s.commitLock(lockFile, lock, cmd); err != nil {
		removeErr := files.Remove(lock)
		return errors.Join(err, removeErr)
	}
	return nil
}

// lockRefs excludes all other Quorate writers of the repository, with a flock that the kernel releases if its holder dies. Like
// git's lock, it fails instead of waiting, and the client retries the push.
func (s localReceive) lockRefs() (unlock func(), err error) {
	refs, err := s.store.Filesystem().Chroot("refs") // linked worktrees share this folder
	if err != nil {
		return nil, err
	}
	dir, err := os.Open(refs.Root())
	if err != nil {
		return nil, err
	}

	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = dir.Close() // nothing was written
		return nil, fmt.Errorf("flock %s: %w", dir.Name(), err)
	}
	return func() { _ = dir.Close() }, nil // closing releases the lock
}

// commitLock writes the new hash to the lock file with the name lock, and closes it. If the ref is still at its old hash, the file
// then becomes the ref.
func (s localReceive) commitLock(file billy.File, lock string, cmd *packp.Command) error {
	_, writeErr := file.Write([]byte(cmd.New.String() + "\n"))
	closeErr := file.Close()
	if err := errors.Join(writeErr, closeErr); err != nil {
		return fmt.Errorf("write %s: %w", lock, err)
	}

	if err := s.checkRefUnchanged(cmd.Name, cmd.Old); err != nil {
		return err
	}
	return s.store.Filesystem().Rename(lock, cmd.Name.String())
}

// checkRefUnchanged returns an error unless the ref is at expected. A zero hash means that the ref must not exist.
func (s localReceive) checkRefUnchanged(name plumbing.ReferenceName, expected plumbing.Hash) error {
	ref, err := s.store.Reference(name)
	if errors.Is(err, plumbing.ErrReferenceNotFound) {
		ref = plumbing.NewHashReference(name, plumbing.ZeroHash)
	} else if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}

	if ref.Hash() != expected {
		return errors.New("the ref has moved")
	}
	return nil
}

// checkNotCheckedOut returns an error if name is the current branch of a working copy, whose files would not follow a push.
func (s localReceive) checkNotCheckedOut(name plumbing.ReferenceName) error {
	cfg, err := s.store.Config()
	if err != nil {
		return fmt.Errorf("read the repository's config: %w", err)
	}
	if cfg.Core.IsBare {
		return nil
	}

	head, err := s.store.Reference(plumbing.HEAD)
	if err != nil {
		return fmt.Errorf("read HEAD: %w", err)
	}
	if head.Target() == name {
		return errors.New("refusing to update the checked-out branch")
	}
	return nil
}
