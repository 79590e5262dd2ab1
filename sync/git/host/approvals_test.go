package host

import (
	"context"
	"testing"
	"time"
)

// hostOfWriters gives everyone but cleo write access.
type hostOfWriters struct{ Host }

func (hostOfWriters) Role(_ context.Context, user string) (Role, error) {
	if user == "cleo" {
		return Read, nil
	}
	return Write, nil
}

func TestWhyAnApprovalDoesNotCount(t *testing.T) {
	pr := PullRequest{Author: "eve", Head: "head", MergedAt: time.Date(2026, time.March, 2, 12, 0, 0, 0, time.UTC)}

	for want, review := range map[string]Review{
		"":                         {Author: "ada", Commit: "head", At: pr.MergedAt},
		"the author":               {Author: "Eve", Commit: "head"},
		"a bot":                    {Author: "renovate[bot]", Commit: "head"},
		"no write access":          {Author: "cleo", Commit: "head"},
		"earlier commit":           {Author: "ada", Commit: "earlier"},
		"approved after the merge": {Author: "ada", Commit: "head", At: pr.MergedAt.Add(time.Minute)},
	} {
		if got, err := CheckApproval(t.Context(), hostOfWriters{}, pr, review); got != want || err != nil {
			t.Errorf("CheckApproval(%+v) = %q, %v; want %q", review, got, err, want)
		}
	}
}
