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

// A forge is the API client for one repository on one kind of host. List methods return one page and the number of the next,
// which is 0 after the last. Items to ignore are returned as zero values. Logic that all hosts share is in [hostedRepo].
type forge interface {
	postStatus(ctx context.Context, s commitstatus.Status) error
	listPullRequests(ctx context.Context, page int) (all []PullRequest, next int, err error)
	// branchTip returns the commit that a branch points to.
	branchTip(ctx context.Context, branch string) (string, error)
	requiresStatus(ctx context.Context, branch, status string) (bool, error)
	// findMergedPullRequest returns the pull request that merged a commit into a branch, or the zero value if none did.
	findMergedPullRequest(ctx context.Context, branch, commit string) (PullRequest, error)

	// currentUser returns the login that our comments appear under.
	currentUser(ctx context.Context) (string, error)
	listComments(ctx context.Context, number int, since time.Time, page int) (all []Comment, next int, err error)
	createComment(ctx context.Context, number int, body string) error
	editComment(ctx context.Context, number int, id int64, body string) error
	deleteComment(ctx context.Context, number int, id int64) error

	listReviews(ctx context.Context, number, page int) (all []Review, next int, err error)
	userRole(ctx context.Context, user string) (Role, error)
	// findTeam returns the function that looks up the members of a team, or ErrNotFound.
	findTeam(ctx context.Context, team string) (memberLookup, error)
}

// A memberLookup reports whether a user is in a team. It may fail with ErrNotFound for one who is not.
type memberLookup func(user string) (bool, error)

// hostedRepo implements [Host] on top of a [forge]. It adds pagination, validation and error wrapping.
type hostedRepo struct {
	address
	forge
}

var (
	// userName matches the user names that hosts allow. Some client libraries put names into URL paths without escaping them.
	userName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,254}(\[bot\])?$`)
	commitID = regexp.MustCompile(`^[0-9a-f]{40}$`)
)

// pullRequestTerm returns the host's word for a pull request, for messages.
func (h hostedRepo) pullRequestTerm() string { return h.provider.info().pullRequestTerm }

func (h hostedRepo) Post(ctx context.Context, s commitstatus.Status) error {
	s, err := s.Normalize()
	if err != nil {
		return err
	}

	err = h.wrapError(ctx, "post a status", h.postStatus(ctx, s))
	if errors.Is(err, ErrRejected) { // tells the queue of commit statuses not to retry
		return fmt.Errorf("%w: %w", commitstatus.ErrRejected, err)
	}
	return err
}

func (h hostedRepo) PullRequests(ctx context.Context) ([]PullRequest, error) {
	all, err := readAllPages(maxPullRequests, func(page int) ([]PullRequest, int, error) { return h.listPullRequests(ctx, page) })
	if errors.Is(err, ErrNotFound) {
		return nil, fmt.Errorf("%w; %s", h.wrapError(ctx, "list "+h.pullRequestTerm()+"s", err), movedHint)
	}
	if err == nil {
		all, err = resolveBaseCommits(ctx, all, h.branchTip)
	}
	return all, h.wrapError(ctx, "list "+h.pullRequestTerm()+"s", err)
}

func (h hostedRepo) RequiresStatus(ctx context.Context, branch, status string) (bool, error) {
	required, err := h.requiresStatus(ctx, branch, status)
	if errors.Is(err, errors.ErrUnsupported) {
		return false, err
	}
	return required, h.wrapError(ctx, "read the protection of the branch "+branch, err)
}

func (h hostedRepo) Merged(ctx context.Context, branch, commit string) (pr PullRequest, err error) {
	if commitID.MatchString(commit) {
		pr, err = h.findMergedPullRequest(ctx, branch, commit)
	}
	if err == nil && pr.Number == 0 {
		err = &Error{Class: ErrNotFound, Detail: "no pull request brought it"}
	}
	return pr, h.wrapError(ctx, fmt.Sprintf("find the pull request that brought commit %.10s", commit), err)
}

// UpsertComment posts a named comment on a pull request, or edits it in place if this account has already posted it.
func (h hostedRepo) UpsertComment(ctx context.Context, number int, sticky StickyComment) error {
	return h.wrapError(ctx, fmt.Sprintf("comment on %s %d", h.pullRequestTerm(), number), h.upsertComment(ctx, number, sticky))
}

func (h hostedRepo) Comments(ctx context.Context, number int, since time.Time) ([]Comment, error) {
	all, err := readAllPages(maxComments, func(page int) ([]Comment, int, error) { return h.listComments(ctx, number, since, page) })
	return commentsSince(all, since), h.wrapError(ctx, fmt.Sprintf("read the comments of %s %d", h.pullRequestTerm(), number), err)
}

func (h hostedRepo) Reviews(ctx context.Context, number int) ([]Review, error) {
	all, err := readAllPages(maxReviews, func(page int) ([]Review, int, error) { return h.listReviews(ctx, number, page) })
	return latestReviews(all), h.wrapError(ctx, fmt.Sprintf("read the reviews of %s %d", h.pullRequestTerm(), number), err)
}

// Role returns a user's permission level in the repository, or None for an invalid or unknown user name.
func (h hostedRepo) Role(ctx context.Context, user string) (Role, error) {
	if !userName.MatchString(user) {
		return None, nil
	}
	role, err := h.userRole(ctx, user)
	return ignoreNotFound(ctx, h.address, role, "read what "+printable.Shorten(user, maxDetail)+" may do", err)
}

func (h hostedRepo) TeamMembers(ctx context.Context, team string, users []string) ([]string, error) {
	operation := "read who is in the team " + printable.Shorten(team, maxDetail)
	if !isValidTeamPath(team) {
		return nil, h.wrapError(ctx, operation, &Error{Class: ErrNotFound})
	}

	// The hosts give the same answer for a user who is not a member and for a hidden team, so the team is read first.
	lookUp, err := h.findTeam(ctx, team)
	if err != nil {
		return nil, h.wrapError(ctx, operation, err)
	}

	var members []string
	for _, user := range users {
		if !userName.MatchString(user) {
			continue
		}

		isMember, err := lookUp(user)
		if isMember, err = ignoreNotFound(ctx, h.address, isMember, operation, err); err != nil {
			return nil, err
		}
		if isMember {
			members = append(members, user)
		}
	}
	return members, nil
}

// isValidTeamPath reports whether team consists of valid names, at most 20 as in GitLab's nested groups. Some client
// libraries put it into URL paths without escaping it.
func isValidTeamPath(team string) bool {
	parts := strings.Split(team, "/")
	return len(parts) <= 20 && !slices.ContainsFunc(parts, func(part string) bool { return !userName.MatchString(part) })
}
