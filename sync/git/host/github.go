package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/go-github/v88/github"

	"github.com/quorate/quorate/sync/git/commitstatus"
)

type gitHubProvider struct{}

// info returns GitHub's static properties. It takes the comment limit from GitHub's error "Body is too long (maximum is 65536
// characters)".
func (gitHubProvider) info() providerInfo {
	return providerInfo{
		kind:            GitHub,
		name:            "GitHub",
		pullRequestTerm: "pull request",
		domains:         []string{"github.com"},
		maxCommentBytes: 65536,
		gitUser:         "x-access-token",
	}
}

// apiURL returns the root of the REST API for a web URL. It follows
// https://docs.github.com/en/rest/using-the-rest-api/getting-started-with-the-rest-api and, for ghe.com,
// https://docs.github.com/en/enterprise-cloud@latest/admin/data-residency.
func (gitHubProvider) apiURL(web *url.URL) *url.URL {
	if name := strings.ToLower(web.Host); name == "github.com" || strings.HasSuffix(name, ".ghe.com") {
		return &url.URL{Scheme: "https", Host: "api." + name, Path: "/"}
	}
	return web.JoinPath("api/v3/")
}

func (gitHubProvider) newForge(addr address, cred credential) (forge, error) {
	api := addr.apiURL().String()
	client, err := github.NewClient(
		github.WithURLs(&api, nil),
		github.WithHTTPClient(addr.newHTTPClient(cred)),
		github.WithDisableRateLimitCheck(),
	)
	if err != nil {
		return nil, err
	}

	owner, name, _ := strings.Cut(addr.path, "/")
	app, _ := cred.(*installation) // nil for a token file
	return &gitHub{owner: owner, name: name, client: client, app: app}, nil
}

// webhookProof reads the signature header; see
// https://docs.github.com/en/webhooks/using-webhooks/validating-webhook-deliveries.
func (gitHubProvider) webhookProof(header http.Header, secret string) (Proof, bool) {
	signature, prefixed := strings.CutPrefix(header.Get("X-Hub-Signature-256"), "sha256=")
	if !prefixed {
		return Proof{}, false
	}
	return parseHexSignature(signature, secret)
}

func (gitHubProvider) parseWebhook(header http.Header, body []byte) (WebhookEvent, error) {
	return parseGitHubStyleEvent(header.Get("X-GitHub-Event"), body)
}

// gitHub is the API client for one repository on github.com, GitHub Enterprise Cloud or GitHub Enterprise Server.
type gitHub struct {
	owner, name string
	client      *github.Client
	app         *installation // nil if a token file is used
	// noRefsUntil is the Unix time until which merge groups are not listed. A server that cannot list refs answers 404, and
	// each such request counts against the rate limit.
	noRefsUntil atomic.Int64
}

// gitHubPageSize is below GitHub's maximum, because each item may have a text of 65,536 characters.
const gitHubPageSize = 30

func gitHubOptions(page int) github.ListOptions {
	return github.ListOptions{Page: page, PerPage: gitHubPageSize}
}

func nextGitHubPage(resp *github.Response, page, items int) int {
	if resp == nil {
		return 0
	}
	return nextPage(resp.Response, page, resp.NextPage, items == gitHubPageSize)
}

// postStatus adds a status. GitHub shows the latest one of each context, and accepts 1000 per commit and context:
// https://docs.github.com/en/rest/commits/statuses#create-a-commit-status
func (h *gitHub) postStatus(ctx context.Context, s commitstatus.Status) error {
	status := github.RepoStatus{
		State:       new(string(s.State)), // the state names match GitHub's
		Context:     &s.Context,
		Description: &s.Description,
	}
	if s.URL != "" {
		status.TargetURL = &s.URL
	}
	_, _, err := h.client.Repositories.CreateStatus(ctx, h.owner, h.name, s.Commit, status)
	return err
}

func (h *gitHub) listStatuses(ctx context.Context, commit string, page int) ([]shownStatus, int, error) {
	opts := gitHubOptions(page)
	combined, resp, err := h.client.Repositories.GetCombinedStatus(ctx, h.owner, h.name, commit, &opts)
	if err != nil {
		return nil, 0, err
	}

	convert := func(s *github.RepoStatus) shownStatus {
		return shownStatus{id: s.GetID(), context: s.GetContext(), state: commitstatus.State(s.GetState())}
	}
	return convertAll(combined.Statuses, convert), nextGitHubPage(resp, page, len(combined.Statuses)), nil
}

func (h *gitHub) listPullRequests(ctx context.Context, page int) ([]PullRequest, int, error) {
	ctx = withLenientList[github.PullRequest](ctx)
	opts := &github.PullRequestListOptions{State: "open", ListOptions: gitHubOptions(page)}
	items, resp, err := h.client.PullRequests.List(ctx, h.owner, h.name, opts)
	if err != nil {
		return nil, 0, err
	}
	return convertAll(items, convertGitHubPullRequest), nextGitHubPage(resp, page, len(items)), nil
}

// noRefsBackoff is how long a server that cannot list refs is not asked again.
const noRefsBackoff = time.Hour

// listMergeGroups lists the merge queue's branches, because the REST API has no list of merge groups. The response is not
// paginated: https://docs.github.com/en/rest/git/refs#list-matching-references
func (h *gitHub) listMergeGroups(ctx context.Context, branch string) ([]PullRequest, error) {
	if time.Now().Unix() < h.noRefsUntil.Load() {
		return nil, nil
	}

	refs, _, err := h.client.Git.ListMatchingRefs(ctx, h.owner, h.name, mergeQueuePrefix+branch)
	if errors.Is(err, ErrNotFound) {
		h.noRefsUntil.Store(time.Now().Add(noRefsBackoff).Unix())
	}
	if err != nil {
		return nil, err
	}

	var groups []PullRequest
	for _, ref := range withoutNils(refs) {
		if number, ok := ParseMergeGroup(ref.GetRef(), branch); ok {
			groups = append(groups, PullRequest{
				Number:  number,
				Head:    ref.GetObject().GetSHA(),
				HeadRef: ref.GetRef(),
				Base:    branch,
			})
		}
	}
	return groups, nil
}

// convertGitHubPullRequest converts a pull request. One whose source repository was deleted counts as a fork.
func convertGitHubPullRequest(pr *github.PullRequest) PullRequest {
	return PullRequest{
		Number:  pr.GetNumber(),
		Head:    pr.GetHead().GetSHA(),
		HeadRef: fmt.Sprintf("refs/pull/%d/head", pr.GetNumber()),
		Base:    pr.GetBase().GetRef(),
		Author:  pr.GetUser().GetLogin(),
		URL:     pr.GetHTMLURL(),
		Fork:    pr.GetHead().GetRepo().GetID() != pr.GetBase().GetRepo().GetID(),
		Updated: pr.GetUpdatedAt().Time,

		DiffBase: pr.GetBase().GetSHA(),
		Closed:   pr.GetState() == "closed",
		Merged:   pr.MergedAt != nil,
		MergedBy: pr.GetMergedBy().GetLogin(),
		MergedAt: pr.GetMergedAt().Time,
	}
}

func (h *gitHub) branchTip(ctx context.Context, branch string) (string, error) {
	found, _, err := h.client.Repositories.GetBranch(ctx, h.owner, h.name, branch, maxRedirects)
	if err != nil {
		return "", err
	}
	return found.GetCommit().GetSHA(), nil
}

// maxBranchRules bounds how many rules of a branch are read.
const maxBranchRules = 1000

// requiresStatus checks the branch's protection and then its rulesets. Neither request needs administrator access. See
// https://docs.github.com/en/rest/repos/rules#get-rules-for-a-branch
func (h *gitHub) requiresStatus(ctx context.Context, branch, status string) (bool, error) {
	found, _, err := h.client.Repositories.GetBranch(ctx, h.owner, h.name, branch, maxRedirects)
	if err != nil {
		return false, err
	}
	if slices.Contains(found.GetProtection().GetRequiredStatusChecks().GetContexts(), status) {
		return true, nil
	}

	required, err := readAllPages(maxBranchRules, func(page int) ([]string, int, error) {
		return h.listRequiredStatuses(ctx, branch, page)
	})
	if err != nil {
		return false, err
	}
	return slices.Contains(required, status), nil
}

// listRequiredStatuses returns the contexts that one page of a branch's rules requires.
func (h *gitHub) listRequiredStatuses(ctx context.Context, branch string, page int) (contexts []string, next int, err error) {
	opts := gitHubOptions(page)
	rules, resp, err := h.client.Repositories.ListRulesForBranch(ctx, h.owner, h.name, branch, &opts)
	if err != nil {
		return nil, 0, err
	}

	for _, rule := range withoutNils(rules.GetRequiredStatusChecks()) {
		for _, check := range withoutNils(rule.Parameters.RequiredStatusChecks) {
			contexts = append(contexts, check.Context)
		}
	}
	return contexts, nextGitHubPage(resp, page, 0), nil
}

// maxPullRequestsPerCommit bounds how many pull requests of one commit are checked.
const maxPullRequestsPerCommit = 100

// findMergedPullRequest searches the pull requests associated with the commit, which include those that merely contain it.
// See https://docs.github.com/en/rest/commits/commits#list-pull-requests-associated-with-a-commit
func (h *gitHub) findMergedPullRequest(ctx context.Context, branch, commit string) (PullRequest, error) {
	all, err := readAllPages(maxPullRequestsPerCommit, func(page int) ([]*github.PullRequest, int, error) {
		opts := gitHubOptions(page)
		items, resp, err := h.client.PullRequests.ListPullRequestsWithCommit(ctx, h.owner, h.name, commit, &opts)
		if err != nil {
			return nil, 0, err
		}
		return withoutNils(items), nextGitHubPage(resp, page, len(items)), nil
	})
	if errors.Is(err, ErrRejected) {
		return PullRequest{}, nil // that is how GitHub says that it has no such commit
	}
	if err != nil {
		return PullRequest{}, err
	}

	i := slices.IndexFunc(all, func(pr *github.PullRequest) bool { return pr.MergedAt != nil && pr.GetBase().GetRef() == branch })
	if i < 0 {
		return PullRequest{}, nil
	}

	// The list does not include merged_by, so get the pull request itself.
	return h.getPullRequest(ctx, all[i].GetNumber())
}

func (h *gitHub) getPullRequest(ctx context.Context, number int) (PullRequest, error) {
	pr, _, err := h.client.PullRequests.Get(ctx, h.owner, h.name, number)
	if err != nil {
		return PullRequest{}, err
	}
	return convertGitHubPullRequest(pr), nil
}

func (h *gitHub) currentUser(ctx context.Context) (string, error) {
	if h.app != nil {
		return h.app.botLogin(ctx)
	}

	user, _, err := h.client.Users.Get(ctx, "")
	if err != nil {
		// A workflow's token belongs to no user, and GitHub refuses this request for it.
		apiErr, ok := errors.AsType[*Error](err)
		isForbidden := ok && apiErr.Status == http.StatusForbidden
		if isForbidden && os.Getenv("GITHUB_ACTIONS") == "true" {
			return "github-actions[bot]", nil
		}
		return "", err
	}
	return user.GetLogin(), nil
}

func (h *gitHub) listComments(ctx context.Context, number, page int) ([]Comment, int, error) {
	ctx = withLenientList[github.IssueComment](ctx)
	opts := &github.IssueListCommentsOptions{ListOptions: gitHubOptions(page)}

	items, resp, err := h.client.Issues.ListComments(ctx, h.owner, h.name, number, opts)
	if err != nil {
		return nil, 0, err
	}
	return convertAll(items, convertGitHubComment), nextGitHubPage(resp, page, len(items)), nil
}

func convertGitHubComment(comment *github.IssueComment) Comment {
	return Comment{
		ID:     comment.GetID(),
		Author: comment.GetUser().GetLogin(),
		Body:   comment.GetBody(),
		At:     comment.GetUpdatedAt().Time,
		Edited: !comment.GetUpdatedAt().Equal(comment.GetCreatedAt()),
	}
}

func (h *gitHub) createComment(ctx context.Context, number int, body string) error {
	_, _, err := h.client.Issues.CreateComment(ctx, h.owner, h.name, number, &github.IssueComment{Body: &body})
	return err
}

func (h *gitHub) editComment(ctx context.Context, _ int, id int64, body string) error {
	_, _, err := h.client.Issues.EditComment(ctx, h.owner, h.name, id, &github.IssueComment{Body: &body})
	return err
}

func (h *gitHub) deleteComment(ctx context.Context, _ int, id int64) error {
	_, err := h.client.Issues.DeleteComment(ctx, h.owner, h.name, id)
	return err
}

// userRole returns the user's base permission, in which GitHub counts triage as read and maintain as write. See
// https://docs.github.com/en/rest/collaborators/collaborators#get-repository-permissions-for-a-user
func (h *gitHub) userRole(ctx context.Context, user string) (Role, error) {
	level, _, err := h.client.Repositories.GetPermissionLevel(ctx, h.owner, h.name, user)
	if err != nil {
		return None, err
	}
	return gitHubRoles[level.GetPermission()], nil
}

var gitHubRoles = map[string]Role{"read": Read, "write": Write, "admin": Admin}

// listReviews returns one page of a pull request's reviews, with zero values for comment-only and unsubmitted reviews.
func (h *gitHub) listReviews(ctx context.Context, number, page int) ([]Review, int, error) {
	opts := gitHubOptions(page)
	items, resp, err := h.client.PullRequests.ListReviews(ctx, h.owner, h.name, number, &opts)
	if err != nil {
		return nil, 0, err
	}
	return convertAll(items, convertGitHubReview), nextGitHubPage(resp, page, len(items)), nil
}

func convertGitHubReview(review *github.PullRequestReview) Review {
	state := review.GetState()
	if state != "APPROVED" && state != "CHANGES_REQUESTED" && state != "DISMISSED" {
		return Review{}
	}
	return Review{
		Author:   review.GetUser().GetLogin(),
		Commit:   review.GetCommitID(),
		At:       review.GetSubmittedAt().Time,
		Approved: state == "APPROVED",
	}
}
