package host

import (
	"context"
	"regexp"
	"strings"
)

// botAccountPattern matches the names that GitHub and GitLab choose for bots. A service account on GitLab can have any other.
var botAccountPattern = regexp.MustCompile(`\[bot\]$|^(project|group)_\d+_bot(_|$)|^service_account_`)

// Approvers returns the users whose approval of a pull request passes [CheckApproval].
func Approvers(ctx context.Context, h Host, pr PullRequest) (approvers []string, _ error) {
	reviews, err := h.Reviews(ctx, pr.Number)
	if err != nil {
		return nil, err
	}

	for _, review := range reviews {
		if !review.Approved {
			continue
		}

		objection, err := CheckApproval(ctx, h, pr, review)
		if err != nil {
			return nil, err
		}
		if objection == "" {
			approvers = append(approvers, review.Author)
		}
	}
	return approvers, nil
}

// CheckApproval returns why an approving review does not count, such as "no write access", or "" if it does. Any user can approve a
// pull request in a public repository.
func CheckApproval(ctx context.Context, h Host, pr PullRequest, review Review) (objection string, _ error) {
	switch {
	case strings.EqualFold(review.Author, pr.Author):
		return "the author", nil
	case review.ByBot, botAccountPattern.MatchString(review.Author):
		return "a bot", nil
	case !pr.MergedAt.IsZero() && review.At.After(pr.MergedAt):
		return "approved after the merge", nil
	case review.Commit != pr.Head:
		return "earlier commit", nil
	}

	role, err := h.Role(ctx, review.Author)
	if err != nil {
		return "", err
	}
	if role < Write {
		return "no write access", nil
	}
	return "", nil
}
