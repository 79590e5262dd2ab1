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

// go-git reaches repositories on disk by running the git program, whose receive-pack runs the
// hooks of that repository. Answering in process runs nothing and needs no git installed. The
// table of transports is a global of go-git without a lock, so only init may write it.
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
	return localUpload{session, store}, err
}

func (localTransport) NewReceivePackSession(ep *transport.Endpoint, auth transport.AuthMethod) (transport.ReceivePackSession, error) {
	store, err := openLocal(ep.Path)
	if err != nil {
		return nil, err
	}
	session, err := server.NewClient(server.MapLoader{ep.String(): store}).NewReceivePackSession(ep, auth)
	return localReceive{session, store}, err
}

// openLocal accepts what git accepts: a bare repository, a working copy, a linked worktree.
func openLocal(dir string) (*filesystem.Storage, error) {
	repo, err := git.PlainOpenWithOptions(dir, &git.PlainOpenOptions{EnableDotGitCommonDir: true})
	if errors.Is(err, git.ErrRepositoryNotExists) || errors.Is(err, syscall.ENOTDIR) {
		return nil, transport.ErrRepositoryNotFound
	}
	if err != nil {
		return nil, err
	}
	store := repo.Storer.(*filesystem.Storage) // as it is of all that are opened by a path
	return filesystem.NewStorage(lockless{store.Filesystem()}, cache.NewObjectLRU(objectCache)), nil
}

// lockless hides git's lock files, which go-git takes for refs, and for damaged ones when they
// are empty, as they are while git starts to write.
type lockless struct{ billy.Filesystem }

func (fs lockless) ReadDir(dir string) ([]os.FileInfo, error) {
	files, err := fs.Filesystem.ReadDir(dir)
	return slices.DeleteFunc(files, func(f os.FileInfo) bool { return strings.HasSuffix(f.Name(), lockSuffix) }), err
}

// localUpload ignores what the client has and this repository has not, as git does: after a
// force-push and a garbage collection the old head exists only in the mirror.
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

// listMissingObjects compares each new commit with its parent, where go-git's server would read every tree that the client has.
// It is false for a first clone, and for anything but commits with a readable history.
func listMissingObjects(store storer.EncodedObjectStorer, wants, haves []plumbing.Hash) (objects []plumbing.Hash, ok bool) {
	seen := map[plumbing.Hash]bool{}
	walk := func(from []plumbing.Hash, visit func(*object.Commit) error) bool {
		return !slices.ContainsFunc(from, func(hash plumbing.Hash) bool {
			c, err := object.GetCommit(store, hash)
			return err != nil || object.NewCommitPreorderIter(c, seen, nil).ForEach(func(c *object.Commit) error {
				seen[c.Hash] = true
				return visit(c)
			}) != nil
		})
	}
	if len(haves) == 0 || !walk(haves, func(*object.Commit) error { return nil }) {
		return nil, false
	}
	missing := map[plumbing.Hash]bool{}
	ok = walk(wants, func(c *object.Commit) error {
		missing[c.Hash] = true
		parent, err := c.Parent(0)
		if errors.Is(err, object.ErrParentNotFound) {
			parent = &object.Commit{}
			err = nil
		}
		if err != nil {
			return err
		}
		return addChangedObjects(store, missing, map[[2]plumbing.Hash]bool{}, parent.TreeHash, c.TreeHash)
	})
	return slices.Collect(maps.Keys(missing)), ok
}

// addChangedObjects adds a tree and what it has in other versions than the tree was, which may be zero. done has the pairs that were compared.
func addChangedObjects(store storer.EncodedObjectStorer, into map[plumbing.Hash]bool, done map[[2]plumbing.Hash]bool, was, is plumbing.Hash) error {
	if was == is || done[[2]plumbing.Hash{was, is}] {
		return nil
	}
	into[is] = true
	done[[2]plumbing.Hash{was, is}] = true
	compare := comparison{store, maxCompared}
	before, err := compare.entries(was)
	if err != nil {
		return err
	}
	after, err := compare.entries(is)
	if err != nil {
		return err
	}
	for name, v := range after {
		switch {
		case v == before[name] || v.mode == filemode.Submodule:
		case v.mode != filemode.Dir:
			into[v.hash] = true
		default:
			if err := addChangedObjects(store, into, done, before[name].folder(), v.hash); err != nil {
				return err
			}
		}
	}
	return nil
}

// localReceive takes the place of the receiving half of go-git's server, which does not compare
// the old value of a ref before it writes the new one.
type localReceive struct {
	transport.ReceivePackSession
	store *filesystem.Storage
}

func (s localReceive) ReceivePack(_ context.Context, req *packp.ReferenceUpdateRequest) (*packp.ReportStatus, error) {
	report := packp.NewReportStatus()
	report.UnpackStatus = "ok"
	if req.Packfile != nil {
		// The wrapper hides the store's pack writer: like git, unpack small pushes into single
		// objects, which git's own housekeeping then packs.
		if err := packfile.UpdateObjectStorage(struct{ storer.Storer }{s.store}, req.Packfile); err != nil {
			return nil, errors.Join(err, req.Packfile.Close())
		}
		if err := req.Packfile.Close(); err != nil {
			return nil, err
		}
	}
	for _, cmd := range req.Commands {
		status := &packp.CommandStatus{ReferenceName: cmd.Name, Status: "ok"}
		if err := s.update(cmd); err != nil {
			status.Status = err.Error()
		}
		report.CommandStatuses = append(report.CommandStatuses, status)
	}
	return report, report.Error()
}

const (
	lockSuffix = ".lock"
	// staleLock is the age from which a lock file is taken for the remains of a killed process;
	// git holds one for the time of one small write. It is over before a standby takes the place of a killed leader.
	staleLock = 10 * time.Second
)

// update compares and swaps one ref under git's own lock file, so it excludes other processes
// of ours and the git program alike. The lock file becomes the ref in one rename, so that no reader and no
// crash sees half of it.
func (s localReceive) update(cmd *packp.Command) error {
	if s.checkedOut(cmd.Name) {
		return errors.New("refusing to update the checked-out branch")
	}
	files := s.store.Filesystem()
	name := cmd.Name.String()
	lock := name + lockSuffix
	if info, err := files.Stat(lock); err == nil && time.Since(info.ModTime()) > staleLock {
		if err := files.Remove(lock); err != nil {
			return err
		}
	}
	if err := files.MkdirAll(path.Dir(name), 0o777); err != nil {
		return err
	}
	f, err := files.OpenFile(lock, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	if err != nil {
		return fmt.Errorf("lock %s: %w", name, err)
	}
	_, err = f.Write([]byte(cmd.New.String() + "\n"))
	if err = errors.Join(err, f.Close(), s.stands(cmd.Name, cmd.Old)); err == nil {
		err = files.Rename(lock, name)
	}
	if err != nil {
		return errors.Join(err, files.Remove(lock))
	}
	return nil
}

// stands is an error if a ref is not where the caller saw it; zero is where there is none.
func (s localReceive) stands(name plumbing.ReferenceName, seen plumbing.Hash) error {
	ref, err := s.store.Reference(name)
	if errors.Is(err, plumbing.ErrReferenceNotFound) {
		ref = plumbing.NewHashReference(name, plumbing.ZeroHash)
		err = nil
	}
	if err == nil && ref.Hash() != seen {
		err = errors.New("the ref has moved")
	}
	return err
}

// checkedOut protects a working copy: its files would not follow the branch.
func (s localReceive) checkedOut(name plumbing.ReferenceName) bool {
	cfg, err := s.store.Config()
	if err != nil || cfg.Core.IsBare {
		return err != nil
	}
	head, err := s.store.Reference(plumbing.HEAD)
	return err != nil || head.Target() == name
}
