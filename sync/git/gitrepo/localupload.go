package gitrepo

import (
	"context"
	"maps"
	"slices"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"github.com/go-git/go-git/v5/plumbing/transport"
)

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
