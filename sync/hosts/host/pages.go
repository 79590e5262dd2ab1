package host

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Limits on lists that users can make arbitrarily long.
const (
	maxPullRequests = 1000
	maxComments     = 2000
	maxReviews      = 1000
)

// readAllPages calls read for each page until it returns 0 as the next page. It returns ErrTooLarge for more than maxItems
// items, or if the pagination makes no progress.
func readAllPages[T any](maxItems int, read func(page int) (items []T, next int, err error)) (all []T, err error) {
	// GitLab's client panics on a list that contains null, and a host's response must not crash the service.
	defer func() {
		if recovered := recover(); recovered != nil {
			all = nil
			err = &Error{Class: ErrUnavailable, Detail: fmt.Sprintf("its response cannot be read: %v", recovered)}
		}
	}()

	for page := 1; page != 0; {
		items, next, err := read(page)
		if err != nil {
			return nil, err
		}

		all = append(all, items...)
		noProgress := next != 0 && (next <= page || len(items) == 0)
		if len(all) > maxItems || noProgress {
			return nil, &Error{Class: ErrTooLarge, Detail: fmt.Sprintf("more than %d", min(maxItems, len(all)))}
		}
		page = next
	}
	return all, nil
}

// resolveBaseCommits drops the incomplete pull requests, sorts the others by number, and sets the BaseCommit of those into the
// branch. BaseCommit stays empty if the branch no longer exists.
func resolveBaseCommits(
	ctx context.Context,
	all []PullRequest,
	branch string,
	tip func(ctx context.Context, branch string) (string, error),
) ([]PullRequest, error) {
	// GitLab, for one, lists a merge request without a head if its source branch is gone.
	isIncomplete := func(pr PullRequest) bool { return pr.Number <= 0 || !commitID.MatchString(pr.Head) || pr.Base == "" }
	all = slices.DeleteFunc(all, isIncomplete)
	slices.SortFunc(all, func(a, b PullRequest) int { return a.Number - b.Number })

	if !slices.ContainsFunc(all, func(pr PullRequest) bool { return pr.Base == branch }) {
		return all, nil
	}
	commit, err := tip(ctx, branch)
	if err != nil && !isNotFound(ctx, err) {
		return nil, err
	}

	for i := range all {
		if all[i].Base == branch {
			all[i].BaseCommit = commit
		}
	}
	return all, nil
}

// latestReviews returns each author's latest review, sorted by author. It drops zero values.
func latestReviews(all []Review) []Review {
	all = slices.DeleteFunc(all, func(r Review) bool { return r == Review{} })
	slices.SortStableFunc(all, func(a, b Review) int { return a.At.Compare(b.At) })

	latest := map[string]Review{}
	for _, r := range all {
		latest[r.Author] = r
	}
	return slices.SortedFunc(maps.Values(latest), func(a, b Review) int { return strings.Compare(a.Author, b.Author) })
}

// withoutNils removes the nulls that a host may put into a list.
func withoutNils[T any](all []*T) []*T {
	return slices.DeleteFunc(all, func(p *T) bool { return p == nil })
}

// convertAll converts each element of all that is not nil.
func convertAll[From, To any](all []*From, convertOne func(*From) To) []To {
	var out []To
	for _, from := range withoutNils(all) {
		out = append(out, convertOne(from))
	}
	return out
}

// commentsSince returns the comments that were created or edited at or after since, oldest first. It drops zero values.
func commentsSince(all []Comment, since time.Time) []Comment {
	all = slices.DeleteFunc(all, func(c Comment) bool { return c == Comment{} || c.At.Before(since) })
	slices.SortStableFunc(all, func(a, b Comment) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.ID, b.ID)) })
	return all
}
