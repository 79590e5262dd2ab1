package gitrepo

import (
	"container/heap"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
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

// MergeBase returns the commit from which a Git host shows the changes of head to a reviewer. It returns "" if the mirror lacks either
// commit, or if there is not exactly one.
func (m *PullMirror) MergeBase(base, head string) (string, error) {
	if !m.pulls.HasCommit(base) || !m.pulls.HasCommit(head) {
		return "", nil
	}

	bases, err := m.pulls.MergeBases(base, head)
	if err != nil && !errors.Is(err, ErrUnrelated) && !errors.Is(err, ErrTooLarge) {
		return "", err
	}
	if len(bases) != 1 {
		return "", nil
	}
	return bases[0], nil
}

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

// A Step is a commit on a [Line], with the parent that it is compared with and the paths in which they differ.
type Step struct {
	// Parent is empty for a root commit.
	Parent, Commit string
	Paths          []string
	// Sides are the other parents of a merge commit.
	Sides []string
}

// ListSteps returns the commits of a line up to head, oldest first. It reads only the mirror, and fails with ErrTooLarge after 2000.
func (r *Repo) ListSteps(line Line, head string) ([]Step, error) {
	return withMirror(r, fmt.Sprintf("read the history of %.12s", head), func() (steps []Step, err error) {
		for hash := plumbing.NewHash(head); line.has(hash); {
			if len(steps) == maxHistoryCommits {
				return nil, fmt.Errorf("%w: more than %d commits to check", ErrTooLarge, maxHistoryCommits)
			}
			commit, err := r.resolveCommit(hash)
			if err != nil {
				return nil, err
			}

			step := Step{Commit: hash.String()}
			parent := line.parentOf(commit)
			if !parent.IsZero() {
				step.Parent = parent.String()
			}
			step.Sides = listOtherParents(commit, parent)
			if step.Paths, err = r.listChangedPaths(comparison{parent: parent, commit: hash}); err != nil {
				return nil, err
			}
			steps = append(steps, step)
			hash = parent
		}

		slices.Reverse(steps)
		return steps, nil
	})
}

func listOtherParents(commit *object.Commit, parent plumbing.Hash) (others []string) {
	for _, other := range commit.ParentHashes {
		if other != parent {
			others = append(others, other.String())
		}
	}
	return others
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

// ErrUnrelated means that two commits share no history.
var ErrUnrelated = errors.New("the two have no commit in common")

// reach is a set of flags that say from where a commit can be reached.
type reach uint8

const (
	fromBase reach = 1 << iota
	fromHead
	fromCommonAncestor
)

// maxMergeBases bounds the common ancestors of one merge. More than two are rare.
const maxMergeBases = 10

// findMergeBases returns the best common ancestors of two commits, like git merge-base --all.
func findMergeBases(store storer.EncodedObjectStorer, base, head plumbing.Hash) ([]*object.Commit, error) {
	search, err := walkToCommonAncestors(store, base, head)
	if err != nil {
		return nil, err
	}

	// A common ancestor that is behind another one is not among the best.
	common := slices.DeleteFunc(search.common, func(c *object.Commit) bool { return search.reached[c.Hash]&fromCommonAncestor != 0 })
	switch {
	case len(common) == 0:
		return nil, ErrUnrelated
	case len(common) > maxMergeBases:
		return nil, fmt.Errorf("%w: too many common ancestors; rebase the pull request", ErrTooLarge)
	}
	return object.Independents(common)
}

// walkToCommonAncestors walks from base and from the heads, newest first, only until they have met. go-git's MergeBase reads the
// whole history. Wrong dates make it slower, but hide no common ancestor.
func walkToCommonAncestors(store storer.EncodedObjectStorer, base plumbing.Hash, heads ...plumbing.Hash) (*ancestorWalk, error) {
	search := &ancestorWalk{store: store, reached: map[plumbing.Hash]reach{}}
	if err := search.mark(fromBase, base); err != nil {
		return nil, err
	}
	if err := search.mark(fromHead, heads...); err != nil {
		return nil, err
	}

	for search.undecided > 0 {
		next := heap.Pop(&search.queue).(queuedCommit)
		if next.flags&fromCommonAncestor == 0 {
			search.undecided--
		}
		if next.flags != search.reached[next.Hash] {
			continue // it was queued again with more flags
		}

		if next.flags == fromBase|fromHead {
			search.common = append(search.common, next.Commit)
			next.flags |= fromCommonAncestor
		}
		if err := search.mark(next.flags, next.ParentHashes...); err != nil {
			return nil, err
		}
	}
	return search, nil
}

// An ancestorWalk is the state of [walkToCommonAncestors].
type ancestorWalk struct {
	store   storer.EncodedObjectStorer
	reached map[plumbing.Hash]reach
	queue   commitQueue
	common  []*object.Commit
	// undecided counts the queued commits that are not known to be behind a common ancestor.
	undecided int
}

// mark adds flags to commits, and queues those that did not have them yet.
func (w *ancestorWalk) mark(flags reach, commits ...plumbing.Hash) error {
	for _, hash := range commits {
		if w.reached[hash]&flags == flags {
			continue
		}
		commit, err := object.GetCommit(w.store, hash)
		if err != nil {
			return fmt.Errorf("%w: commit %s: %w", ErrCorrupt, hash, err)
		}
		commit.Message = "" // it may be huge

		w.reached[hash] |= flags
		heap.Push(&w.queue, queuedCommit{Commit: commit, flags: w.reached[hash]})
		if w.reached[hash]&fromCommonAncestor == 0 {
			w.undecided++
		}
	}
	return nil
}

type queuedCommit struct {
	*object.Commit
	flags reach
}

// commitQueue is a heap with the newest commit on top.
type commitQueue []queuedCommit

func (q commitQueue) Len() int           { return len(q) }
func (q commitQueue) Less(i, j int) bool { return q[i].Committer.When.After(q[j].Committer.When) }
func (q commitQueue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *commitQueue) Push(c any)        { *q = append(*q, c.(queuedCommit)) }

func (q *commitQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
