package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	gitlab "gitlab.com/gitlab-org/api/client-go/v2"
)

type gitLabProvider struct{}

// info returns GitLab's static properties. It takes the comment limit from
// https://docs.gitlab.com/administration/instance_limits/#size-of-comments-and-descriptions-of-issues-merge-requests-and-epics
func (gitLabProvider) info() providerInfo {
	return providerInfo{
		kind:            GitLab,
		name:            "GitLab",
		pullRequestTerm: "merge request",
		domains:         []string{"gitlab.com"},
		hasSubgroups:    true,
		maxCommentBytes: 1_000_000,
		gitUser:         "oauth2",
	}
}

func (gitLabProvider) apiURL(web *url.URL) *url.URL { return web.JoinPath("api/v4/") }

func (gitLabProvider) newForge(addr address, cred credential) (forge, error) {
	client, err := gitlab.NewAuthSourceClient(
		gitlab.Unauthenticated{}, // apiTransport adds the token
		gitlab.WithBaseURL(addr.apiURL().String()),
		gitlab.WithHTTPClient(addr.newHTTPClient(cred)),
		gitlab.WithoutRetries(),
		gitlab.WithURLWarningLogger(slog.New(slog.DiscardHandler)),
	)
	if err != nil {
		return nil, err
	}
	return &gitLab{path: addr.path, client: client}, nil
}

// webhookProof reads the signature if the secret is a signing token. Otherwise GitLab sends the secret itself, which does not
// cover the body and is checked immediately. See
// https://docs.gitlab.com/user/project/integrations/webhooks/#delivery-headers.
func (gitLabProvider) webhookProof(header http.Header, secret string) (Proof, bool) {
	if strings.HasPrefix(secret, signingPrefix) {
		return parseStandardWebhook(header, secret)
	}

	proof := Proof{token: header.Get("X-Gitlab-Token")}
	if proof.token == "" || !proof.Verify(nil, secret, time.Time{}) {
		return Proof{}, false
	}
	return proof, true
}

// parseWebhook takes the event type from the body rather than from the header, which uses different names. See
// https://docs.gitlab.com/user/project/integrations/webhook_events/
func (gitLabProvider) parseWebhook(_ http.Header, body []byte) (WebhookEvent, error) {
	var payload struct {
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
	if err := json.Unmarshal(body, &payload); err != nil {
		return WebhookEvent{}, fmt.Errorf("decode the webhook's payload: %w", err)
	}

	event := WebhookEvent{Repository: payload.Project.Path}
	switch payload.Kind {
	case "push", "tag_push":
		event.Ref = payload.Ref
		event.After = payload.After
	case "merge_request":
		event.Number = payload.Attributes.IID
	case "pipeline":
		event.Number = payload.MergeRequest.IID
	case "note":
		if payload.Attributes.NoteableType == "MergeRequest" {
			event.Number = payload.MergeRequest.IID
		}
	}
	return event, nil
}

// gitLab is the API client for one repository on gitlab.com or self-managed GitLab.
type gitLab struct {
	path   string
	client *gitlab.Client
}

// gitLabPageSize is small, because each item may have a text of a million characters.
const gitLabPageSize = 20

func gitLabOptions(page int) gitlab.ListOptions {
	return gitlab.ListOptions{Page: int64(page), PerPage: gitLabPageSize}
}

func nextGitLabPage(resp *gitlab.Response, page, items int) int {
	if resp == nil {
		return 0
	}
	return nextPage(resp.Response, page, int(resp.NextPage), items == gitLabPageSize)
}

func (h *gitLab) listPullRequests(ctx context.Context, page int) ([]PullRequest, int, error) {
	ctx = withLenientList[gitlab.BasicMergeRequest](ctx)
	opts := &gitlab.ListProjectMergeRequestsOptions{State: new("opened"), ListOptions: gitLabOptions(page)}
	items, resp, err := h.client.MergeRequests.ListProjectMergeRequests(h.path, opts, gitlab.WithContext(ctx))
	if err != nil {
		return nil, 0, err
	}
	return convertAll(items, convertGitLabMergeRequest), nextGitLabPage(resp, page, len(items)), nil
}

// gitLabQuietPeriod is how long after updated_at a new comment may leave that time as it is, and so go unnoticed. It is the minute of
// ThrottledTouch in GitLab's source, and another for the difference between the clocks.
const gitLabQuietPeriod = 2 * time.Minute

func convertGitLabMergeRequest(mr *gitlab.BasicMergeRequest) PullRequest {
	pr := PullRequest{
		Number:  int(mr.IID),
		Head:    mr.SHA,
		HeadRef: fmt.Sprintf("refs/merge-requests/%d/head", mr.IID),
		Base:    mr.TargetBranch,
		Fork:    mr.SourceProjectID != mr.TargetProjectID,
		URL:     mr.WebURL,
		Closed:  mr.State == "closed" || mr.State == "merged", // one that is being merged is "locked"
		Merged:  mr.State == "merged",
	}
	if mr.Author != nil {
		pr.Author = mr.Author.Username
	}
	if mr.UpdatedAt != nil {
		pr.Updated = *mr.UpdatedAt
	}
	if mr.State == "opened" && time.Since(pr.Updated) < gitLabQuietPeriod {
		pr.Updated = time.Now() // it may have been, for all that GitLab tells
	}
	if pr.Merged && mr.MergedAt != nil {
		pr.MergedAt = *mr.MergedAt
	}
	if pr.Merged && mr.MergeUser != nil {
		pr.MergedBy = mr.MergeUser.Username
	}
	return pr
}

func (h *gitLab) getPullRequest(ctx context.Context, number int) (PullRequest, error) {
	mr, _, err := h.client.MergeRequests.GetMergeRequest(h.path, int64(number), nil, gitlab.WithContext(ctx))
	if err != nil || mr == nil {
		return PullRequest{}, err
	}

	pr := convertGitLabMergeRequest(&mr.BasicMergeRequest)
	pr.DiffBase = mr.DiffRefs.BaseSha
	return pr, nil
}

func (h *gitLab) branchTip(ctx context.Context, branch string) (string, error) {
	found, _, err := h.client.Branches.GetBranch(h.path, branch, gitlab.WithContext(ctx))
	if err != nil {
		return "", err
	}
	if found == nil || found.Commit == nil {
		return "", nil
	}
	return found.Commit.ID, nil
}

// requiresStatus always fails. GitLab can require only that the whole pipeline succeeds, which it may do before a status is posted.
func (*gitLab) requiresStatus(context.Context, string, string) (bool, error) {
	return false, fmt.Errorf("GitLab cannot require a single status: %w", errors.ErrUnsupported)
}

// findMergedPullRequest searches the merge requests that introduced the commit. See
// https://docs.gitlab.com/api/commits/#list-merge-requests-associated-with-a-commit
func (h *gitLab) findMergedPullRequest(ctx context.Context, branch, commit string) (PullRequest, error) {
	all, _, err := h.client.Commits.ListMergeRequestsByCommit(h.path, commit, gitlab.WithContext(ctx))
	if err != nil {
		return PullRequest{}, err
	}

	for _, mr := range withoutNils(all) {
		if mr.State == "merged" && mr.TargetBranch == branch {
			return convertGitLabMergeRequest(mr), nil
		}
	}
	return PullRequest{}, nil
}

func (h *gitLab) currentUser(ctx context.Context) (string, error) {
	user, _, err := h.client.Users.CurrentUser(gitlab.WithContext(ctx))
	if err != nil {
		return "", err
	}
	if user == nil {
		return "", nil
	}
	return user.Username, nil
}

// listComments returns one page of a merge request's comments, with zero values for system notes and for internal notes, which
// only project members can read.
func (h *gitLab) listComments(ctx context.Context, number, page int) ([]Comment, int, error) {
	ctx = withLenientList[gitlab.Note](ctx)
	opts := &gitlab.ListMergeRequestNotesOptions{ListOptions: gitLabOptions(page), Sort: new("asc")}
	items, resp, err := h.client.Notes.ListMergeRequestNotes(h.path, int64(number), opts, gitlab.WithContext(ctx))
	if err != nil {
		return nil, 0, err
	}
	return convertAll(items, convertGitLabNote), nextGitLabPage(resp, page, len(items)), nil
}

func convertGitLabNote(note *gitlab.Note) Comment {
	hasTimes := note.CreatedAt != nil && note.UpdatedAt != nil
	if note.System || note.Internal || !hasTimes {
		return Comment{}
	}
	return Comment{
		ID:     note.ID,
		Author: note.Author.Username,
		Body:   note.Body,
		At:     *note.UpdatedAt,
		Edited: !note.UpdatedAt.Equal(*note.CreatedAt),
	}
}

func (h *gitLab) createComment(ctx context.Context, number int, body string) error {
	opts := &gitlab.CreateMergeRequestNoteOptions{Body: &body}
	_, _, err := h.client.Notes.CreateMergeRequestNote(h.path, int64(number), opts, gitlab.WithContext(ctx))
	return err
}

func (h *gitLab) editComment(ctx context.Context, number int, id int64, body string) error {
	opts := &gitlab.UpdateMergeRequestNoteOptions{Body: &body}
	_, _, err := h.client.Notes.UpdateMergeRequestNote(h.path, int64(number), id, opts, gitlab.WithContext(ctx))
	return err
}

func (h *gitLab) deleteComment(ctx context.Context, number int, id int64) error {
	_, err := h.client.Notes.DeleteMergeRequestNote(h.path, int64(number), id, gitlab.WithContext(ctx))
	return err
}

// userRole resolves the user's ID and reads the project membership, including that inherited from groups. See
// https://docs.gitlab.com/api/members/#get-a-member-of-a-group-or-project-including-inherited-and-invited-members
func (h *gitLab) userRole(ctx context.Context, user string) (Role, error) {
	id, err := h.findUserID(ctx, user)
	if err != nil {
		return None, err
	}
	if id == 0 {
		return None, nil
	}

	member, _, err := h.client.ProjectMembers.GetInheritedProjectMember(h.path, id, gitlab.WithContext(ctx))
	if err != nil {
		return None, err
	}
	if member == nil || member.State != "active" {
		return None, nil
	}

	switch {
	case member.AccessLevel >= gitlab.MaintainerPermissions:
		return Admin, nil
	case member.AccessLevel >= gitlab.DeveloperPermissions:
		return Write, nil
	case member.AccessLevel >= gitlab.GuestPermissions:
		return Read, nil
	}
	return None, nil
}

// findUserID returns the ID for a user name, or 0 if there is no such user.
func (h *gitLab) findUserID(ctx context.Context, user string) (int64, error) {
	found, _, err := h.client.Users.ListUsers(&gitlab.ListUsersOptions{Username: &user}, gitlab.WithContext(ctx))
	if err != nil {
		return 0, err
	}

	found = withoutNils(found)
	if len(found) != 1 || !strings.EqualFold(found[0].Username, user) {
		return 0, nil
	}
	return found[0].ID, nil
}

// listTeamMembers reads the group's own members. /members/all would add those of its parent groups, often the whole company. See
// https://docs.gitlab.com/api/group_members/#list-all-members-of-a-group
func (h *gitLab) listTeamMembers(ctx context.Context, team string, page int) ([]string, int, error) {
	opts := &gitlab.ListGroupMembersOptions{ListOptions: gitLabOptions(page)}
	members, resp, err := h.client.Groups.ListGroupMembers(team, opts, gitlab.WithContext(ctx))
	if err != nil {
		return nil, 0, err
	}

	logins := convertAll(members, func(member *gitlab.GroupMember) string {
		if member.State != "active" {
			return ""
		}
		return member.Username
	})
	return logins, nextGitLabPage(resp, page, len(members)), nil
}

// listReviews returns all approvals as one page. GitLab attaches approvals to a merge request rather than to a commit, so
// Commit is the head at the time of the approval. It is empty if that time is unknown, and there has been another head.
func (h *gitLab) listReviews(ctx context.Context, number, _ int) ([]Review, int, error) {
	approvals, _, err := h.client.MergeRequestApprovals.GetConfiguration(h.path, int64(number), gitlab.WithContext(ctx))
	if err != nil {
		return nil, 0, err
	}
	if approvals == nil || len(approvals.ApprovedBy) == 0 {
		return nil, 0, nil
	}

	versions, err := h.listVersions(ctx, number)
	if err != nil {
		return nil, 0, err
	}

	noted, err := h.findApprovalNotes(ctx, number, approvals.ApprovedBy)
	if err != nil {
		return nil, 0, err
	}

	var reviews []Review
	for _, approval := range withoutNils(approvals.ApprovedBy) {
		if approval.User == nil {
			continue
		}

		isBot, err := h.isBot(ctx, approval.User)
		if err != nil {
			return nil, 0, err
		}

		review := Review{Author: approval.User.Username, Approved: true, At: noted[approval.User.Username], ByBot: isBot}
		if approval.ApprovedAt != nil {
			review.At = *approval.ApprovedAt
		}
		if review.At.IsZero() {
			review.Commit = findOnlyHead(versions)
		} else {
			review.Commit = headAt(versions, review.At)
		}
		reviews = append(reviews, review)
	}
	return reviews, 0, nil
}

// listVersions returns the versions of a merge request. Each push makes one.
func (h *gitLab) listVersions(ctx context.Context, number int) ([]*gitlab.MergeRequestDiffVersion, error) {
	return readAllPages(maxReviews, func(page int) ([]*gitlab.MergeRequestDiffVersion, int, error) {
		opts := &gitlab.GetMergeRequestDiffVersionsOptions{ListOptions: gitLabOptions(page)}
		items, resp, err := h.client.MergeRequests.GetMergeRequestDiffVersions(h.path, int64(number), opts, gitlab.WithContext(ctx))
		if err != nil {
			return nil, 0, err
		}
		return withoutNils(items), nextGitLabPage(resp, page, len(items)), nil
	})
}

// headAt returns the head commit of the latest version created at or before the time at, or "" if there is none.
func headAt(versions []*gitlab.MergeRequestDiffVersion, at time.Time) string {
	var head string
	var latest time.Time
	for _, version := range versions {
		if version.CreatedAt == nil || version.CreatedAt.After(at) {
			continue
		}
		if !version.CreatedAt.Before(latest) {
			head = version.HeadCommitSHA
			latest = *version.CreatedAt
		}
	}
	return head
}
