package cause

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/status"
)

// A Commit is what outputs say of a cause.
type Commit struct {
	Hash    string `json:"commit"`
	Subject string `json:"subject,omitempty"`
	Author  string `json:"author,omitempty"`
	// Mainline is that of [changelog.Commit].
	Mainline    int         `json:"mainline,omitempty"`
	PullRequest PullRequest `json:"pullRequest,omitzero"`
	// Approvers is a list of user names, separated by commas.
	Approvers string `json:"approvers,omitempty"`
	// Change is the one-line summary of the rollout that has applied the commit, if it is kept beyond that.
	Change string `json:"change"`
}

// A PullRequest identifies the pull request that merged a commit.
type PullRequest struct {
	Number int    `json:"number"`
	URL    string `json:"url"`
}

// maxNames bounds a list of people, in characters.
const maxNames = 300

// Describe returns what outputs say of a commit.
func Describe(commit changelog.Commit) Commit {
	return Commit{
		Hash:        commit.Hash,
		Subject:     commit.Subject,
		Author:      printable.Shorten(changelog.JoinAuthors(commit), maxNames),
		Mainline:    commit.Mainline,
		PullRequest: PullRequest{Number: commit.PullRequest.Number, URL: commit.PullRequest.URL},
		Approvers:   printable.Shorten(strings.Join(commit.PullRequest.Approvers, ", "), maxNames),
	}
}

// ForStatus converts commits to [status.Status.Causes].
func ForStatus(commits []Commit) (causes []status.Cause) {
	for _, commit := range commits {
		revert := "git revert " + printable.ShortHash(commit.Hash)
		if commit.Mainline > 0 {
			revert = fmt.Sprintf("git revert -m %d %s", commit.Mainline, printable.ShortHash(commit.Hash))
		}

		causes = append(causes, status.Cause{
			Commit:      commit.Hash,
			Subject:     commit.Subject,
			Author:      commit.Author,
			PullRequest: commit.PullRequest.URL,
			Revert:      revert,
		})
	}
	return causes
}
