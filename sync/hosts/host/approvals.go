package host

import (
	"context"
	"regexp"
	"strings"
)

// botAccountPattern matches the names of GitHub's and GitLab's bot accounts.
var botAccountPattern = regexp.MustCompile(`\[bot\]$|^(project|group)_\d+_bot(_|$)`)

// Approvers reads the reviews of a pull request, and returns the result of [ApproversAmong].
func Approvers(ctx context.Context, h Host, pr PullRequest) ([]string, error) {
	reviews, err := h.Reviews(ctx, pr.Number)
	if err != nil {
		return nil, err
	}
	return ApproversAmong(ctx, h, pr, reviews)
}

// ApproversAmong returns the authors of the reviews that approve the head of a pull request. It leaves out its author, bots, and
// users without write access, because any user can approve a pull request in a public repository.
func ApproversAmong(ctx context.Context, h Host, pr PullRequest, reviews []Review) ([]string, error) {
	var approvers []string
	for _, r := range reviews {
		isAfterMerge := !pr.MergedAt.IsZero() && r.At.After(pr.MergedAt)
		if isAfterMerge || !r.Approved || r.Commit != pr.Head {
			continue
		}
		if strings.EqualFold(r.Author, pr.Author) || botAccountPattern.MatchString(r.Author) {
			continue
		}

		role, err := h.Role(ctx, r.Author)
		if err != nil {
			return nil, err
		}
		if role >= Write {
			approvers = append(approvers, r.Author)
		}
	}
	return approvers, nil
}
