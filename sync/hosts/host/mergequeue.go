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
	match := mergeGroupName.FindStringSubmatch(name)
	if !found || match == nil {
		return 0, false
	}
	number, err := strconv.Atoi(match[1])
	return number, err == nil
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

	groups, err := queue.listMergeGroups(ctx, branch)
	if err == nil {
		groups, err = resolveBaseCommits(ctx, groups, h.branchTip)
	}
	return ignoreNotFound(ctx, h.address, groups, "list merge groups", err)
}
