package gitrepo

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// A ChangeDescription says who has changed some files in one commit of the branch. No name in it is verified.
type ChangeDescription struct {
	// Parent is the first parent, and empty for a root commit.
	Parent  string
	Subject string
	// Time is the committer's, in UTC.
	Time time.Time
	// Authors has the commit's author or, for a merge, the authors of Merged.
	Authors []string
	// Merged are the commits that a merge brings to the branch and that change the files, oldest first. MergedBy is its own author.
	Merged   []string
	MergedBy string
}

// DescribeChange describes a commit with regard to the paths that touches accepts. It reads only the mirror.
func (r *Repo) DescribeChange(hash string, touches func(path string) bool) (ChangeDescription, error) {
	return withMirror(r, fmt.Sprintf("read the authors of %.12s", hash), func() (ChangeDescription, error) {
		commit, err := r.resolveCommit(plumbing.NewHash(hash))
		if err != nil {
			return ChangeDescription{}, err
		}

		author := sanitizeCommitText(commit.Author.Name)
		described := ChangeDescription{Subject: subjectOf(commit), Time: commit.Committer.When.UTC()}
		if commit.NumParents() > 0 {
			described.Parent = commit.ParentHashes[0].String()
		}

		if commit.NumParents() > 1 {
			described.MergedBy = author
			if err := r.addMergedCommits(&described, commit, touches); err != nil {
				return ChangeDescription{}, err
			}
		}

		// A merge can also have changes that none of its parents has.
		if len(described.Authors) == 0 {
			described.Authors = []string{author}
		}
		return described, nil
	})
}

// maxMergedCommits bounds the commits of a merged branch that are compared with their parents.
const maxMergedCommits = 250

// addMergedCommits sets Merged and Authors. It leaves out the merges within the branch, which mostly bring it up to date.
func (r *Repo) addMergedCommits(described *ChangeDescription, merge *object.Commit, touches func(path string) bool) error {
	walk, err := walkToCommonAncestors(r.store, merge.ParentHashes[0], merge.ParentHashes[1:]...)
	if err != nil {
		return err
	}

	var branch []*object.Commit
	for hash, flags := range walk.reached {
		if flags != fromHead {
			continue
		}
		commit, err := r.resolveCommit(hash)
		if err != nil {
			return err
		}
		if commit.NumParents() <= 1 {
			branch = append(branch, commit)
		}
	}
	slices.SortFunc(branch, func(a, b *object.Commit) int {
		return cmp.Or(a.Committer.When.Compare(b.Committer.When), cmp.Compare(a.Author.Name, b.Author.Name))
	})

	for _, commit := range branch[max(0, len(branch)-maxMergedCommits):] {
		changed, err := r.readMainlineCommit(commit.Hash)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(changed.paths, touches) {
			continue
		}

		described.Merged = append(described.Merged, commit.Hash.String())
		if author := sanitizeCommitText(commit.Author.Name); !slices.Contains(described.Authors, author) {
			described.Authors = append(described.Authors, author)
		}
	}
	return nil
}
