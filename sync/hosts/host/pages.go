package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// How much is read of what users can make as long as they like.
const (
	maxPullRequests = 1000
	maxComments     = 2000
	maxReviews      = 1000
)

// pages reads page after page until the host names no next one. Reading more than most items is
// ErrTooLarge; so is a host that sends us in circles.
func pages[T any](most int, read func(page int) (items []T, next int, err error)) (all []T, err error) {
	// GitLab's client panics on a list with a null in it, and what a host answers must not bring us down.
	defer func() {
		if what := recover(); what != nil {
			all = nil
			err = &Error{Class: ErrUnavailable, Detail: fmt.Sprintf("its answer cannot be read: %v", what)}
		}
	}()
	for page := 1; page != 0; {
		items, next, err := read(page)
		if err != nil {
			return nil, err
		}
		all = append(all, items...)
		if len(all) > most || (next != 0 && (next <= page || len(items) == 0)) {
			return nil, &Error{Class: ErrTooLarge, Detail: fmt.Sprintf("more than %d", min(most, len(all)))}
		}
		page = next
	}
	return all, nil
}

// complete looks up the tip of each base once, and refuses what is no pull request. A base that is gone
// leaves BaseCommit empty.
func complete(ctx context.Context, all []PullRequest, tip func(ctx context.Context, branch string) (string, error)) ([]PullRequest, error) {
	tips := map[string]string{}
	for i := range all {
		pr := &all[i]
		if pr.Number <= 0 || !commitID.MatchString(pr.Head) || pr.Base == "" {
			return nil, &Error{Class: ErrUnavailable, Detail: fmt.Sprintf("pull request %d has no head or no base", pr.Number)}
		}
		if _, known := tips[pr.Base]; !known {
			commit, err := tip(ctx, pr.Base)
			if err != nil && !errors.Is(classed(ctx, err), ErrNotFound) {
				return nil, err
			}
			tips[pr.Base] = commit
		}
		pr.BaseCommit = tips[pr.Base]
	}
	slices.SortFunc(all, func(a, b PullRequest) int { return a.Number - b.Number })
	return all, nil
}

// lastWords keeps each author's last review.
func lastWords(all []Review) []Review {
	all = slices.DeleteFunc(all, func(r Review) bool { return r == Review{} })
	slices.SortStableFunc(all, func(a, b Review) int { return a.At.Compare(b.At) })
	last := map[string]Review{}
	for _, r := range all {
		last[r.Author] = r
	}
	return slices.SortedFunc(maps.Values(last), func(a, b Review) int { return strings.Compare(a.Author, b.Author) })
}

// present leaves out the nulls that a host may put into a list.
func present[T any](all []*T) []*T {
	return slices.DeleteFunc(all, func(p *T) bool { return p == nil })
}

func convert[From, To any](all []*From, one func(*From) To) []To {
	var out []To
	for _, from := range present(all) {
		out = append(out, one(from))
	}
	return out
}

// ordered is what was made or edited since, oldest first.
func ordered(all []Comment, since time.Time) []Comment {
	all = slices.DeleteFunc(all, func(c Comment) bool { return c == Comment{} || c.At.Before(since) })
	slices.SortStableFunc(all, func(a, b Comment) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.ID, b.ID)) })
	return all
}
