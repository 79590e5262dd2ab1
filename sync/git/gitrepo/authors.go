package gitrepo

import (
	"cmp"
	"fmt"
	"regexp"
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
	// Authors has the commit's author and co-authors or, for a merge, those of Merged.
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

		described := ChangeDescription{Subject: subjectOf(commit), Time: commit.Committer.When.UTC()}
		if commit.NumParents() > 0 {
			described.Parent = commit.ParentHashes[0].String()
		}

		if commit.NumParents() > 1 {
			described.MergedBy = sanitizeCommitText(commit.Author.Name)
			if err := r.addMergedCommits(&described, commit, touches); err != nil {
				return ChangeDescription{}, err
			}
		}

		// A merge can also have changes that none of its parents has.
		if len(described.Authors) == 0 {
			described.addAuthorsOf(commit)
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
		described.addAuthorsOf(commit)
	}
	return nil
}

// coAuthorPattern captures the name in the trailer with which a squashed commit keeps the authors of its parts.
var coAuthorPattern = regexp.MustCompile(`(?im)^co-authored-by: *([^<\n]*[^<\s])`)

// maxCoAuthors keeps a commit message from filling a record.
const maxCoAuthors = 10

func (d *ChangeDescription) addAuthorsOf(commit *object.Commit) {
	names := []string{commit.Author.Name}
	for _, match := range coAuthorPattern.FindAllStringSubmatch(commit.Message, maxCoAuthors) {
		names = append(names, match[1])
	}

	for _, name := range names {
		if name = sanitizeCommitText(name); !slices.Contains(d.Authors, name) {
			d.Authors = append(d.Authors, name)
		}
	}
}
