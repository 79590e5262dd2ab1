package host

import (
	"context"
	"fmt"
	"strings"
)

// Author is implemented by hosts that can open pull requests. Plain Git cannot.
type Author interface {
	// FindPullRequest returns the newest pull request that this account opened from a branch of the repository into base.
	// Its number is zero if there is none. On Gitea, one that is no longer open is found only if its body names the branch.
	FindPullRequest(ctx context.Context, base, branch string) (OwnPullRequest, error)
	// CreatePullRequest opens a pull request from a branch of the repository into base, and returns its number.
	CreatePullRequest(ctx context.Context, base, branch string, text Description) (int, error)
	// EditPullRequest replaces the title and the body, and closes the pull request if asked to.
	EditPullRequest(ctx context.Context, number int, text Description, closeIt bool) error
}

// Description is the text of a pull request. The body is Markdown.
type Description struct{ Title, Body string }

// Equal reports whether two descriptions are the same, ignoring the body's line endings and surrounding whitespace.
func (d Description) Equal(other Description) bool {
	return d.Title == other.Title && isSameText(d.Body, other.Body)
}

// OwnPullRequest is a pull request that this account opened. One that is neither open nor merged was closed.
type OwnPullRequest struct {
	PullRequest
	Description
	Open, Merged bool
}

// maxOwnPages bounds the search for a pull request, which begins with the newest.
const maxOwnPages = 20

func (h hostedRepo) FindPullRequest(ctx context.Context, base, branch string) (OwnPullRequest, error) {
	var found OwnPullRequest
	me, err := h.currentUser(ctx)
	if err == nil {
		_, err = readAllPages(maxPullRequests, func(page int) ([]OwnPullRequest, int, error) {
			items, next, err := h.listPullRequestsFrom(ctx, me, branch, page)
			for _, pr := range items {
				isOurs := !pr.Fork && strings.EqualFold(pr.Author, me)
				if isOurs && pr.Base == base && pr.Number > found.Number {
					found = pr
				}
			}
			if found.Number != 0 || page == maxOwnPages {
				next = 0
			}
			return items, next, err
		})
	}
	return found, h.wrapError(ctx, fmt.Sprintf("find the %s of branch %s", h.pullRequestTerm(), branch), err)
}

func (h hostedRepo) CreatePullRequest(ctx context.Context, base, branch string, text Description) (int, error) {
	number, err := h.createPullRequest(ctx, base, branch, text)
	return number, h.wrapError(ctx, fmt.Sprintf("open a %s from branch %s", h.pullRequestTerm(), branch), err)
}

func (h hostedRepo) EditPullRequest(ctx context.Context, number int, text Description, closeIt bool) error {
	return h.wrapError(ctx, fmt.Sprintf("edit %s %d", h.pullRequestTerm(), number), h.editPullRequest(ctx, number, text, closeIt))
}
