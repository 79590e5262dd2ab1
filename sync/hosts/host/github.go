package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/go-github/v88/github"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// GitHub is github.com and GitHub Enterprise.
var GitHub = register("github", gitHubMake{})

type gitHubMake struct{}

// about has the longest comment as GitHub tells it: "Body is too long (maximum is 65536 characters)".
func (gitHubMake) about() about {
	return about{kind: GitHub, rank: 1, name: "GitHub", proposal: "pull request", domains: []string{"github.com"}, comment: 65536, login: "x-access-token"}
}

// api is in https://docs.github.com/en/rest/using-the-rest-api/getting-started-with-the-rest-api, and for ghe.com in
// https://docs.github.com/en/enterprise-cloud@latest/admin/data-residency.
func (gitHubMake) api(web *url.URL) *url.URL {
	if name := strings.ToLower(web.Host); name == "github.com" || strings.HasSuffix(name, ".ghe.com") {
		return &url.URL{Scheme: "https", Host: "api." + name, Path: "/"}
	}
	return web.JoinPath("api/v3/")
}

func (gitHubMake) open(at address, cfg Config, as credential) (forge, error) {
	h := &gitHub{}
	h.owner, h.name, _ = strings.Cut(at.path, "/")
	api := at.api().String()
	if as == nil {
		h.app = at.installation(cfg.App)
		as = h.app
	}
	var err error
	h.client, err = github.NewClient(github.WithURLs(&api, nil), github.WithHTTPClient(at.client(as)), github.WithDisableRateLimitCheck())
	return h, err
}

// proof is in https://docs.github.com/en/webhooks/using-webhooks/validating-webhook-deliveries.
func (gitHubMake) proof(header http.Header, secret string) (Proof, bool) {
	signature, prefixed := strings.CutPrefix(header.Get("X-Hub-Signature-256"), "sha256=")
	p, ok := signedBody(signature, secret)
	return p, ok && prefixed
}

func (gitHubMake) heard(header http.Header, body []byte) (Heard, error) {
	return hearLikeGitHub(header.Get("X-GitHub-Event"), body)
}

// gitHub is github.com, GitHub Enterprise Cloud and GitHub Enterprise Server.
type gitHub struct {
	owner, name string
	client      *github.Client
	app         *installation // nil if we speak with a token
	// noRefsUntil is a Unix time. A server that cannot list refs answers 404, and each of those counts against the rate limit.
	noRefsUntil atomic.Int64
}

// gitHubPage is shorter than GitHub allows, since texts of 65,536 characters may be on it.
const gitHubPage = 30

func nextAtGitHub(resp *github.Response, page, items int) int {
	if resp == nil {
		return 0
	}
	return nextPage(resp.Response, page, resp.NextPage, items == gitHubPage)
}

// post adds a status; GitHub shows the latest of each context. It takes a thousand per commit and context:
// https://docs.github.com/en/rest/commits/statuses#create-a-commit-status
func (h *gitHub) post(ctx context.Context, s commitstatus.Status) error {
	status := github.RepoStatus{State: new(string(s.State)), Context: &s.Context, Description: &s.Description} // GitHub's four states are ours
	if s.URL != "" {
		status.TargetURL = &s.URL
	}
	_, _, err := h.client.Repositories.CreateStatus(ctx, h.owner, h.name, s.Commit, status)
	return err
}

func (h *gitHub) pullRequests(ctx context.Context, page int) ([]PullRequest, int, error) {
	opts := &github.PullRequestListOptions{State: "open", ListOptions: github.ListOptions{Page: page, PerPage: gitHubPage}}
	some, resp, err := h.client.PullRequests.List(ctx, h.owner, h.name, opts)
	return convert(some, gitHubPullRequest), nextAtGitHub(resp, page, len(some)), err
}

// mergeGroups reads the queue's branches, because the REST API has no list of merge groups. The list has no pages:
// https://docs.github.com/en/rest/git/refs#list-matching-references
func (h *gitHub) mergeGroups(ctx context.Context, branch string) ([]PullRequest, error) {
	if time.Now().Unix() < h.noRefsUntil.Load() {
		return nil, nil
	}
	refs, _, err := h.client.Git.ListMatchingRefs(ctx, h.owner, h.name, mergeQueuePrefix+branch)
	if errors.Is(err, ErrNotFound) {
		h.noRefsUntil.Store(time.Now().Add(time.Hour).Unix())
	}
	var groups []PullRequest
	for _, ref := range present(refs) {
		if number, ok := ParseMergeGroup(ref.GetRef(), branch); ok {
			groups = append(groups, PullRequest{Number: number, Head: ref.GetObject().GetSHA(), HeadRef: ref.GetRef(), Base: branch})
		}
	}
	return groups, err
}

// gitHubPullRequest counts one as a fork also if the repository that it came from is gone.
func gitHubPullRequest(pr *github.PullRequest) PullRequest {
	return PullRequest{
		Number: pr.GetNumber(), Head: pr.GetHead().GetSHA(), HeadRef: fmt.Sprintf("refs/pull/%d/head", pr.GetNumber()),
		Base: pr.GetBase().GetRef(), Author: pr.GetUser().GetLogin(), MergedBy: pr.GetMergedBy().GetLogin(), URL: pr.GetHTMLURL(),
		Fork: pr.GetHead().GetRepo().GetID() != pr.GetBase().GetRepo().GetID(), Updated: pr.GetUpdatedAt().Time,
	}
}

func (h *gitHub) pullRequestsFrom(ctx context.Context, _, branch string, page int) ([]OwnPullRequest, int, error) {
	opts := &github.PullRequestListOptions{State: "all", Head: h.owner + ":" + branch, ListOptions: github.ListOptions{Page: page, PerPage: gitHubPage}}
	some, resp, err := h.client.PullRequests.List(ctx, h.owner, h.name, opts)
	return convert(some, func(pr *github.PullRequest) OwnPullRequest {
		if pr.GetHead().GetRef() != branch { // GitHub ignores a filter that it cannot resolve
			return OwnPullRequest{}
		}
		return OwnPullRequest{gitHubPullRequest(pr), Description{pr.GetTitle(), pr.GetBody()}, pr.GetState() == "open", pr.MergedAt != nil}
	}), nextAtGitHub(resp, page, len(some)), err
}

func (h *gitHub) createPullRequest(ctx context.Context, base, branch string, text Description) (int, error) {
	pr, _, err := h.client.PullRequests.Create(ctx, h.owner, h.name, &github.NewPullRequest{Title: &text.Title, Body: &text.Body, Head: &branch, Base: &base})
	return pr.GetNumber(), err
}

func (h *gitHub) editPullRequest(ctx context.Context, number int, text Description, closeIt bool) error {
	pr := &github.PullRequest{Title: &text.Title, Body: &text.Body}
	if closeIt {
		pr.State = new("closed")
	}
	_, _, err := h.client.PullRequests.Edit(ctx, h.owner, h.name, number, pr)
	return err
}

func (h *gitHub) tip(ctx context.Context, branch string) (string, error) {
	b, _, err := h.client.Repositories.GetBranch(ctx, h.owner, h.name, branch, maxRedirects)
	return b.GetCommit().GetSHA(), err
}

// maxOfCommit bounds the pull requests of one commit that are checked.
const maxOfCommit = 100

// merged asks for the pull requests of the commit, among which those are that merely hold it.
// https://docs.github.com/en/rest/commits/commits#list-pull-requests-associated-with-a-commit
func (h *gitHub) merged(ctx context.Context, branch, commit string) (PullRequest, error) {
	all, err := pages(maxOfCommit, func(page int) ([]*github.PullRequest, int, error) {
		some, resp, err := h.client.PullRequests.ListPullRequestsWithCommit(ctx, h.owner, h.name, commit, &github.ListOptions{Page: page, PerPage: gitHubPage})
		return present(some), nextAtGitHub(resp, page, len(some)), err
	})
	if errors.Is(err, ErrRejected) {
		return PullRequest{}, nil // that is how GitHub says that it has no such commit
	}
	for _, pr := range all {
		if err == nil && pr.MergedAt != nil && pr.GetBase().GetRef() == branch {
			// Who merged it is told of single pull requests only.
			one, _, err := h.client.PullRequests.Get(ctx, h.owner, h.name, pr.GetNumber())
			return gitHubPullRequest(one), err
		}
	}
	return PullRequest{}, err
}

func (h *gitHub) me(ctx context.Context) (string, error) {
	if h.app != nil {
		return h.app.login(ctx)
	}
	user, _, err := h.client.Users.Get(ctx, "")
	// The token of a workflow is not a user's, and GitHub refuses to say whose it is.
	if refusal, is := errors.AsType[*Error](err); is && refusal.Status == http.StatusForbidden && os.Getenv("GITHUB_ACTIONS") == "true" {
		return "github-actions[bot]", nil
	}
	return user.GetLogin(), err
}

func (h *gitHub) comments(ctx context.Context, number int, since time.Time, page int) ([]Comment, int, error) {
	opts := &github.IssueListCommentsOptions{ListOptions: github.ListOptions{Page: page, PerPage: gitHubPage}}
	if !since.IsZero() {
		opts.Since = &since
	}
	some, resp, err := h.client.Issues.ListComments(ctx, h.owner, h.name, number, opts)
	return convert(some, func(c *github.IssueComment) Comment {
		return Comment{
			ID: c.GetID(), Author: c.GetUser().GetLogin(), Body: c.GetBody(), At: c.GetUpdatedAt().Time,
			Edited: !c.GetUpdatedAt().Equal(c.GetCreatedAt()),
		}
	}), nextAtGitHub(resp, page, len(some)), err
}

func (h *gitHub) write(ctx context.Context, number int, body string) error {
	_, _, err := h.client.Issues.CreateComment(ctx, h.owner, h.name, number, &github.IssueComment{Body: &body})
	return err
}

func (h *gitHub) edit(ctx context.Context, _ int, id int64, body string) error {
	_, _, err := h.client.Issues.EditComment(ctx, h.owner, h.name, id, &github.IssueComment{Body: &body})
	return err
}

func (h *gitHub) remove(ctx context.Context, _ int, id int64) error {
	_, err := h.client.Issues.DeleteComment(ctx, h.owner, h.name, id)
	return err
}

// role reads the base permission, in which GitHub counts triage as read and maintain as write.
// https://docs.github.com/en/rest/collaborators/collaborators#get-repository-permissions-for-a-user
func (h *gitHub) role(ctx context.Context, user string) (Role, error) {
	level, _, err := h.client.Repositories.GetPermissionLevel(ctx, h.owner, h.name, user)
	return map[string]Role{"read": Read, "write": Write, "admin": Admin}[level.GetPermission()], err
}

// reviews leaves out those that are only comments, and those not sent yet.
func (h *gitHub) reviews(ctx context.Context, number, page int) ([]Review, int, error) {
	some, resp, err := h.client.PullRequests.ListReviews(ctx, h.owner, h.name, number, &github.ListOptions{Page: page, PerPage: gitHubPage})
	return convert(some, func(r *github.PullRequestReview) Review {
		switch r.GetState() {
		case "APPROVED", "CHANGES_REQUESTED", "DISMISSED":
			return Review{Author: r.GetUser().GetLogin(), Commit: r.GetCommitID(), At: r.GetSubmittedAt().Time, Approved: r.GetState() == "APPROVED"}
		}
		return Review{}
	}), nextAtGitHub(resp, page, len(some)), err
}

// inTeam knows the members of child teams, too.
// https://docs.github.com/en/rest/teams/members#get-team-membership-for-a-user
func (h *gitHub) inTeam(ctx context.Context, team, user string) (bool, error) {
	org, slug, ok := strings.Cut(team, "/")
	if !ok || strings.Contains(slug, "/") {
		return false, nil
	}
	member, _, err := h.client.Teams.GetTeamMembershipBySlug(ctx, org, slug, user)
	return member.GetState() == "active", err
}
