package host

import (
	"context"
	"fmt"
	"strings"
)

// Author is the part of a host that opens pull requests. Plain Git has none.
type Author interface {
	// FindPullRequest returns the newest pull request that this account opened from a branch of the repository into base.
	// Its number is zero if there is none. On Gitea, one that is no longer open is found only if its body names the branch.
	FindPullRequest(ctx context.Context, base, branch string) (OwnPullRequest, error)
	// CreatePullRequest opens one from a branch of the repository, and returns its number.
	CreatePullRequest(ctx context.Context, base, branch string, text Description) (int, error)
	// EditPullRequest replaces the title and the body, and closes the pull request if asked to.
	EditPullRequest(ctx context.Context, number int, text Description, closeIt bool) error
}

// Description is the text of a pull request. The body is Markdown.
type Description struct{ Title, Body string }

// Equal ignores what hosts do to line endings.
func (d Description) Equal(other Description) bool {
	return d.Title == other.Title && sameText(d.Body, other.Body)
}

// OwnPullRequest is a pull request that this account opened. One that is neither open nor merged was closed.
type OwnPullRequest struct {
	PullRequest
	Description
	Open, Merged bool
}

// maxOwnPages bounds the search for a pull request, which begins with the newest.
const maxOwnPages = 20

func (h hosted) FindPullRequest(ctx context.Context, base, branch string) (OwnPullRequest, error) {
	var found OwnPullRequest
	me, err := h.me(ctx)
	if err == nil {
		_, err = pages(maxPullRequests, func(page int) ([]OwnPullRequest, int, error) {
			some, next, err := h.pullRequestsFrom(ctx, me, branch, page)
			for _, pr := range some {
				if !pr.Fork && pr.Base == base && strings.EqualFold(pr.Author, me) && pr.Number > found.Number {
					found = pr
				}
			}
			if found.Number != 0 || page == maxOwnPages {
				next = 0
			}
			return some, next, err
		})
	}
	return found, h.failed(ctx, fmt.Sprintf("find the %s of branch %s", h.proposal(), branch), err)
}

func (h hosted) CreatePullRequest(ctx context.Context, base, branch string, text Description) (int, error) {
	number, err := h.createPullRequest(ctx, base, branch, text)
	return number, h.failed(ctx, fmt.Sprintf("open a %s from branch %s", h.proposal(), branch), err)
}

func (h hosted) EditPullRequest(ctx context.Context, number int, text Description, closeIt bool) error {
	return h.failed(ctx, fmt.Sprintf("edit %s %d", h.proposal(), number), h.editPullRequest(ctx, number, text, closeIt))
}
