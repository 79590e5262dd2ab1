package gitrepo

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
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

// Merge merges head into base. The files that Quorate reads are merged as Git does, or reported as conflicts:
//
//   - if both sides changed a binary file, or one larger than [Limits.FileBytes];
//   - if one side may have renamed a file that the other has edited;
//   - if the commits have several common ancestors that disagree about a file.
//
// Any other file that both sides changed is taken from head. Its errors wrap ErrUnrelated, ErrMalformed, ErrTooLarge or ErrCorrupt.
func (m *PullMirror) Merge(base, head string) (MergeResult, error) {
	repo := m.pulls
	return withMirror(repo, fmt.Sprintf("merge %.12s into %.12s", head, base), func() (MergeResult, error) {
		ancestors, err := findMergeBases(repo.store, plumbing.NewHash(base), plumbing.NewHash(head))
		if err != nil {
			return MergeResult{}, err
		}

		trial := trialMerge{repo: repo, scope: newMergeScope(repo.store, repo.cfg.Limits, m.path), ancestors: ancestors}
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
	if err := t.extendScope(t.base.TreeHash); err != nil {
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
		if err := t.extendScope(root); err != nil {
			return MergeResult{}, err
		}
		scopeGrew := len(t.scope.paths) != known
		if !scopeGrew || len(merge.unmerged) == 0 {
			return t.commit(merge, root)
		}
	}
	return MergeResult{}, fmt.Errorf("%w: too much to merge; rebase the pull request", ErrTooLarge)
}

// extendScope adds the files that are read in a root tree.
func (t trialMerge) extendScope(root plumbing.Hash) error {
	listing, err := t.repo.listUnits(root, t.scope.dir)
	if errors.Is(err, ErrPathMissing) {
		return nil // the pull request may add or remove the folder
	}
	if err != nil {
		return err
	}
	t.scope.addUnits(listing.Units)
	return nil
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
		conflicts[i] = quotePath(file)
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
