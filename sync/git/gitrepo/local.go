package gitrepo

import (
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/cache"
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
