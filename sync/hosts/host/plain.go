package host

import (
	"context"
	"time"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// plain is a repository without a host around it: there is only what Git itself has.
type plain struct{ commitstatus.Poster }

func (plain) String() string { return "plain Git" }

func (plain) PullRequests(context.Context) ([]PullRequest, error) { return nil, nil }

func (plain) MergeGroups(context.Context, string) ([]PullRequest, error) { return nil, nil }

func (plain) Keep(context.Context, int, StickyComment) error { return errPlain }

func (plain) StickyComments(context.Context, int) (map[string]Comment, error) { return nil, errPlain }

func (plain) Comments(context.Context, int, time.Time) ([]Comment, error) { return nil, errPlain }

func (plain) Role(context.Context, string) (Role, error) { return None, nil }

func (plain) Reviews(context.Context, int) ([]Review, error) { return nil, errPlain }

var errPlain = &Error{Class: ErrNotFound, Detail: "plain Git has no pull requests"}
