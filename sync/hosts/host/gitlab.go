package host

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	gitlab "gitlab.com/gitlab-org/api/client-go/v2"
)

// GitLab is gitlab.com and self-managed ones.
var GitLab = register("gitlab", gitLabMake{})

type gitLabMake struct{}

// about has the longest comment of
// https://docs.gitlab.com/administration/instance_limits/#size-of-comments-and-descriptions-of-issues-merge-requests-and-epics
func (gitLabMake) about() about {
	return about{kind: GitLab, rank: 2, name: "GitLab", proposal: "merge request", domains: []string{"gitlab.com"}, nested: true, comment: 1_000_000, login: "oauth2"}
}

func (gitLabMake) api(web *url.URL) *url.URL { return web.JoinPath("api/v4/") }

func (gitLabMake) open(at address, _ Config, as credential) (forge, error) {
	client, err := gitlab.NewAuthSourceClient(gitlab.Unauthenticated{}, // our own client signs, see exchange
		gitlab.WithBaseURL(at.api().String()), gitlab.WithHTTPClient(at.client(as)), gitlab.WithoutRetries(),
		gitlab.WithURLWarningLogger(slog.New(slog.DiscardHandler)))
	return &gitLab{at.path, client}, err
}

// proof is that of a signing token, or else the secret itself, which says nothing of the body:
// https://docs.gitlab.com/user/project/integrations/webhooks/#delivery-headers.
func (gitLabMake) proof(header http.Header, secret string) (Proof, bool) {
	if strings.HasPrefix(secret, signingPrefix) {
		return standard(header, secret)
	}
	p := Proof{shown: header.Get("X-Gitlab-Token")}
	return p, p.shown != "" && p.Holds(nil, secret, time.Time{})
}

// heard reads the kind of event from the body, which GitLab repeats in a header in other words.
// https://docs.gitlab.com/user/project/integrations/webhook_events/
func (gitLabMake) heard(_ http.Header, body []byte) (Heard, error) {
	var p struct {
		Kind    string `json:"object_kind"`
		Ref     string `json:"ref"`
		After   string `json:"after"`
		Project struct {
			Path string `json:"path_with_namespace"`
		} `json:"project"`
		Attributes struct {
			IID          int    `json:"iid"`
			NoteableType string `json:"noteable_type"`
		} `json:"object_attributes"`
		MergeRequest struct {
			IID int `json:"iid"`
		} `json:"merge_request"`
	}
	err := json.Unmarshal(body, &p)
	heard := Heard{Repository: p.Project.Path}
	switch p.Kind {
	case "push", "tag_push":
		heard.Ref = p.Ref
		heard.After = p.After
	case "merge_request":
		heard.Number = p.Attributes.IID
	case "note":
		if p.Attributes.NoteableType == "MergeRequest" {
			heard.Number = p.MergeRequest.IID
		}
	}
	return heard, err
}

// gitLab is gitlab.com or a self-managed GitLab.
type gitLab struct {
	path   string
	client *gitlab.Client
}

// gitLabPage is short, since texts of a million characters may be on it.
const gitLabPage = 20

func gitLabOptions(page int) gitlab.ListOptions {
	return gitlab.ListOptions{Page: int64(page), PerPage: gitLabPage}
}

func nextAtGitLab(resp *gitlab.Response, page, items int) int {
	if resp == nil {
		return 0
	}
	return nextPage(resp.Response, page, int(resp.NextPage), items == gitLabPage)
}

func (h *gitLab) pullRequests(ctx context.Context, page int) ([]PullRequest, int, error) {
	opts := &gitlab.ListProjectMergeRequestsOptions{State: new("opened"), ListOptions: gitLabOptions(page)}
	some, resp, err := h.client.MergeRequests.ListProjectMergeRequests(h.path, opts, gitlab.WithContext(ctx))
	return convert(some, gitLabPullRequest), nextAtGitLab(resp, page, len(some)), err
}

func gitLabPullRequest(mr *gitlab.BasicMergeRequest) PullRequest {
	pr := PullRequest{
		Number: int(mr.IID), Head: mr.SHA, HeadRef: fmt.Sprintf("refs/merge-requests/%d/head", mr.IID), Base: mr.TargetBranch,
		Fork: mr.SourceProjectID != mr.TargetProjectID, URL: mr.WebURL,
	}
	if mr.Author != nil {
		pr.Author = mr.Author.Username
	}
	if mr.MergeUser != nil {
		pr.MergedBy = mr.MergeUser.Username
	}
	if mr.UpdatedAt != nil {
		pr.Updated = *mr.UpdatedAt
	}
	return pr
}

func (h *gitLab) pullRequestsFrom(ctx context.Context, _, branch string, page int) ([]OwnPullRequest, int, error) {
	opts := &gitlab.ListProjectMergeRequestsOptions{State: new("all"), SourceBranch: &branch, ListOptions: gitLabOptions(page)}
	some, resp, err := h.client.MergeRequests.ListProjectMergeRequests(h.path, opts, gitlab.WithContext(ctx))
	return convert(some, func(mr *gitlab.BasicMergeRequest) OwnPullRequest {
		merged := mr.State == "merged" || mr.State == "locked" // which it is while it is being merged
		return OwnPullRequest{gitLabPullRequest(mr), Description{mr.Title, mr.Description}, mr.State == "opened", merged}
	}), nextAtGitLab(resp, page, len(some)), err
}

func (h *gitLab) createPullRequest(ctx context.Context, base, branch string, text Description) (int, error) {
	opts := &gitlab.CreateMergeRequestOptions{Title: &text.Title, Description: &text.Body, SourceBranch: &branch, TargetBranch: &base}
	mr, _, err := h.client.MergeRequests.CreateMergeRequest(h.path, opts, gitlab.WithContext(ctx))
	if err != nil || mr == nil {
		return 0, err
	}
	return int(mr.IID), nil
}

func (h *gitLab) editPullRequest(ctx context.Context, number int, text Description, closeIt bool) error {
	opts := &gitlab.UpdateMergeRequestOptions{Title: &text.Title, Description: &text.Body}
	if closeIt {
		opts.StateEvent = new("close")
	}
	_, _, err := h.client.MergeRequests.UpdateMergeRequest(h.path, int64(number), opts, gitlab.WithContext(ctx))
	return err
}

func (h *gitLab) tip(ctx context.Context, branch string) (string, error) {
	b, _, err := h.client.Branches.GetBranch(h.path, branch, gitlab.WithContext(ctx))
	if err != nil || b == nil || b.Commit == nil {
		return "", err
	}
	return b.Commit.ID, nil
}

// merged asks for the merge requests that introduced the commit.
// https://docs.gitlab.com/api/commits/#list-merge-requests-associated-with-a-commit
func (h *gitLab) merged(ctx context.Context, branch, commit string) (PullRequest, error) {
	all, _, err := h.client.Commits.ListMergeRequestsByCommit(h.path, commit, gitlab.WithContext(ctx))
	for _, mr := range present(all) {
		if mr.State == "merged" && mr.TargetBranch == branch {
			return gitLabPullRequest(mr), nil
		}
	}
	return PullRequest{}, err
}

func (h *gitLab) me(ctx context.Context) (string, error) {
	user, _, err := h.client.Users.CurrentUser(gitlab.WithContext(ctx))
	if err != nil || user == nil {
		return "", err
	}
	return user.Username, nil
}

// comments leaves out what GitLab itself notes, and what only members of the project can read.
func (h *gitLab) comments(ctx context.Context, number int, _ time.Time, page int) ([]Comment, int, error) {
	opts := &gitlab.ListMergeRequestNotesOptions{ListOptions: gitLabOptions(page), Sort: new("asc")}
	some, resp, err := h.client.Notes.ListMergeRequestNotes(h.path, int64(number), opts, gitlab.WithContext(ctx))
	return convert(some, func(n *gitlab.Note) Comment {
		if n.System || n.Internal || n.CreatedAt == nil || n.UpdatedAt == nil {
			return Comment{}
		}
		return Comment{ID: n.ID, Author: n.Author.Username, Body: n.Body, At: *n.UpdatedAt, Edited: !n.UpdatedAt.Equal(*n.CreatedAt)}
	}), nextAtGitLab(resp, page, len(some)), err
}

func (h *gitLab) write(ctx context.Context, number int, body string) error {
	_, _, err := h.client.Notes.CreateMergeRequestNote(h.path, int64(number), &gitlab.CreateMergeRequestNoteOptions{Body: &body}, gitlab.WithContext(ctx))
	return err
}

func (h *gitLab) edit(ctx context.Context, number int, id int64, body string) error {
	_, _, err := h.client.Notes.UpdateMergeRequestNote(h.path, int64(number), id, &gitlab.UpdateMergeRequestNoteOptions{Body: &body}, gitlab.WithContext(ctx))
	return err
}

func (h *gitLab) remove(ctx context.Context, number int, id int64) error {
	_, err := h.client.Notes.DeleteMergeRequestNote(h.path, int64(number), id, gitlab.WithContext(ctx))
	return err
}

// role looks up the user's number by name, and then the membership, that of groups included.
// https://docs.gitlab.com/api/members/#get-a-member-of-a-group-or-project-including-inherited-and-invited-members
func (h *gitLab) role(ctx context.Context, user string) (Role, error) {
	id, err := h.userID(ctx, user)
	if err != nil || id == 0 {
		return None, err
	}
	member, _, err := h.client.ProjectMembers.GetInheritedProjectMember(h.path, id, gitlab.WithContext(ctx))
	switch {
	case err != nil, member == nil, member.State != "active":
		return None, err
	case member.AccessLevel >= gitlab.MaintainerPermissions:
		return Admin, nil
	case member.AccessLevel >= gitlab.DeveloperPermissions:
		return Write, nil
	case member.AccessLevel >= gitlab.GuestPermissions:
		return Read, nil
	}
	return None, nil
}

// userID is zero if there is no such user.
func (h *gitLab) userID(ctx context.Context, user string) (int64, error) {
	found, _, err := h.client.Users.ListUsers(&gitlab.ListUsersOptions{Username: &user}, gitlab.WithContext(ctx))
	if found = present(found); err != nil || len(found) != 1 || !strings.EqualFold(found[0].Username, user) {
		return 0, err
	}
	return found[0].ID, nil
}

// inTeam knows the members of the groups above, too, who are members of each below.
// https://docs.gitlab.com/api/group_members/#get-a-member-of-a-group-or-project-including-inherited-and-invited-members
func (h *gitLab) inTeam(ctx context.Context, team, user string) (bool, error) {
	id, err := h.userID(ctx, user)
	if err != nil || id == 0 {
		return false, err
	}
	member, _, err := h.client.GroupMembers.GetInheritedGroupMember(team, id, gitlab.WithContext(ctx))
	return member != nil && member.State == "active", err
}

// reviews are approvals, all at once, which GitLab gives to a merge request rather than to a commit. The commit is the
// version that was there at the time, or empty where GitLab does not say when.
func (h *gitLab) reviews(ctx context.Context, number, _ int) ([]Review, int, error) {
	given, _, err := h.client.MergeRequestApprovals.GetConfiguration(h.path, int64(number), gitlab.WithContext(ctx))
	if err != nil || given == nil {
		return nil, 0, err
	}
	versions, err := pages(maxReviews, func(page int) ([]*gitlab.MergeRequestDiffVersion, int, error) {
		opts := &gitlab.GetMergeRequestDiffVersionsOptions{ListOptions: gitLabOptions(page)}
		some, resp, err := h.client.MergeRequests.GetMergeRequestDiffVersions(h.path, int64(number), opts, gitlab.WithContext(ctx))
		return present(some), nextAtGitLab(resp, page, len(some)), err
	})
	return convert(given.ApprovedBy, func(a *gitlab.MergeRequestApproverUser) Review {
		switch {
		case a.User == nil:
			return Review{}
		case a.ApprovedAt == nil:
			return Review{Author: a.User.Username, Approved: true}
		}
		return Review{Author: a.User.Username, Approved: true, At: *a.ApprovedAt, Commit: headAt(versions, *a.ApprovedAt)}
	}), 0, err
}

// headAt is the head of the latest version that was not made after.
func headAt(versions []*gitlab.MergeRequestDiffVersion, at time.Time) string {
	var head string
	var since time.Time
	for _, v := range versions {
		if v.CreatedAt != nil && !v.CreatedAt.After(at) && !v.CreatedAt.Before(since) {
			head = v.HeadCommitSHA
			since = *v.CreatedAt
		}
	}
	return head
}
