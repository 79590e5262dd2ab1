package host

import (
	"context"
	"time"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// plainGit implements [Host] for a repository without a host API. It posts statuses and has no pull requests.
type plainGit struct{ commitstatus.Poster }

func (plainGit) String() string { return "plain Git" }

func (plainGit) PullRequests(context.Context, string) ([]PullRequest, error) { return nil, nil }

func (plainGit) MergeGroups(context.Context, string) ([]PullRequest, error) { return nil, nil }

func (plainGit) UpsertComment(context.Context, int, StickyComment) error { return errNoPullRequests }

func (plainGit) StickyComments(context.Context, int) (map[string]Comment, error) {
	return nil, errNoPullRequests
}

func (plainGit) Comments(context.Context, int) ([]Comment, error) { return nil, errNoPullRequests }

func (plainGit) Role(context.Context, string) (Role, error) { return None, nil }

func (plainGit) States(context.Context, string) (map[string]commitstatus.State, error) {
	return nil, nil
}

func (plainGit) Reviews(context.Context, int) ([]Review, error) { return nil, errNoPullRequests }

func (plainGit) TeamMembers(context.Context, string) ([]string, error) {
	return nil, ErrNotFound
}

func (plainGit) PullRequest(context.Context, int) (PullRequest, error) {
	return PullRequest{}, errNoPullRequests
}

func (plainGit) Merged(context.Context, string, string) (PullRequest, error) {
	return PullRequest{}, errNoPullRequests
}

func (plainGit) Retargeted(context.Context, int) (time.Time, error) {
	return time.Time{}, errNoPullRequests
}

func (plainGit) Protection(context.Context, string) (Protection, error) { return Protection{}, nil }

func (plainGit) RequiresStatus(context.Context, string, string) (bool, error) { return false, nil }

var errNoPullRequests = &Error{Class: ErrNotFound, Detail: "plain Git has no pull requests"}
