package fleet

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// A repository is a bare Git repository. Commits are written directly to its object store.
type repository struct {
	t         testing.TB
	dir       string
	folder    string // that has the manifests
	git       *git.Repository
	manifests map[string]string        // by cluster
	blobs     map[string]plumbing.Hash // by file name
	parents   []plumbing.Hash
}

func newRepository(t testing.TB) *repository {
	t.Helper()
	r := &repository{t: t, dir: t.TempDir(), folder: "clusters", manifests: map[string]string{}, blobs: map[string]plumbing.Hash{}}
	var err error
	r.git, err = git.PlainInitWithOptions(r.dir, &git.PlainInitOptions{Bare: true, InitOptions: git.InitOptions{DefaultBranch: plumbing.Main}})
	check(t, err)
	return r
}

// commit commits the changed manifests, given by cluster name, and returns the commit's hash.
func (r *repository) commit(manifests map[string]string) string {
	r.t.Helper()
	maps.Copy(r.manifests, manifests)
	for name, text := range manifests {
		r.blobs[name+".yaml"] = r.store(func(o plumbing.EncodedObject) error {
			o.SetType(plumbing.BlobObject)
			w, err := o.Writer()
			if err == nil {
				_, err = w.Write([]byte(text))
			}
			return err
		})
	}
	var folder object.Tree
	for _, name := range slices.Sorted(maps.Keys(r.blobs)) {
		folder.Entries = append(folder.Entries, object.TreeEntry{Name: name, Mode: filemode.Regular, Hash: r.blobs[name]})
	}
	root := object.Tree{Entries: []object.TreeEntry{{Name: r.folder, Mode: filemode.Dir, Hash: r.store(folder.Encode)}}}
	author := object.Signature{Name: "Operator", Email: "operator@example.com", When: time.Now()}
	commit := object.Commit{Author: author, Committer: author, Message: "Update clusters\n", TreeHash: r.store(root.Encode), ParentHashes: r.parents}
	head := r.store(commit.Encode)
	check(r.t, r.git.Storer.SetReference(plumbing.NewHashReference(plumbing.Main, head)))
	r.parents = []plumbing.Hash{head}
	return head.String()
}

func (r *repository) store(encode func(plumbing.EncodedObject) error) plumbing.Hash {
	r.t.Helper()
	o := r.git.Storer.NewEncodedObject()
	check(r.t, encode(o))
	hash, err := r.git.Storer.SetEncodedObject(o)
	check(r.t, err)
	return hash
}
