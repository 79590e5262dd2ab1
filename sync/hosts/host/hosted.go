package host

import (
	"cmp"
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
// That includes wrapping errors, so a forge returns those of its client library as they are.
type forge interface {
	postStatus(ctx context.Context, s commitstatus.Status) error
	listStatuses(ctx context.Context, commit string, page int) (all []shownStatus, next int, err error)
	listPullRequests(ctx context.Context, page int) (all []PullRequest, next int, err error)
	getPullRequest(ctx context.Context, number int) (PullRequest, error)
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
	// listTeamMembers returns the logins of a team's direct members, or ErrNotFound.
	listTeamMembers(ctx context.Context, team string, page int) (all []string, next int, err error)
}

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

// describePullRequest returns a text such as "merge request 7".
func (h hostedRepo) describePullRequest(number int) string {
	return fmt.Sprintf("%s %d", h.pullRequestTerm(), number)
}

func (h hostedRepo) Post(ctx context.Context, status commitstatus.Status) error {
	status, err := status.Normalize()
	if err != nil {
		return err
	}

	if err := h.postStatus(ctx, status); err != nil {
		err = h.wrapError(ctx, "post a status", err)
		if errors.Is(err, ErrRejected) { // tells the queue of commit statuses not to retry
			return fmt.Errorf("%w: %w", commitstatus.ErrRejected, err)
		}
		return err
	}
	return nil
}

// A shownStatus is a status as the host lists it. A later one has a higher ID.
type shownStatus struct {
	id      int64
	context string
	state   commitstatus.State
}

// maxStatuses bounds the statuses of one commit that are read. Gitea also lists those that have been replaced.
const maxStatuses = 5000

func (h hostedRepo) States(ctx context.Context, commit string) (map[string]commitstatus.State, error) {
	all, err := readAllPages(maxStatuses, func(page int) ([]shownStatus, int, error) { return h.listStatuses(ctx, commit, page) })
	if err != nil {
		return nil, h.wrapError(ctx, "read the statuses of a commit", err)
	}

	slices.SortFunc(all, func(a, b shownStatus) int { return cmp.Compare(a.id, b.id) })
	states := map[string]commitstatus.State{}
	for _, status := range all {
		states[status.context] = status.state
	}
	return states, nil
}

func (h hostedRepo) PullRequests(ctx context.Context, branch string) ([]PullRequest, error) {
	operation := "list " + h.pullRequestTerm() + "s"
	all, err := readAllPages(maxPullRequests, func(page int) ([]PullRequest, int, error) {
		return h.listPullRequests(ctx, page)
	})
	if errors.Is(err, ErrNotFound) {
		return nil, fmt.Errorf("%w; %s", h.wrapError(ctx, operation, err), movedHint)
	}
	if err != nil {
		return nil, h.wrapError(ctx, operation, err)
	}

	all, err = resolveBaseCommits(ctx, all, branch, h.branchTip)
	if err != nil {
		return nil, h.wrapError(ctx, operation, err)
	}
	return all, nil
}

func (h hostedRepo) PullRequest(ctx context.Context, number int) (PullRequest, error) {
	pr, err := h.getPullRequest(ctx, number)
	return pr, h.wrapError(ctx, "read "+h.describePullRequest(number), err)
}

func (h hostedRepo) RequiresStatus(ctx context.Context, branch, status string) (bool, error) {
	required, err := h.requiresStatus(ctx, branch, status)
	if errors.Is(err, errors.ErrUnsupported) {
		return false, err
	}
	if err != nil {
		return false, h.wrapError(ctx, "read the protection of the branch "+branch, err)
	}
	return required, nil
}

func (h hostedRepo) Merged(ctx context.Context, branch, commit string) (PullRequest, error) {
	operation := fmt.Sprintf("find the pull request that merged commit %.10s", commit)
	notFound := &Error{Class: ErrNotFound, Detail: "no pull request merged it"}
	if !commitID.MatchString(commit) {
		return PullRequest{}, h.wrapError(ctx, operation, notFound)
	}

	pr, err := h.findMergedPullRequest(ctx, branch, commit)
	if err != nil {
		return PullRequest{}, h.wrapError(ctx, operation, err)
	}
	if pr.Number == 0 {
		return PullRequest{}, h.wrapError(ctx, operation, notFound)
	}
	return pr, nil
}

func (h hostedRepo) Comments(ctx context.Context, number int, since time.Time) ([]Comment, error) {
	all, err := readAllPages(maxComments, func(page int) ([]Comment, int, error) {
		return h.listComments(ctx, number, since, page)
	})
	if err != nil {
		return nil, h.wrapError(ctx, "read the comments of "+h.describePullRequest(number), err)
	}
	return commentsSince(all, since), nil
}

func (h hostedRepo) Reviews(ctx context.Context, number int) ([]Review, error) {
	all, err := readAllPages(maxReviews, func(page int) ([]Review, int, error) {
		return h.listReviews(ctx, number, page)
	})
	if err != nil {
		return nil, h.wrapError(ctx, "read the reviews of "+h.describePullRequest(number), err)
	}
	return latestReviews(all), nil
}

// Role returns a user's permission level in the repository, or None for an invalid or unknown user name.
func (h hostedRepo) Role(ctx context.Context, user string) (Role, error) {
	if !userName.MatchString(user) {
		return None, nil
	}

	role, err := h.userRole(ctx, user)
	if isNotFound(ctx, err) {
		return None, nil
	}
	if err != nil {
		return None, h.wrapError(ctx, "read the permissions of "+printable.Shorten(user, maxDetail), err)
	}
	return role, nil
}

// maxTeamMembers bounds how many members of a team are read.
const maxTeamMembers = 5000

func (h hostedRepo) TeamMembers(ctx context.Context, team string) ([]string, error) {
	operation := "read who is in the team " + printable.Shorten(team, maxDetail)
	if !isValidTeamPath(team) {
		return nil, h.wrapError(ctx, operation, &Error{Class: ErrNotFound})
	}

	members, err := readAllPages(maxTeamMembers, func(page int) ([]string, int, error) { return h.listTeamMembers(ctx, team, page) })
	return slices.DeleteFunc(members, func(login string) bool { return login == "" }), h.wrapError(ctx, operation, err)
}

// isValidTeamPath reports whether team consists of valid names, at most 20 as in GitLab's nested groups. Some client
// libraries put it into URL paths without escaping it.
func isValidTeamPath(team string) bool {
	parts := strings.Split(team, "/")
	isInvalid := func(part string) bool { return !userName.MatchString(part) }
	return len(parts) <= 20 && !slices.ContainsFunc(parts, isInvalid)
}
