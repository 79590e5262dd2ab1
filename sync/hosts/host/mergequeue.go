package host

import (
	"context"
	"regexp"
	"strconv"
	"strings"
)

// mergeQueuePrefix begins the temporary branches of GitHub's merge queue:
// https://docs.github.com/en/repositories/configuring-branches-and-merges-in-your-repository/configuring-pull-request-merges/managing-a-merge-queue
const mergeQueuePrefix = "refs/heads/gh-readonly-queue/"

var mergeGroupName = regexp.MustCompile(`^pr-([1-9][0-9]{0,8})-[0-9a-f]+$`)

// ParseMergeGroup returns the number of the last pull request in a merge group, if ref is one for the branch.
func ParseMergeGroup(ref, branch string) (number int, ok bool) {
	name, found := strings.CutPrefix(ref, mergeQueuePrefix+branch+"/")
	if !found {
		return 0, false
	}
	match := mergeGroupName.FindStringSubmatch(name)
	if match == nil {
		return 0, false
	}

	number, err := strconv.Atoi(match[1])
	if err != nil {
		return 0, false
	}
	return number, true
}

// mergeQueue is implemented by the API client of a Git host whose merge queue creates commits that need their own statuses.
type mergeQueue interface {
	listMergeGroups(ctx context.Context, branch string) ([]PullRequest, error)
}

func (h hostedRepo) MergeGroups(ctx context.Context, branch string) ([]PullRequest, error) {
	queue, ok := h.forge.(mergeQueue)
	if !ok {
		return nil, nil
	}

	const operation = "list merge groups"
	groups, err := queue.listMergeGroups(ctx, branch)
	if isNotFound(ctx, err) {
		return nil, nil // some servers cannot list refs
	}
	if err != nil {
		return nil, h.wrapError(ctx, operation, err)
	}

	groups, err = resolveBaseCommits(ctx, groups, branch, h.branchTip)
	if err != nil {
		return nil, h.wrapError(ctx, operation, err)
	}
	return groups, nil
}
