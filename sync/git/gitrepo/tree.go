package gitrepo

import (
	"fmt"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"

	"github.com/quorate/quorate/internal/filetree"
)

// ReadTree calls read with the files of a commit, which are valid only during that call. It only reads the mirror, and holds its
// lock, so read must not call the Repo. If read returns ErrCorrupt, the next Head repairs the mirror.
func (r *Repo) ReadTree(commit string, read func(filetree.Tree) error) error {
	_, err := withMirror(r, fmt.Sprintf("read commit %.12s", commit), func() (struct{}, error) {
		c, err := object.GetCommit(r.store, plumbing.NewHash(commit))
		if err != nil {
			return struct{}{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		return struct{}{}, read(storedTree{store: r.store, root: c.TreeHash})
	})
	return err
}

// A storedTree is a root tree in a mirror. It implements [filetree.Tree].
type storedTree struct {
	store storer.EncodedObjectStorer
	root  plumbing.Hash
}

func (t storedTree) Root() filetree.Hash { return filetree.Hash(t.root) }

func (t storedTree) ReadFolder(folder filetree.Hash) ([]filetree.Entry, error) {
	stored, err := readTree(t.store, plumbing.Hash(folder))
	if err != nil {
		return nil, err
	}

	entries := make([]filetree.Entry, len(stored))
	for i, e := range stored {
		entries[i] = filetree.Entry{Name: e.Name, Mode: convertMode(e.Mode), Hash: filetree.Hash(e.Hash)}
	}
	return entries, nil
}

func (t storedTree) ReadFile(file filetree.Hash, limit int64) ([]byte, error) {
	return readBlob(t.store, plumbing.Hash(file), limit)
}

func convertMode(mode filemode.FileMode) filetree.Mode {
	switch mode {
	case filemode.Regular, filemode.Executable, filemode.Deprecated:
		return filetree.Regular
	case filemode.Dir:
		return filetree.Dir
	case filemode.Symlink:
		return filetree.Symlink
	case filemode.Submodule:
		return filetree.Submodule
	}
	return 0
}
