package gitrepo

import (
	"container/heap"
	"fmt"
	"slices"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// A Line is a path through the history, on which each commit is compared with one of its parents. A merge on it stands for all
// that its other parents bring. The zero Line follows the first parents to the root.
type Line struct {
	// ReachesBase is true if the line ends at the base of [Repo.FindLine], which is then an ancestor of its head.
	ReachesBase bool
	// parents has the commits on the line, each with the next older one.
	parents map[plumbing.Hash]plumbing.Hash
	// added has all commits that the head has and the base lacks, also those beside the line.
	added map[plumbing.Hash]*object.Commit
}

// IsZero reports whether the line has no base.
func (l Line) IsZero() bool { return l.parents == nil }

func (l Line) has(commit plumbing.Hash) bool {
	_, isOnLine := l.parents[commit]
	return isOnLine || (l.IsZero() && !commit.IsZero())
}

// parentOf returns the parent with which a commit on the line is compared. It is zero for a root commit.
func (l Line) parentOf(commit *object.Commit) plumbing.Hash {
	if parent, isOnLine := l.parents[commit.Hash]; isOnLine {
		return parent
	}
	return firstParent(commit)
}

func firstParent(commit *object.Commit) plumbing.Hash {
	if commit.NumParents() == 0 {
		return plumbing.ZeroHash
	}
	return commit.ParentHashes[0]
}

// FindLine returns the line from head back to base. It leaves the first parents only where they pass base by, as after a git pull
// in a stale clone. If base is no ancestor of head, the line follows the first parents until they join the history of base.
// It reads only the mirror, and returns the zero Line if that lacks base.
func (r *Repo) FindLine(base, head string) (Line, error) {
	if !r.HasCommit(base) {
		return Line{}, nil
	}

	return withMirror(r, fmt.Sprintf("read the history from %.12s to %.12s", base, head), func() (Line, error) {
		baseHash := plumbing.NewHash(base)
		headHash := plumbing.NewHash(head)
		added, err := r.listAddedCommits(baseHash, headHash)
		if err != nil {
			return Line{}, err
		}

		line := Line{parents: map[plumbing.Hash]plumbing.Hash{}, added: added}
		visited := map[plumbing.Hash]bool{}
		var reachesBase func(hash plumbing.Hash) bool
		reachesBase = func(hash plumbing.Hash) bool {
			if added[hash] == nil || visited[hash] {
				return hash == baseHash
			}
			visited[hash] = true

			at := slices.IndexFunc(added[hash].ParentHashes, reachesBase)
			if at >= 0 {
				line.parents[hash] = added[hash].ParentHashes[at]
			}
			return at >= 0
		}

		line.ReachesBase = reachesBase(headHash)
		if !line.ReachesBase {
			for commit := added[headHash]; commit != nil; commit = added[firstParent(commit)] {
				line.parents[commit.Hash] = firstParent(commit)
			}
		}
		return line, nil
	})
}

// listAddedCommits returns the commits that head has and base lacks, like git rev-list base..head. If a commit of base is dated
// before its parent, it may return some more.
func (r *Repo) listAddedCommits(base, head plumbing.Hash) (map[plumbing.Hash]*object.Commit, error) {
	walk, err := walkToCommonAncestors(r.store, base, head)
	if err != nil {
		return nil, err
	}

	added := map[plumbing.Hash]*object.Commit{}
	var oldest time.Time
	for hash, flags := range walk.reached {
		if flags != fromHead {
			continue
		}
		if added[hash], err = r.resolveCommit(hash); err != nil {
			return nil, err
		}
		if when := added[hash].Committer.When; oldest.IsZero() || when.Before(oldest) {
			oldest = when
		}
	}

	// Among commits of the same second, the walk can have taken one of base for one of head.
	for len(added) > 0 && walk.queue.Len() > 0 && !walk.queue[0].Committer.When.Before(oldest) {
		next := heap.Pop(&walk.queue).(queuedCommit)
		delete(added, next.Hash)
		if err := walk.mark(next.flags, next.ParentHashes...); err != nil {
			return nil, err
		}
	}
	return added, nil
}

// MergeBases returns the best common ancestors of two commits. It reads only the mirror, and fails with ErrUnrelated if there is
// none, and with ErrTooLarge if there are more than ten.
func (r *Repo) MergeBases(a, b string) ([]string, error) {
	return withMirror(r, fmt.Sprintf("find where %.12s and %.12s have parted", a, b), func() (hashes []string, err error) {
		bases, err := findMergeBases(r.store, plumbing.NewHash(a), plumbing.NewHash(b))
		if err != nil {
			return nil, err
		}
		for _, base := range bases {
			hashes = append(hashes, base.Hash.String())
		}
		return hashes, nil
	})
}
