package host

import (
	"context"
	"slices"
	"testing"
	"time"
)

type hostOfWriters struct{ Host }

func (hostOfWriters) Role(context.Context, string) (Role, error) { return Write, nil }

func TestAnApprovalAfterTheMergeDoesNotCount(t *testing.T) {
	pr := PullRequest{MergedAt: time.Date(2026, time.March, 2, 12, 0, 0, 0, time.UTC)}
	reviews := []Review{
		{Author: "ada", Approved: true, At: pr.MergedAt},
		{Author: "bob", Approved: true, At: pr.MergedAt.Add(time.Minute)},
	}

	got, err := ApproversAmong(t.Context(), hostOfWriters{}, pr, reviews)
	if err != nil || !slices.Equal(got, []string{"ada"}) {
		t.Errorf("ApproversAmong() = %v, %v; want only ada", got, err)
	}
}
