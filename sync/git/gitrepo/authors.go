package gitrepo

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// A ChangeDescription describes one commit of a [Line]. No name in it is verified.
type ChangeDescription struct {
	// Parent is the next older commit of the line, and empty for a root commit.
	Parent  string
	Subject string
	// Time is the committer's, in UTC.
	Time time.Time
	// Commits has the commit itself and, for a merge, all that it brings to the line and that the base lacks, by hash.
	Commits map[string]Authorship
}

// An Authorship says who has made a commit, and from which others.
type Authorship struct {
	// Authors has the author, and then the co-authors.
	Authors []string
	Parents []string
}

// DescribeChange describes a commit of a line. It reads only the mirror.
func (r *Repo) DescribeChange(line Line, hash string) (ChangeDescription, error) {
	return withMirror(r, fmt.Sprintf("read the authors of %.12s", hash), func() (ChangeDescription, error) {
		commit, err := r.resolveCommit(plumbing.NewHash(hash))
		if err != nil {
			return ChangeDescription{}, err
		}

		described := ChangeDescription{
			Subject: subjectOf(commit),
			Time:    commit.Committer.When.UTC(),
			Commits: map[string]Authorship{hash: authorshipOf(commit)},
		}
		if commit.NumParents() > 0 {
			described.Parent = line.parentOf(commit).String()
		}
		if commit.NumParents() <= 1 {
			return described, nil
		}

		merged, err := r.listAddedCommits(line.parentOf(commit), commit.Hash)
		if err != nil {
			return ChangeDescription{}, err
		}
		for _, added := range merged {
			// After a force push, a merge can bring commits again that the base had.
			if line.IsZero() || line.added[added.Hash] != nil {
				described.Commits[added.Hash.String()] = authorshipOf(added)
			}
		}
		return described, nil
	})
}

// coAuthorPattern captures the name in the trailer with which a squashed commit keeps the authors of its parts.
var coAuthorPattern = regexp.MustCompile(`(?im)^co-authored-by: *([^<\n]*[^<\s])`)

// maxCoAuthors keeps a commit message from filling a record.
const maxCoAuthors = 10

func authorshipOf(commit *object.Commit) Authorship {
	authorship := Authorship{Authors: []string{sanitizeCommitText(commit.Author.Name)}}
	for _, match := range coAuthorPattern.FindAllStringSubmatch(commit.Message, maxCoAuthors) {
		if name := sanitizeCommitText(match[1]); !slices.Contains(authorship.Authors, name) {
			authorship.Authors = append(authorship.Authors, name)
		}
	}

	for _, parent := range commit.ParentHashes {
		authorship.Parents = append(authorship.Parents, parent.String())
	}
	return authorship
}
