package gitrepo

import (
	"fmt"
	"maps"
	"slices"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// A mainlineCommit is a commit in the first-parent history of a branch. A merge commit represents everything that it merged.
type mainlineCommit struct {
	parent plumbing.Hash // the first parent; zero for a root commit
	paths  []string      // the files that differ from the parent's
}

// historyCache caches the files that commits changed, because the service asks about the same commits for every cluster.
type historyCache struct {
	commits map[plumbing.Hash]mainlineCommit
	// paths is the total number of paths in commits, plus one per commit.
	paths int
}

const (
	// maxCachedPaths limits a [historyCache] to about 20 MB.
	maxCachedPaths = 150_000
	// maxHistoryCommits bounds the commits that are checked one by one.
	maxHistoryCommits = 2000
)

// LastChange returns the newest first-parent commit up to head that changes a path accepted by touches, or "" if there is none.
// It reads only the mirror, and fails with ErrTooLarge after 2000 commits.
func (r *Repo) LastChange(head string, touches func(path string) bool) (string, error) {
	return withMirror(r, fmt.Sprintf("read the history of %.12s", head), func() (string, error) {
		hash := plumbing.NewHash(head)
		for range maxHistoryCommits {
			commit, err := r.readMainlineCommit(hash)
			if err != nil {
				return "", err
			}
			if slices.ContainsFunc(commit.paths, touches) {
				return hash.String(), nil
			}
			if commit.parent.IsZero() {
				return "", nil
			}
			hash = commit.parent
		}
		return "", fmt.Errorf("%w: more than %d commits to check", ErrTooLarge, maxHistoryCommits)
	})
}

// readMainlineCommit compares a commit with its first parent, or returns the cached result.
func (r *Repo) readMainlineCommit(hash plumbing.Hash) (mainlineCommit, error) {
	history := &r.history
	if commit, known := history.commits[hash]; known {
		return commit, nil
	}

	commit, err := r.compareWithParent(hash)
	if err != nil {
		return mainlineCommit{}, err
	}
	if len(commit.paths) > maxCachedPaths {
		return commit, nil
	}

	if history.commits == nil || history.paths+len(commit.paths) > maxCachedPaths {
		*history = historyCache{commits: map[plumbing.Hash]mainlineCommit{}}
	}
	history.commits[hash] = commit
	history.paths += len(commit.paths) + 1
	return commit, nil
}

func (r *Repo) compareWithParent(hash plumbing.Hash) (mainlineCommit, error) {
	stored, err := object.GetCommit(r.store, hash)
	if err != nil {
		return mainlineCommit{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}

	var commit mainlineCommit
	var parentTree plumbing.Hash
	if len(stored.ParentHashes) > 0 {
		parent, err := object.GetCommit(r.store, stored.ParentHashes[0])
		if err != nil {
			return mainlineCommit{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		parentTree = parent.TreeHash
		commit.parent = parent.Hash
	}

	changes, err := newTreeDiffer(r.store).diffTrees(parentTree, stored.TreeHash)
	if err != nil {
		return mainlineCommit{}, fmt.Errorf("list the files that commit %.12s changes: %w", hash, err)
	}
	commit.paths = slices.Collect(maps.Keys(changes))
	return commit, nil
}
