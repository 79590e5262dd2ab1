package host

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestEndlessPaginationIsAnError(t *testing.T) {
	for name, next := range map[string]func(page int) int{
		"back": func(page int) int { return page - 2 }, "the same": func(page int) int { return page },
		"below zero": func(int) int { return -1 }, "for ever": func(page int) int { return page + 1 },
	} {
		calls := 0
		_, err := readAllPages(100, func(page int) ([]int, int, error) {
			calls++
			return []int{page}, next(page), nil
		})
		if !errors.Is(err, ErrTooLarge) || calls > 101 {
			t.Errorf("%s: got %d calls and error %v, want at most 101 calls and ErrTooLarge", name, calls, err)
		}
	}
	_, err := readAllPages(100, func(page int) ([]int, int, error) { return nil, page + 1, nil })
	if !errors.Is(err, ErrTooLarge) {
		t.Errorf("endless empty pages: error = %v, want ErrTooLarge", err)
	}
}

func TestOnlyEachReviewersLatestReviewCounts(t *testing.T) {
	at := func(minute int) Review {
		return Review{Author: "ada", At: minutesPastNoon(minute), Approved: minute == 2}
	}
	got := latestReviews([]Review{at(3), at(1), at(2), {Author: "aaron", At: minutesPastNoon(1), Approved: true}})
	if len(got) != 2 || got[0].Author != "aaron" || got[1].Approved {
		t.Errorf("latestReviews() = %+v, want aaron's review, then ada's latest, which is not an approval", got)
	}
}

func TestDeletedBaseBranchIsNotAnOutage(t *testing.T) {
	pulls := func() []PullRequest {
		return []PullRequest{{Number: 7, Head: strings.Repeat("a", 40), Base: "main"}, {Number: 3, Head: strings.Repeat("b", 40), Base: "main"}}
	}
	calls := 0
	branchTip := func(commit string, err error) func(context.Context, string) (string, error) {
		return func(context.Context, string) (string, error) { calls++; return commit, err }
	}
	all, err := resolveBaseCommits(t.Context(), pulls(), "main", branchTip("c", nil))
	if err != nil || calls != 1 || all[0].Number != 3 || all[1].BaseCommit != "c" {
		t.Errorf("got %d calls and %+v, %v; want 1 call and sorted pull requests with their base commit", calls, all, err)
	}
	all, err = resolveBaseCommits(t.Context(), pulls(), "main", branchTip("", &Error{Class: ErrNotFound}))
	if err != nil || len(all) != 2 || all[0].BaseCommit != "" {
		t.Errorf("deleted base branch: got %+v, %v; want both pull requests without a base commit", all, err)
	}
	if _, err = resolveBaseCommits(t.Context(), pulls(), "main", branchTip("", &Error{Class: ErrUnavailable})); !errors.Is(err, ErrUnavailable) {
		t.Errorf("unavailable host: error = %v, want ErrUnavailable", err)
	}
}

func minutesPastNoon(minute int) time.Time { return time.Date(2026, 3, 1, 12, minute, 0, 0, time.UTC) }
