package gitrepo

import (
	"container/heap"
	"errors"
	"fmt"
	"slices"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
)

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
