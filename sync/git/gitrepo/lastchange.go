package gitrepo

import (
	"fmt"
	"maps"
	"slices"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// A comparison is a commit and one of its parents, which is zero for a root commit.
type comparison struct{ parent, commit plumbing.Hash }

// historyCache caches the files that commits changed, because the service asks about the same commits for every cluster.
type historyCache struct {
	changed map[comparison][]string
	// paths is the total number of paths in changed, plus one per comparison.
	paths int
}

const (
	// maxCachedPaths limits a [historyCache] to about 20 MB.
	maxCachedPaths = 150_000
	// maxHistoryCommits bounds the commits that are checked one by one.
	maxHistoryCommits = 2000
)

// LastChange returns the newest commit of a line, up to head, that changes a path accepted by touches, or "" if there is none.
// It reads only the mirror, and fails with ErrTooLarge after 2000 commits.
func (r *Repo) LastChange(line Line, head string, touches func(path string) bool) (string, error) {
	return withMirror(r, fmt.Sprintf("read the history of %.12s", head), func() (string, error) {
		hash := plumbing.NewHash(head)
		for range maxHistoryCommits {
			if !line.has(hash) {
				return "", nil
			}
			commit, err := r.resolveCommit(hash)
			if err != nil {
				return "", err
			}

			parent := line.parentOf(commit)
			paths, err := r.listChangedPaths(comparison{parent: parent, commit: hash})
			if err != nil {
				return "", err
			}
			if slices.ContainsFunc(paths, touches) {
				return hash.String(), nil
			}
			hash = parent
		}
		return "", fmt.Errorf("%w: more than %d commits to check", ErrTooLarge, maxHistoryCommits)
	})
}

// Differs reports whether a commit and an ancestor differ in a path accepted by touches. It reads only the mirror.
func (r *Repo) Differs(ancestor, commit string, touches func(path string) bool) (bool, error) {
	return withMirror(r, fmt.Sprintf("compare %.12s with %.12s", commit, ancestor), func() (bool, error) {
		paths, err := r.listChangedPaths(comparison{parent: plumbing.NewHash(ancestor), commit: plumbing.NewHash(commit)})
		if err != nil {
			return false, err
		}
		return slices.ContainsFunc(paths, touches), nil
	})
}

// listChangedPaths compares a commit with a parent, or returns the cached result.
func (r *Repo) listChangedPaths(pair comparison) ([]string, error) {
	history := &r.history
	if paths, known := history.changed[pair]; known {
		return paths, nil
	}

	paths, err := r.compareWithParent(pair)
	if err != nil {
		return nil, err
	}
	if len(paths) > maxCachedPaths {
		return paths, nil
	}

	if history.changed == nil || history.paths+len(paths) > maxCachedPaths {
		*history = historyCache{changed: map[comparison][]string{}}
	}
	history.changed[pair] = paths
	history.paths += len(paths) + 1
	return paths, nil
}

func (r *Repo) compareWithParent(pair comparison) ([]string, error) {
	commit, err := object.GetCommit(r.store, pair.commit)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}

	var parentTree plumbing.Hash
	if !pair.parent.IsZero() {
		parent, err := object.GetCommit(r.store, pair.parent)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		parentTree = parent.TreeHash
	}

	changes, err := newTreeDiffer(r.store).diffTrees(parentTree, commit.TreeHash)
	if err != nil {
		return nil, fmt.Errorf("list the files that commit %.12s changes: %w", pair.commit, err)
	}
	return slices.Collect(maps.Keys(changes)), nil
}
