package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/commitstatus"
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
	protection(ctx context.Context, branch string) (Protection, error)
	// listRetargets returns the times at which a pull request got another base branch.
	listRetargets(ctx context.Context, number, page int) (all []time.Time, next int, err error)
	// findMergedPullRequest returns the pull request that merged a commit into a branch, or the zero value if none did.
	findMergedPullRequest(ctx context.Context, branch, commit string) (PullRequest, error)

	// currentUser returns the login that our comments appear under.
	currentUser(ctx context.Context) (string, error)
	listComments(ctx context.Context, number, page int) (all []Comment, next int, err error)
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
	return all, h.wrapError(ctx, operation, err)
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

func (h hostedRepo) Comments(ctx context.Context, number int) ([]Comment, error) {
	all, err := readAllPages(maxComments, func(page int) ([]Comment, int, error) {
		return h.listComments(ctx, number, page)
	})
	if err != nil {
		return nil, h.wrapError(ctx, "read the comments of "+h.describePullRequest(number), err)
	}

	all = slices.DeleteFunc(all, func(c Comment) bool { return c == Comment{} })
	slices.SortStableFunc(all, func(a, b Comment) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.ID, b.ID)) })
	return all, nil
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

	number, _ = strconv.Atoi(match[1]) // nine digits always parse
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
	return groups, h.wrapError(ctx, operation, err)
}

// Limits on lists that users can make arbitrarily long.
const (
	maxPullRequests = 1000
	maxComments     = 2000
	maxReviews      = 1000
)

// readAllPages calls read for each page until it returns 0 as the next page. It returns ErrTooLarge for more than maxItems
// items, or if the pagination makes no progress.
func readAllPages[T any](maxItems int, read func(page int) (items []T, next int, err error)) (all []T, err error) {
	// GitLab's client panics on a list that contains null, and a host's response must not crash the service.
	defer func() {
		if recovered := recover(); recovered != nil {
			all = nil
			err = &Error{Class: ErrUnavailable, Detail: fmt.Sprintf("its response cannot be read: %v", recovered)}
		}
	}()

	for page := 1; page != 0; {
		items, next, err := read(page)
		if err != nil {
			return nil, err
		}

		all = append(all, items...)
		noProgress := next != 0 && (next <= page || len(items) == 0)
		if len(all) > maxItems || noProgress {
			return nil, &Error{Class: ErrTooLarge, Detail: fmt.Sprintf("more than %d", min(maxItems, len(all)))}
		}
		page = next
	}
	return all, nil
}

// resolveBaseCommits drops the incomplete pull requests, sorts the others by number, and sets the BaseCommit of those into the
// branch. BaseCommit stays empty if the branch no longer exists.
func resolveBaseCommits(
	ctx context.Context,
	all []PullRequest,
	branch string,
	tip func(ctx context.Context, branch string) (string, error),
) ([]PullRequest, error) {
	// GitLab, for one, lists a merge request without a head if its source branch is gone.
	isIncomplete := func(pr PullRequest) bool { return pr.Number <= 0 || !commitID.MatchString(pr.Head) || pr.Base == "" }
	all = slices.DeleteFunc(all, isIncomplete)
	slices.SortFunc(all, func(a, b PullRequest) int { return a.Number - b.Number })

	if !slices.ContainsFunc(all, func(pr PullRequest) bool { return pr.Base == branch }) {
		return all, nil
	}
	commit, err := tip(ctx, branch)
	if err != nil && !isNotFound(ctx, err) {
		return nil, err
	}

	for i := range all {
		if all[i].Base == branch {
			all[i].BaseCommit = commit
		}
	}
	return all, nil
}

// latestReviews returns each author's latest review, sorted by author. It drops zero values.
func latestReviews(all []Review) []Review {
	all = slices.DeleteFunc(all, func(r Review) bool { return r == Review{} })
	slices.SortStableFunc(all, func(a, b Review) int { return a.At.Compare(b.At) })

	latest := map[string]Review{}
	for _, r := range all {
		latest[r.Author] = r
	}
	return slices.SortedFunc(maps.Values(latest), func(a, b Review) int { return strings.Compare(a.Author, b.Author) })
}

// withoutNils removes the nulls that a host may put into a list.
func withoutNils[T any](all []*T) []*T {
	return slices.DeleteFunc(all, func(p *T) bool { return p == nil })
}

// convertAll converts each element of all that is not nil.
func convertAll[From, To any](all []*From, convertOne func(*From) To) []To {
	var out []To
	for _, from := range withoutNils(all) {
		out = append(out, convertOne(from))
	}
	return out
}
