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
	// Replaceable says that a force-push would lose no user's work: the base contains the branch, or all but one commit that
	// Quorate made.
	Replaceable bool
	// Merged says that the base contains all of it.
	Merged bool
}

// FetchBranch brings a branch into the mirror, which must have the commit base. It needs permission to push.
func (r *Repo) FetchBranch(ctx context.Context, name, base string) (Branch, error) {
	ref := plumbing.NewBranchReferenceName(name)
	exists, err := reading(r, fmt.Sprintf("find branch %s of %s", name, r), func() (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, pollTimeout)
		defer cancel()
		push, err := r.openPush(ctx)
		if err != nil {
			return false, err
		}
		defer push.session.Close()
		return !push.adv.References[ref.String()].IsZero(), nil
	})
	if err != nil || !exists {
		return Branch{Replaceable: err == nil}, err
	}
	tip, err := r.Fetch(ctx, ref.String())
	if err != nil {
		return Branch{}, err
	}
	if merged, err := r.Holds(base, tip); merged || err != nil {
		return Branch{tip, merged, merged}, err
	}
	lastOfUsers, err := reading(r, "read branch "+name, func() (string, error) {
		c, err := r.commitOf(plumbing.NewHash(tip))
		if err == nil && c.NumParents() == 1 && c.Author.Email == committerEmail && c.Committer.Email == committerEmail {
			return c.ParentHashes[0].String(), nil
		}
		return tip, err
	})
	if err != nil {
		return Branch{}, err
	}
	contained, err := r.Holds(base, lastOfUsers)
	return Branch{tip, contained, false}, err
}

// A NewCommit replaces files of its parent.
type NewCommit struct {
	Parent, Message string
	// Files are by their paths from the root of the repository.
	Files map[string][]byte
}

// PushBranch makes a commit, force-pushes it to a branch and returns its hash. The remote refuses the push unless the branch is
// still at old, which is empty for a new branch. The followed branch is never pushed to.
func (r *Repo) PushBranch(ctx context.Context, name, old string, commit NewCommit) (string, error) {
	return reading(r, fmt.Sprintf("push branch %s to %s", name, r), func() (string, error) {
		ref := plumbing.NewBranchReferenceName(name)
		if ref == r.cfg.remoteRef() {
			return "", fmt.Errorf("%s is the branch that is applied", name)
		}
		fresh := memory.NewStorage()
		staged := transactional.NewObjectStorage(r.store, fresh)
		parent := plumbing.NewHash(commit.Parent)
		tree, err := notesAt(staged, parent) // which edits any tree
		if err != nil {
			return "", err
		}
		for path, data := range commit.Files {
			if tree.root, err = tree.put(tree.root, strings.Split(path, "/"), data); err != nil {
				return "", err
			}
		}
		by := object.Signature{Name: committerName, Email: committerEmail, When: time.Now()}
		hash, err := tree.add(&object.Commit{Author: by, Committer: by, TreeHash: tree.root, Message: commit.Message, ParentHashes: []plumbing.Hash{parent}})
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
		return hash.String(), push.swap(ctx, ref, plumbing.NewHash(old), hash, staged, slices.Collect(maps.Keys(fresh.Objects)))
	})
}
