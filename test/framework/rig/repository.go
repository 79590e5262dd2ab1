package rig

import (
	"errors"
	"io"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// A Repository is a bare Git repository with the branch main. It writes commits directly to its objects, because a working
// tree would be read again for each.
type Repository struct {
	// Dir is the repository's path, which is also its URL.
	Dir string
	// Files has the contents of the next commit, by path.
	Files map[string]string
	// Head is the hash of the latest commit, and the parent of the next. Set it to an earlier one for a force push.
	Head string

	t     testing.TB
	git   *git.Repository
	blobs map[string]plumbing.Hash // by content
}

// NewRepository creates a repository without commits in dir.
func NewRepository(t testing.TB, dir string) *Repository {
	t.Helper()
	created, err := git.PlainInitWithOptions(dir, &git.PlainInitOptions{Bare: true, InitOptions: git.InitOptions{DefaultBranch: plumbing.Main}})
	if err != nil {
		t.Fatalf("create a repository: %v", err)
	}
	return &Repository{Dir: dir, Files: map[string]string{}, t: t, git: created, blobs: map[string]plumbing.Hash{}}
}

// Commit commits [Repository.Files], even if they have not changed, and returns the hash. The author's address is at example.com.
func (r *Repository) Commit(author, message string, at time.Time) string {
	r.t.Helper()
	signature := object.Signature{Name: author, Email: author + "@example.com", When: at}
	commit := object.Commit{Author: signature, Committer: signature, Message: message, TreeHash: r.storeTree(r.Files)}
	if r.Head != "" {
		commit.ParentHashes = []plumbing.Hash{plumbing.NewHash(r.Head)}
	}

	head := r.store(commit.Encode)
	if err := r.git.Storer.SetReference(plumbing.NewHashReference(plumbing.Main, head)); err != nil {
		r.t.Fatalf("move the branch: %v", err)
	}
	r.Head = head.String()
	return r.Head
}

func (r *Repository) storeTree(files map[string]string) plumbing.Hash {
	var tree object.Tree
	folders := map[string]map[string]string{}
	for path, content := range files {
		name, below, isFolder := strings.Cut(path, "/")
		if !isFolder {
			tree.Entries = append(tree.Entries, object.TreeEntry{Name: name, Mode: filemode.Regular, Hash: r.storeBlob(content)})
			continue
		}

		if folders[name] == nil {
			folders[name] = map[string]string{}
		}
		folders[name][below] = content
	}

	for name, contents := range folders {
		tree.Entries = append(tree.Entries, object.TreeEntry{Name: name, Mode: filemode.Dir, Hash: r.storeTree(contents)})
	}
	sort.Sort(object.TreeEntrySorter(tree.Entries))
	return r.store(tree.Encode)
}

func (r *Repository) storeBlob(content string) plumbing.Hash {
	if hash, isStored := r.blobs[content]; isStored {
		return hash
	}

	r.blobs[content] = r.store(func(blob plumbing.EncodedObject) error {
		blob.SetType(plumbing.BlobObject)
		w, err := blob.Writer()
		if err != nil {
			return err
		}
		_, err = io.WriteString(w, content)
		return errors.Join(err, w.Close())
	})
	return r.blobs[content]
}

func (r *Repository) store(encode func(plumbing.EncodedObject) error) plumbing.Hash {
	encoded := r.git.Storer.NewEncodedObject()
	if err := encode(encoded); err != nil {
		r.t.Fatalf("encode a Git object: %v", err)
	}

	hash, err := r.git.Storer.SetEncodedObject(encoded)
	if err != nil {
		r.t.Fatalf("store a Git object: %v", err)
	}
	return hash
}
