package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"code.gitea.io/sdk/gitea"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// Gitea is Gitea and Forgejo, as on codeberg.org.
var Gitea = register("gitea", giteaMake{})

type giteaMake struct{}

// about has GitLab's longest comment, for Gitea has none (models/issues/comment.go: LONGTEXT).
func (giteaMake) about() about {
	return about{kind: Gitea, rank: 3, name: "Gitea", proposal: "pull request", domains: []string{"codeberg.org", "gitea.com"}, comment: 1_000_000}
}

func (giteaMake) api(web *url.URL) *url.URL { return web.JoinPath("api/v1/") }

func (giteaMake) open(at address, _ Config, as credential) (forge, error) {
	h := &giteaHost{url: at.web.String(), http: at.client(as)}
	h.owner, h.name, _ = strings.Cut(at.path, "/")
	return h, nil
}

// proof is in https://docs.gitea.com/usage/webhooks.
func (giteaMake) proof(header http.Header, secret string) (Proof, bool) {
	return signedBody(header.Get("X-Gitea-Signature"), secret)
}

func (giteaMake) heard(header http.Header, body []byte) (Heard, error) {
	return hearLikeGitHub(header.Get("X-Gitea-Event"), body)
}

// giteaHost is Gitea or Forgejo.
type giteaHost struct {
	url, owner, name string
	http             *http.Client
}

// giteaPage is the longest that Gitea gives out by default (MAX_RESPONSE_ITEMS).
const giteaPage = 50

// client makes one for each call, since Gitea's holds the context. Nothing can fail as long as it does not ask for the
// version.
func (h *giteaHost) client(ctx context.Context) *gitea.Client {
	client, _ := gitea.NewClient(h.url, gitea.SetHTTPClient(h.http), gitea.SetContext(ctx), gitea.SetGiteaVersion(""))
	return client
}

func giteaOptions(page int) gitea.ListOptions {
	return gitea.ListOptions{Page: page, PageSize: giteaPage}
}

func nextAtGitea(resp *gitea.Response, page, items int) int {
	if resp == nil {
		return 0
	}
	return nextPage(resp.Response, page, resp.NextPage, items == giteaPage)
}

// post adds a status; Gitea shows the latest of each context.
func (h *giteaHost) post(ctx context.Context, s commitstatus.Status) error {
	_, _, err := h.client(ctx).CreateStatus(h.owner, h.name, s.Commit, gitea.CreateStatusOption{
		State: gitea.StatusState(s.State), Context: s.Context, Description: s.Description, TargetURL: s.URL,
	})
	if h.lost(ctx, err, s.Commit) {
		return &Error{Class: ErrRejected, Detail: "there is no such commit"}
	}
	return err
}

// lost says that Gitea failed because it does not have the commit, which it calls an error of its own.
func (h *giteaHost) lost(ctx context.Context, err error, commit string) bool {
	failed, ok := errors.AsType[*Error](err)
	if !ok || failed.Status != http.StatusInternalServerError {
		return false
	}
	_, _, err = h.client(ctx).GetSingleCommit(h.owner, h.name, commit)
	return err != nil && errors.Is(classed(ctx, err), ErrNotFound)
}

func (h *giteaHost) pullRequests(ctx context.Context, page int) ([]PullRequest, int, error) {
	opts := gitea.ListPullRequestsOptions{State: gitea.StateOpen, ListOptions: giteaOptions(page)}
	some, resp, err := h.client(ctx).ListRepoPullRequests(h.owner, h.name, opts)
	return convert(some, giteaPullRequest), nextAtGitea(resp, page, len(some)), err
}

// giteaPullRequest counts one as a fork also if the repository that it came from is gone.
func giteaPullRequest(pr *gitea.PullRequest) PullRequest {
	out := PullRequest{
		Number: int(pr.Index), HeadRef: fmt.Sprintf("refs/pull/%d/head", pr.Index), Fork: true,
		Author: giteaLogin(pr.Poster), MergedBy: giteaLogin(pr.MergedBy), URL: pr.HTMLURL,
	}
	if pr.Updated != nil {
		out.Updated = *pr.Updated
	}
	if pr.Head != nil && pr.Base != nil {
		out.Head = pr.Head.Sha
		out.Base = pr.Base.Ref
		out.Fork = pr.Head.RepoID != pr.Base.RepoID
	}
	return out
}

// pullRequestsFrom goes through the list of issues, because that of pull requests has no filter for authors or branches. An issue
// does not say its branch, so the likely ones are read until one matches.
func (h *giteaHost) pullRequestsFrom(ctx context.Context, author, branch string, page int) ([]OwnPullRequest, int, error) {
	opts := gitea.ListIssueOption{State: gitea.StateAll, Type: gitea.IssueTypePull, CreatedBy: author, ListOptions: giteaOptions(page)}
	issues, resp, err := h.client(ctx).ListRepoIssues(h.owner, h.name, opts)
	if err != nil {
		return nil, 0, err
	}
	issues = present(issues)
	slices.SortFunc(issues, func(a, b *gitea.Issue) int { return cmp.Compare(b.Index, a.Index) })
	all := make([]OwnPullRequest, len(issues))
	for i, issue := range issues {
		if issue.State != gitea.StateOpen && !strings.Contains(issue.Body, branch) {
			continue
		}
		pr, _, err := h.client(ctx).GetPullRequest(h.owner, h.name, issue.Index)
		if err != nil {
			return nil, 0, err
		}
		if pr != nil && pr.Head != nil && pr.Head.Name == branch { // Ref changes when the branch is deleted
			all[i] = OwnPullRequest{giteaPullRequest(pr), Description{pr.Title, pr.Body}, pr.State == gitea.StateOpen, pr.HasMerged}
			break
		}
	}
	return all, nextAtGitea(resp, page, len(issues)), nil
}

func (h *giteaHost) createPullRequest(ctx context.Context, base, branch string, text Description) (int, error) {
	pr, _, err := h.client(ctx).CreatePullRequest(h.owner, h.name, gitea.CreatePullRequestOption{Base: base, Head: branch, Title: text.Title, Body: text.Body})
	if err != nil || pr == nil {
		return 0, err
	}
	return int(pr.Index), nil
}

func (h *giteaHost) editPullRequest(ctx context.Context, number int, text Description, closeIt bool) error {
	opts := gitea.EditPullRequestOption{Title: text.Title, Body: &text.Body}
	if closeIt {
		opts.State = new(gitea.StateClosed)
	}
	_, _, err := h.client(ctx).EditPullRequest(h.owner, h.name, int64(number), opts)
	return err
}

func giteaLogin(u *gitea.User) string {
	if u == nil {
		return ""
	}
	return u.UserName
}

func (h *giteaHost) tip(ctx context.Context, branch string) (string, error) {
	b, _, err := h.client(ctx).GetRepoBranch(h.owner, h.name, branch)
	if err != nil || b == nil || b.Commit == nil {
		return "", err
	}
	return b.Commit.ID, nil
}

// merged knows of merges, squashes, and the last commit of what was rebased.
func (h *giteaHost) merged(ctx context.Context, branch, commit string) (PullRequest, error) {
	pr, _, err := h.client(ctx).GetCommitPullRequest(h.owner, h.name, commit)
	if err != nil || pr == nil || !pr.HasMerged || pr.Base == nil || pr.Base.Ref != branch {
		return PullRequest{}, err
	}
	// Gitea reports the present tip of the source branch as the head, even after the merge. The pull request's own ref stays.
	out := giteaPullRequest(pr)
	refs, _, err := h.client(ctx).GetRepoRefs(h.owner, h.name, out.HeadRef)
	if err != nil && !errors.Is(classed(ctx, err), ErrNotFound) { // an administrator can clean up these refs
		return PullRequest{}, err
	}
	for _, ref := range present(refs) {
		if ref.Ref == out.HeadRef && ref.Object != nil {
			out.Head = ref.Object.SHA
		}
	}
	return out, nil
}

func (h *giteaHost) me(ctx context.Context) (string, error) {
	user, _, err := h.client(ctx).GetMyUserInfo()
	return giteaLogin(user), err
}

// comments come all at once: Gitea's list of them has no pages.
func (h *giteaHost) comments(ctx context.Context, number int, since time.Time, page int) ([]Comment, int, error) {
	opts := gitea.ListIssueCommentOptions{ListOptions: giteaOptions(page), Since: since}
	some, resp, err := h.client(ctx).ListIssueComments(h.owner, h.name, int64(number), opts)
	return convert(some, func(c *gitea.Comment) Comment {
		return Comment{ID: c.ID, Author: giteaLogin(c.Poster), Body: c.Body, At: c.Updated, Edited: !c.Updated.Equal(c.Created)}
	}), nextAtGitea(resp, page, 0), err // never a full page: the next would repeat it
}

func (h *giteaHost) write(ctx context.Context, number int, body string) error {
	_, _, err := h.client(ctx).CreateIssueComment(h.owner, h.name, int64(number), gitea.CreateIssueCommentOption{Body: body})
	return err
}

func (h *giteaHost) edit(ctx context.Context, _ int, id int64, body string) error {
	_, _, err := h.client(ctx).EditIssueComment(h.owner, h.name, id, gitea.EditIssueCommentOption{Body: body})
	return err
}

func (h *giteaHost) remove(ctx context.Context, _ int, id int64) error {
	_, err := h.client(ctx).DeleteIssueComment(h.owner, h.name, id)
	return err
}

// role needs a token of a user who administers the repository; Gitea refuses others.
func (h *giteaHost) role(ctx context.Context, user string) (Role, error) {
	result, _, err := h.client(ctx).CollaboratorPermission(h.owner, h.name, user)
	if err != nil || result == nil {
		return None, err
	}
	return map[gitea.AccessMode]Role{"read": Read, "write": Write, "admin": Admin, "owner": Admin}[result.Permission], nil
}

// reviews leaves out those that are only comments, asked for, or not sent yet.
func (h *giteaHost) reviews(ctx context.Context, number, page int) ([]Review, int, error) {
	some, resp, err := h.client(ctx).ListPullReviews(h.owner, h.name, int64(number), gitea.ListPullReviewsOptions{ListOptions: giteaOptions(page)})
	return convert(some, func(r *gitea.PullReview) Review {
		if r.State != gitea.ReviewStateApproved && r.State != gitea.ReviewStateRequestChanges {
			return Review{}
		}
		return Review{Author: giteaLogin(r.Reviewer), Commit: r.CommitID, At: r.Submitted, Approved: r.State == gitea.ReviewStateApproved && !r.Dismissed}
	}), nextAtGitea(resp, page, len(some)), err
}

// maxTeams bounds the teams of an organization that are checked.
const maxTeams = 1000

// inTeam finds the team's number by its name: the host tells its members by no other. Who asks must own the
// organization or be in the team.
func (h *giteaHost) inTeam(ctx context.Context, team, user string) (bool, error) {
	org, name, ok := strings.Cut(team, "/")
	if !ok {
		return false, nil
	}
	all, err := pages(maxTeams, func(page int) ([]*gitea.Team, int, error) {
		some, resp, err := h.client(ctx).ListOrgTeams(org, gitea.ListTeamsOptions{ListOptions: giteaOptions(page)})
		return present(some), nextAtGitea(resp, page, len(some)), err
	})
	i := slices.IndexFunc(all, func(t *gitea.Team) bool { return strings.EqualFold(t.Name, name) })
	if err != nil || i < 0 {
		return false, err
	}
	_, _, err = h.client(ctx).GetTeamMember(all[i].ID, user)
	return err == nil, err
}
