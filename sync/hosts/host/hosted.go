package host

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// A forge is a make of host with pull requests: what it answers, page by page and with what of it counts for nothing as
// a zero value. Everything that is the same for all of them is [hosted]'s.
type forge interface {
	post(ctx context.Context, s commitstatus.Status) error
	pullRequests(ctx context.Context, page int) (all []PullRequest, next int, err error)
	// tip is the commit that a branch is at.
	tip(ctx context.Context, branch string) (string, error)
	// merged is the pull request that brought a commit to a branch, zero if none did.
	merged(ctx context.Context, branch, commit string) (PullRequest, error)
	// pullRequestsFrom lists, newest first and in any state, at least those of the author from a branch. Those of other
	// branches are left out or zero.
	pullRequestsFrom(ctx context.Context, author, branch string, page int) (all []OwnPullRequest, next int, err error)
	createPullRequest(ctx context.Context, base, branch string, text Description) (number int, err error)
	editPullRequest(ctx context.Context, number int, text Description, closeIt bool) error

	// me is the name that our comments bear.
	me(ctx context.Context) (string, error)
	comments(ctx context.Context, number int, since time.Time, page int) (all []Comment, next int, err error)
	write(ctx context.Context, number int, body string) error
	edit(ctx context.Context, number int, id int64, body string) error
	remove(ctx context.Context, number int, id int64) error

	reviews(ctx context.Context, number, page int) (all []Review, next int, err error)
	role(ctx context.Context, user string) (Role, error)
	inTeam(ctx context.Context, team, user string) (bool, error)
}

// hosted is a repository on a host with pull requests.
type hosted struct {
	address
	forge
}

// Teams is the part of a host with organizations that knows who is in their teams.
type Teams interface {
	// InTeam reports whether a user is in a team: org/team on GitHub and Gitea, the path of a group on GitLab. A team
	// that the host does not know, or does not show to us, has no members; the error is ErrRefused where the host says
	// that it does not show it.
	InTeam(ctx context.Context, team, user string) (bool, error)
}

var (
	// userName is what the hosts allow. Their clients put names into paths, some as they are.
	userName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,254}(\[bot\])?$`)
	commitID = regexp.MustCompile(`^[0-9a-f]{40}$`)
)

// proposal is what the host calls a pull request.
func (h hosted) proposal() string { return h.maker.about().proposal }

func (h hosted) Post(ctx context.Context, s commitstatus.Status) error {
	s, err := s.Normal()
	if err != nil {
		return err
	}
	err = h.failed(ctx, "post a status", h.post(ctx, s))
	if errors.Is(err, ErrRejected) { // so that it is not tried for ever
		return fmt.Errorf("%w: %w", commitstatus.ErrRejected, err)
	}
	return err
}

func (h hosted) PullRequests(ctx context.Context) ([]PullRequest, error) {
	all, err := pages(maxPullRequests, func(page int) ([]PullRequest, int, error) { return h.pullRequests(ctx, page) })
	if err == nil {
		all, err = complete(ctx, all, h.tip)
	}
	return all, h.failed(ctx, "list "+h.proposal()+"s", err)
}

// Merged is the pull request that brought a commit to a branch; ErrNotFound if none did.
func (h hosted) Merged(ctx context.Context, branch, commit string) (pr PullRequest, err error) {
	if commitID.MatchString(commit) {
		pr, err = h.merged(ctx, branch, commit)
	}
	if err == nil && pr.Number == 0 {
		err = &Error{Class: ErrNotFound, Detail: "no pull request brought it"}
	}
	return pr, h.failed(ctx, fmt.Sprintf("find the pull request that brought commit %.10s", commit), err)
}

// Keep edits our comment in place.
func (h hosted) Keep(ctx context.Context, number int, r StickyComment) error {
	return h.failed(ctx, fmt.Sprintf("comment on %s %d", h.proposal(), number), h.keep(ctx, number, r))
}

func (h hosted) Comments(ctx context.Context, number int, since time.Time) ([]Comment, error) {
	all, err := pages(maxComments, func(page int) ([]Comment, int, error) { return h.comments(ctx, number, since, page) })
	return ordered(all, since), h.failed(ctx, fmt.Sprintf("read the comments of %s %d", h.proposal(), number), err)
}

func (h hosted) Reviews(ctx context.Context, number int) ([]Review, error) {
	all, err := pages(maxReviews, func(page int) ([]Review, int, error) { return h.reviews(ctx, number, page) })
	return lastWords(all), h.failed(ctx, fmt.Sprintf("read the reviews of %s %d", h.proposal(), number), err)
}

// Role gives an unknown user no rights, and neither does InTeam.
func (h hosted) Role(ctx context.Context, user string) (Role, error) {
	if !userName.MatchString(user) {
		return None, nil
	}
	role, err := h.role(ctx, user)
	return orNothing(ctx, h.address, role, "read what "+printable.Shorten(user, maxDetail)+" may do", err)
}

func (h hosted) InTeam(ctx context.Context, team, user string) (bool, error) {
	if !teamPath(team) || !userName.MatchString(user) {
		return false, nil
	}
	in, err := h.inTeam(ctx, team, user)
	return orNothing(ctx, h.address, in, "read who is in the team "+printable.Shorten(team, maxDetail), err)
}

// teamPath is what the hosts allow, and GitLab's groups are nested, at most 20 deep. Clients put it into paths,
// some as it is.
func teamPath(team string) bool {
	parts := strings.Split(team, "/")
	return len(parts) <= 20 && !slices.ContainsFunc(parts, func(part string) bool { return !userName.MatchString(part) })
}
