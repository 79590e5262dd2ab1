package gitrepo

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"

	"github.com/quorate/quorate/internal/filetree"
)

// A MergeResult is the result of a trial merge of a pull request into its base branch.
type MergeResult struct {
	// Commit has the merged files. It exists only in the mirror, unless it is the head itself.
	Commit string
	// Conflicts are the paths that could not be merged and that affect what Quorate reads, sorted and safe to print.
	Conflicts []string
	// AlreadyMerged is true if base already contains head.
	AlreadyMerged bool
}

// Merge merges head into base. The files in scope are merged as Git does, or reported as conflicts:
//
//   - if both sides changed a binary file, or one larger than [Limits.FileBytes];
//   - if one side may have renamed a file that the other has edited;
//   - if the commits have several common ancestors that disagree about a file.
//
// Any other file that both sides changed is taken from head. Its errors wrap ErrUnrelated, ErrMalformed, ErrTooLarge or ErrCorrupt.
func (m *PullMirror) Merge(base, head string, scope Scope) (MergeResult, error) {
	repo := m.pulls
	return withMirror(repo, fmt.Sprintf("merge %.12s into %.12s", head, base), func() (MergeResult, error) {
		ancestors, err := findMergeBases(repo.store, plumbing.NewHash(base), plumbing.NewHash(head))
		if err != nil {
			return MergeResult{}, err
		}

		trial := trialMerge{repo: repo, scope: newMergeScope(repo.store, repo.cfg.Limits, scope), ancestors: ancestors}
		if trial.base, err = repo.resolveCommit(plumbing.NewHash(base)); err != nil {
			return MergeResult{}, err
		}
		if trial.head, err = repo.resolveCommit(plumbing.NewHash(head)); err != nil {
			return MergeResult{}, err
		}

		if err := checkNewTrees(repo.store, ancestors[0].TreeHash, trial.head.TreeHash); err != nil {
			return MergeResult{}, err
		}
		if ancestors[0].Hash.String() == base {
			return MergeResult{Commit: head, AlreadyMerged: base == head}, nil
		}
		return trial.run()
	})
}

// A trialMerge merges two commits that have diverged.
type trialMerge struct {
	repo       *Repo
	scope      *mergeScope
	base, head *object.Commit
	ancestors  []*object.Commit
}

// run merges until the scope has all that the result reads. A pull request can name a template that the base does not.
func (t trialMerge) run() (MergeResult, error) {
	if err := t.scope.extend(t.base.TreeHash); err != nil {
		return MergeResult{}, err
	}

	const maxRounds = 5 // two suffice unless the input is hostile
	for range maxRounds {
		merge := newMerger(t.scope)
		root, err := merge.mergeRoots(t.ancestors[0].TreeHash, t.base.TreeHash, t.head.TreeHash)
		if err != nil {
			return MergeResult{}, err
		}

		known := len(t.scope.paths)
		if err := t.scope.extend(root); err != nil {
			return MergeResult{}, err
		}
		scopeGrew := len(t.scope.paths) != known
		if !scopeGrew || len(merge.unmerged) == 0 {
			return t.commit(merge, root)
		}
	}
	return MergeResult{}, fmt.Errorf("%w: too much to merge; rebase the pull request", ErrTooLarge)
}

// commit stores the merged root tree as a commit, and returns it with the conflicts.
func (t trialMerge) commit(merge *merger, root plumbing.Hash) (MergeResult, error) {
	conflicts := merge.conflicts
	for _, other := range t.ancestors[1:] {
		ambiguous, err := t.findAmbiguousFiles(other, root)
		if err != nil {
			return MergeResult{}, err
		}
		conflicts = append(conflicts, ambiguous...)
	}

	for i, file := range conflicts {
		conflicts[i] = filetree.QuotePath(file)
	}
	slices.Sort(conflicts)

	// A fixed signature makes the same merge the same commit. It is as new as its parents, for [findMergeBases].
	newest := max(t.base.Committer.When.Unix(), t.head.Committer.When.Unix())
	author := object.Signature{Name: "Quorate", When: time.Unix(newest, 0).UTC()}
	commit, err := merge.writeObject(&object.Commit{
		Author:       author,
		Committer:    author,
		TreeHash:     root,
		ParentHashes: []plumbing.Hash{t.base.Hash, t.head.Hash},
	})
	if err != nil {
		return MergeResult{}, fmt.Errorf("write the merge commit: %w", err)
	}

	return MergeResult{
		Commit:        commit.String(),
		Conflicts:     slices.Compact(conflicts),
		AlreadyMerged: t.ancestors[0].Hash == t.head.Hash,
	}, nil
}

// findAmbiguousFiles repeats the merge from another common ancestor, and returns the files that are read and do not come out as
// in root. Git merges the ancestors first, so its result may be either.
func (t trialMerge) findAmbiguousFiles(ancestor *object.Commit, root plumbing.Hash) ([]string, error) {
	merge := newMerger(t.scope)
	otherRoot, err := merge.mergeRoots(ancestor.TreeHash, t.base.TreeHash, t.head.TreeHash)
	if err != nil {
		return nil, err
	}
	changes, err := t.scope.diffTrees(root, otherRoot)
	if err != nil {
		return nil, err
	}

	ambiguous := merge.conflicts
	for file, differing := range changes {
		if t.scope.reads(file, differing.before, differing.after) {
			ambiguous = append(ambiguous, file)
		}
	}
	return ambiguous, nil
}

// ErrMalformed means that a pull request has a tree that Git would never write.
var ErrMalformed = errors.New("a tree is malformed")

// A treePair is two versions of one folder. A zero hash means that the folder does not exist.
type treePair struct{ before, after plumbing.Hash }

// checkNewTrees returns ErrMalformed if a tree below after is malformed, unless before has the same at that path. Some hosts accept
// such trees, and repair them in a merge. An entry that is named "clusters/a.yaml" then replaces the file that was planned.
func checkNewTrees(store storer.EncodedObjectStorer, before, after plumbing.Hash) error {
	checked := map[plumbing.Hash]bool{} // hostile trees can expand to billions of paths

	stack := []treePair{{before: before, after: after}}
	for len(stack) > 0 {
		next := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if next.before == next.after || checked[next.after] {
			continue
		}
		checked[next.after] = true

		entries, err := readTree(store, next.after)
		if err != nil {
			return err
		}
		if !isWellFormed(entries) {
			return fmt.Errorf("%w: %s", ErrMalformed, next.after)
		}

		// The old tree only saves work. If it cannot be read, the pull request may be its repair.
		old, _ := newTreeDiffer(store).readEntries(next.before)
		for _, e := range entries {
			if e.Mode == filemode.Dir {
				stack = append(stack, treePair{before: old[e.Name].asFolder(), after: e.Hash})
			}
		}
	}
	return nil
}

// isWellFormed makes those checks of git fsck on which the path of a file depends. [readTree] rejects duplicates.
func isWellFormed(entries []object.TreeEntry) bool {
	for _, e := range entries {
		if e.Name == "." || e.Name == ".." || strings.Contains(e.Name, "/") {
			return false
		}
	}
	return sort.IsSorted(object.TreeEntrySorter(entries))
}
