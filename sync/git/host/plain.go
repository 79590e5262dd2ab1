package host

import (
	"context"

	"github.com/quorate/quorate/sync/git/commitstatus"
)

// ErrNoPullRequests is the answer to any question about a pull request on plain Git. It wraps [ErrNotFound].
var ErrNoPullRequests error = &Error{Class: ErrNotFound, Detail: "plain Git has no pull requests"}

// plainGit is the [StatusHost] of a repository without a host API.
type plainGit struct{ commitstatus.Poster }

func (plainGit) String() string { return "plain Git" }

func (plainGit) States(context.Context, string) (map[string]commitstatus.State, error) {
	return nil, nil
}
