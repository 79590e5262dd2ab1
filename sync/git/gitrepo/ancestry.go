package gitrepo

import (
	"fmt"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// FindRoot returns the commit at which the first parents of a commit end. It reads only the mirror.
func (r *Repo) FindRoot(commit string) (string, error) {
	return withMirror(r, fmt.Sprintf("read the history of %.12s", commit), func() (string, error) {
		for hash := plumbing.NewHash(commit); ; {
			found, err := r.resolveCommit(hash)
			if err != nil {
				return "", err
			}
			if hash = firstParent(found); hash.IsZero() {
				return found.Hash.String(), nil
			}
		}
	})
}

// HasOriginal reports whether the commits that head adds to base include a commit, or the one that a rebase has copied it from. A
// rebase keeps the author and the time of writing. It returns false if the mirror lacks one of the three.
func (m *PullMirror) HasOriginal(base, head, commit string) (bool, error) {
	r := m.pulls
	if !r.HasCommit(base) || !r.HasCommit(head) || !r.HasCommit(commit) {
		return false, nil
	}

	return withMirror(r, fmt.Sprintf("read the history from %.12s to %.12s", base, head), func() (bool, error) {
		copied, err := r.resolveCommit(plumbing.NewHash(commit))
		if err != nil {
			return false, err
		}
		added, err := r.listAddedCommits(plumbing.NewHash(base), plumbing.NewHash(head))
		if err != nil {
			return false, err
		}

		for _, own := range added {
			if isSameWork(own, copied) {
				return true, nil
			}
		}
		return false, nil
	})
}

// isSameWork compares only the subject of the messages, because a Git host may add trailers.
func isSameWork(a, b *object.Commit) bool {
	return a.Author.Email == b.Author.Email && a.Author.When.Equal(b.Author.When) && subjectOf(a) == subjectOf(b)
}

// FindHeadAt returns what the head of a pull request was at a time, if only merges of other branches have been made since. It returns ""
// if a commit of its own is newer, or if the mirror lacks head. It goes by the times in the commits.
func (m *PullMirror) FindHeadAt(head string, at time.Time) (string, error) {
	r := m.pulls
	if !r.HasCommit(head) {
		return "", nil
	}

	return withMirror(r, fmt.Sprintf("read the history of %.12s", head), func() (string, error) {
		for hash := plumbing.NewHash(head); ; {
			found, err := r.resolveCommit(hash)
			switch {
			case err != nil:
				return "", err
			case !found.Committer.When.After(at):
				return hash.String(), nil
			case found.NumParents() < 2:
				return "", nil
			}
			hash = firstParent(found)
		}
	})
}
