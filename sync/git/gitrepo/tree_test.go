package gitrepo

import (
	"slices"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"

	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/filetree"
)

const (
	someCluster = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: a.example.com}\n"
	someGroup   = "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\n"
)

type countingStore struct {
	storer.EncodedObjectStorer
	reads int
}

func (s *countingStore) EncodedObject(kind plumbing.ObjectType, hash plumbing.Hash) (plumbing.EncodedObject, error) {
	s.reads++
	return s.EncodedObjectStorer.EncodedObject(kind, hash)
}

// listUnits reads a commit in the way that the service does.
func listUnits(r *Repo, commit, dir string) (listing layout.Listing, err error) {
	err = r.ReadTree(commit, func(tree filetree.Tree) error {
		listing, err = new(layout.Lister).List(tree, dir)
		return err
	})
	return listing, err
}

func scopeOf(dir string) Scope { return new(layout.Lister).Scope(dir) }

func TestATreeHasTheModesAndHashesOfGit(t *testing.T) {
	o := newOrigin(t)
	blob := o.blob("text")
	folder := o.tree(someFiles)
	commit := o.commitTree(o.treeOf(
		object.TreeEntry{Name: "executable", Mode: filemode.Executable, Hash: blob},
		object.TreeEntry{Name: "file", Mode: filemode.Regular, Hash: blob},
		object.TreeEntry{Name: "folder", Mode: filemode.Dir, Hash: folder},
		object.TreeEntry{Name: "link", Mode: filemode.Symlink, Hash: blob},
		object.TreeEntry{Name: "module", Mode: filemode.Submodule, Hash: plumbing.Hash{1}},
	), plumbing.ZeroHash)
	r := open(t, o.dir)
	head(t, r)

	var got []filetree.Entry
	err := r.ReadTree(commit, func(tree filetree.Tree) (err error) {
		got, err = tree.ReadFolder(tree.Root())
		return err
	})

	text := filetree.HashFile([]byte("text"))
	want := []filetree.Entry{
		{Name: "executable", Mode: filetree.Regular, Hash: text},
		{Name: "file", Mode: filetree.Regular, Hash: text},
		{Name: "folder", Mode: filetree.Dir, Hash: filetree.Hash(folder)},
		{Name: "link", Mode: filetree.Symlink, Hash: text},
		{Name: "module", Mode: filetree.Submodule, Hash: filetree.Hash{1}},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("entries = %v, %v; want %v", got, err, want)
	}
}
