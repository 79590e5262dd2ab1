package gitrepo

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage/memory"
	"github.com/go-git/go-git/v5/storage/transactional"
)

// The author and committer of the commits that Quorate makes.
const (
	committerName  = "Quorate"
	committerEmail = "quorate@localhost"
)

// A Branch is a branch of the remote, as seen from a base commit.
type Branch struct {
	// Tip is empty if there is no such branch.
	Tip string
	// Replaceable is true if a force-push would lose no user's work: the base contains the whole branch, or all of it except
	// a last commit by Quorate.
	Replaceable bool
	// Merged is true if the base contains the whole branch.
	Merged bool
}

// FetchBranch fetches a branch and compares it with the commit base, which must be in the mirror. It needs permission to
// push.
func (r *Repo) FetchBranch(ctx context.Context, name, base string) (Branch, error) {
	ref := plumbing.NewBranchReferenceName(name)
	exists, err := withMirror(r, fmt.Sprintf("find branch %s of %s", name, r), func() (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, pollTimeout)
		defer cancel()
		push, err := r.openPush(ctx)
		if err != nil {
			return false, err
		}
		defer push.session.Close()
		return !push.advertised.References[ref.String()].IsZero(), nil
	})
	if err != nil || !exists {
		return Branch{Replaceable: err == nil}, err
	}
	tip, err := r.Fetch(ctx, ref.String())
	if err != nil {
		return Branch{}, err
	}
	if merged, err := r.IsDescendant(base, tip); merged || err != nil {
		return Branch{tip, merged, merged}, err
	}
	lastUserCommit, err := withMirror(r, "read branch "+name, func() (string, error) {
		c, err := r.resolveCommit(plumbing.NewHash(tip))
		if err == nil && c.NumParents() == 1 && isMadeByQuorate(c) {
			return c.ParentHashes[0].String(), nil
		}
		return tip, err
	})
	if err != nil {
		return Branch{}, err
	}
	contained, err := r.IsDescendant(base, lastUserCommit)
	return Branch{tip, contained, false}, err
}

func isMadeByQuorate(c *object.Commit) bool {
	return c.Author.Email == committerEmail && c.Committer.Email == committerEmail
}

// A NewCommit describes a commit to create: its parent, its message and the files that it adds or replaces.
type NewCommit struct {
	Parent, Message string
	// Files maps paths from the repository root to their new content.
	Files map[string][]byte
}

// PushBranch makes a commit, force-pushes it to a branch and returns its hash. The remote refuses the push unless the branch is
// still at old, which is empty for a new branch. The followed branch is never pushed to.
func (r *Repo) PushBranch(ctx context.Context, name, old string, commit NewCommit) (string, error) {
	return withMirror(r, fmt.Sprintf("push branch %s to %s", name, r), func() (string, error) {
		ref := plumbing.NewBranchReferenceName(name)
		if ref == r.cfg.remoteRef() {
			return "", fmt.Errorf("%s is the branch that is applied", name)
		}
		fresh := memory.NewStorage()
		staged := transactional.NewObjectStorage(r.store, fresh)
		parent := plumbing.NewHash(commit.Parent)
		tree, err := notesAt(staged, parent) // the tree editor for notes works on any commit
		if err != nil {
			return "", err
		}
		for path, data := range commit.Files {
			if tree.root, err = tree.writeFile(tree.root, strings.Split(path, "/"), data); err != nil {
				return "", err
			}
		}
		by := object.Signature{Name: committerName, Email: committerEmail, When: time.Now()}
		hash, err := tree.writeObject(&object.Commit{Author: by, Committer: by, TreeHash: tree.root, Message: commit.Message, ParentHashes: []plumbing.Hash{parent}})
		if err != nil {
			return "", err
		}
		ctx, cancel := context.WithTimeout(ctx, pollTimeout)
		defer cancel()
		push, err := r.openPush(ctx)
		if err != nil {
			return "", err
		}
		defer push.session.Close()
		return hash.String(), push.compareAndSwapRef(ctx, ref, plumbing.NewHash(old), hash, staged, slices.Collect(maps.Keys(fresh.Objects)))
	})
}
