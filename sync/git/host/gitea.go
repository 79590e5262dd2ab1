package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"code.gitea.io/sdk/gitea"

	"github.com/quorate/quorate/sync/git/commitstatus"
)

type giteaProvider struct{}

// info returns Gitea's static properties. It uses GitLab's comment limit, because Gitea has none (models/issues/comment.go:
// LONGTEXT).
func (giteaProvider) info() providerInfo {
	return providerInfo{
		kind:            Gitea,
		name:            "Gitea",
		pullRequestTerm: "pull request",
		domains:         []string{"codeberg.org", "gitea.com"},
		maxCommentBytes: 1_000_000,
	}
}

func (giteaProvider) apiURL(web *url.URL) *url.URL { return web.JoinPath("api/v1/") }

func (giteaProvider) newForge(addr address, cred credential) (forge, error) {
	owner, name, _ := strings.Cut(addr.path, "/")
	return &giteaHost{url: addr.web.String(), owner: owner, name: name, http: addr.newHTTPClient(cred)}, nil
}

// webhookProof reads the signature header; see https://docs.gitea.com/usage/webhooks.
func (giteaProvider) webhookProof(header http.Header, secret string) (Proof, bool) {
	return parseHexSignature(header.Get("X-Gitea-Signature"), secret)
}

func (giteaProvider) parseWebhook(header http.Header, body []byte) (WebhookEvent, error) {
	return parseGitHubStyleEvent(header.Get("X-Gitea-Event"), body)
}

// giteaHost is the API client for one repository on Gitea and Forgejo.
type giteaHost struct {
	url, owner, name string
	http             *http.Client
}

// giteaPageSize is Gitea's default maximum (MAX_RESPONSE_ITEMS).
const giteaPageSize = 50

// newClient returns a client for one call, because Gitea's client stores the context. NewClient cannot fail when its version
// check is disabled.
func (h *giteaHost) newClient(ctx context.Context) *gitea.Client {
	client, _ := gitea.NewClient(h.url, gitea.SetHTTPClient(h.http), gitea.SetContext(ctx), gitea.SetGiteaVersion(""))
	return client
}

func giteaOptions(page int) gitea.ListOptions {
	return gitea.ListOptions{Page: page, PageSize: giteaPageSize}
}

func nextGiteaPage(resp *gitea.Response, page, items int) int {
	if resp == nil {
		return 0
	}
	return nextPage(resp.Response, page, resp.NextPage, items == giteaPageSize)
}

// postStatus adds a status. Gitea shows the latest one of each context.
func (h *giteaHost) postStatus(ctx context.Context, status commitstatus.Status) error {
	_, _, err := h.newClient(ctx).CreateStatus(h.owner, h.name, status.Commit, gitea.CreateStatusOption{
		State:       gitea.StatusState(status.State),
		Context:     status.Context,
		Description: status.Description,
		TargetURL:   status.URL,
	})
	if h.isMissingCommitError(ctx, err, status.Commit) {
		return &Error{Class: ErrRejected, Detail: "there is no such commit"}
	}
	return err
}

func (h *giteaHost) listStatuses(ctx context.Context, commit string, page int) ([]shownStatus, int, error) {
	items, resp, err := h.newClient(ctx).ListStatuses(h.owner, h.name, commit, gitea.ListStatusesOption{ListOptions: giteaOptions(page)})
	if err != nil {
		return nil, 0, err
	}

	convert := func(s *gitea.Status) shownStatus {
		return shownStatus{id: s.ID, context: s.Context, state: commitstatus.State(s.State)}
	}
	return convertAll(items, convert), nextGiteaPage(resp, page, len(items)), nil
}

// isMissingCommitError reports whether err was caused by an unknown commit. Gitea answers that with HTTP 500, so a second
// request checks whether the commit exists.
func (h *giteaHost) isMissingCommitError(ctx context.Context, err error, commit string) bool {
	apiErr, ok := errors.AsType[*Error](err)
	if !ok || apiErr.Status != http.StatusInternalServerError {
		return false
	}

	_, _, err = h.newClient(ctx).GetSingleCommit(h.owner, h.name, commit)
	return isNotFound(ctx, err)
}

func (h *giteaHost) listPullRequests(ctx context.Context, page int) ([]PullRequest, int, error) {
	ctx = withLenientList[gitea.PullRequest](ctx)
	opts := gitea.ListPullRequestsOptions{State: gitea.StateOpen, ListOptions: giteaOptions(page)}
	items, resp, err := h.newClient(ctx).ListRepoPullRequests(h.owner, h.name, opts)
	if err != nil {
		return nil, 0, err
	}
	return convertAll(items, convertGiteaPullRequest), nextGiteaPage(resp, page, len(items)), nil
}

// convertGiteaPullRequest converts a pull request. One whose source repository was deleted counts as a fork.
func convertGiteaPullRequest(pr *gitea.PullRequest) PullRequest {
	out := PullRequest{
		Number:  int(pr.Index),
		HeadRef: fmt.Sprintf("refs/pull/%d/head", pr.Index),
		Fork:    true,
		Author:  giteaLogin(pr.Poster),
		URL:     pr.HTMLURL,
		Closed:  pr.State == gitea.StateClosed,
		Merged:  pr.HasMerged,

		DiffBase: pr.MergeBase,
	}
	if pr.HasMerged && pr.Merged != nil {
		out.MergedBy = giteaLogin(pr.MergedBy)
		out.MergedAt = *pr.Merged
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

func (h *giteaHost) getPullRequest(ctx context.Context, number int) (PullRequest, error) {
	pr, _, err := h.newClient(ctx).GetPullRequest(h.owner, h.name, int64(number))
	if err != nil || pr == nil {
		return PullRequest{}, err
	}
	return convertGiteaPullRequest(pr), nil
}

func giteaLogin(u *gitea.User) string {
	if u == nil {
		return ""
	}
	return u.UserName
}

func (h *giteaHost) branchTip(ctx context.Context, branch string) (string, error) {
	found, _, err := h.newClient(ctx).GetRepoBranch(h.owner, h.name, branch)
	if err != nil {
		return "", err
	}
	if found == nil || found.Commit == nil {
		return "", nil
	}
	return found.Commit.ID, nil
}

// requiresStatus reads the patterns of the required statuses, in which * also matches a slash. A branch that checks statuses but
// has no patterns can be merged before a status has been posted. Gitea checks no status of a direct push, and tells only an
// administrator who may push, so the token's own user stands for all.
func (h *giteaHost) requiresStatus(ctx context.Context, branch, status string) (bool, error) {
	found, _, err := h.newClient(ctx).GetRepoBranch(h.owner, h.name, branch)
	if err != nil {
		return false, err
	}
	if found == nil || !found.EnableStatusCheck || found.UserCanPush {
		return false, nil
	}

	return slices.ContainsFunc(found.StatusCheckContexts, func(pattern string) bool { return matchesGiteaPattern(pattern, status) }), nil
}

// matchesGiteaPattern reports whether a status matches a glob in which * also matches a slash. An invalid pattern matches nothing.
func matchesGiteaPattern(pattern, status string) bool {
	// In path.Match, * stops at a slash, so slashes are replaced by a character that no status has.
	withoutSlashes := strings.NewReplacer("/", "\x00")
	matches, _ := path.Match(withoutSlashes.Replace(pattern), withoutSlashes.Replace(status))
	return matches
}

// findMergedPullRequest returns the pull request that merged commit into branch, or the zero value if none did. It recognizes
// merge commits, squash commits, and the last commit of a rebase.
func (h *giteaHost) findMergedPullRequest(ctx context.Context, branch, commit string) (PullRequest, error) {
	pr, _, err := h.newClient(ctx).GetCommitPullRequest(h.owner, h.name, commit)
	if err != nil {
		return PullRequest{}, err
	}
	if pr == nil || !pr.HasMerged || pr.Base == nil || pr.Base.Ref != branch {
		return PullRequest{}, nil
	}

	out := convertGiteaPullRequest(pr)

	// Gitea reports the present tip of the source branch as the head, even after the merge. The pull request's own ref stays.
	refs, _, err := h.newClient(ctx).GetRepoRefs(h.owner, h.name, out.HeadRef)
	if isNotFound(ctx, err) {
		return out, nil // an administrator can clean up these refs
	}
	if err != nil {
		return PullRequest{}, err
	}

	for _, ref := range withoutNils(refs) {
		if ref.Ref == out.HeadRef && ref.Object != nil {
			out.Head = ref.Object.SHA
		}
	}
	return out, nil
}

func (h *giteaHost) currentUser(ctx context.Context) (string, error) {
	user, _, err := h.newClient(ctx).GetMyUserInfo()
	if err != nil {
		return "", err
	}
	return giteaLogin(user), nil
}

// listComments returns all comments at once, because Gitea does not paginate them.
func (h *giteaHost) listComments(ctx context.Context, number, page int) ([]Comment, int, error) {
	ctx = withLenientList[gitea.Comment](ctx)
	opts := gitea.ListIssueCommentOptions{ListOptions: giteaOptions(page)}
	items, resp, err := h.newClient(ctx).ListIssueComments(h.owner, h.name, int64(number), opts)
	if err != nil {
		return nil, 0, err
	}

	next := nextGiteaPage(resp, page, 0) // never a full page: the next would repeat it
	return convertAll(items, convertGiteaComment), next, nil
}

func convertGiteaComment(comment *gitea.Comment) Comment {
	return Comment{
		ID:     comment.ID,
		Author: giteaLogin(comment.Poster),
		Body:   comment.Body,
		At:     comment.Updated,
		Edited: !comment.Updated.Equal(comment.Created),
	}
}

func (h *giteaHost) createComment(ctx context.Context, number int, body string) error {
	_, _, err := h.newClient(ctx).CreateIssueComment(h.owner, h.name, int64(number), gitea.CreateIssueCommentOption{Body: body})
	return err
}

func (h *giteaHost) editComment(ctx context.Context, _ int, id int64, body string) error {
	_, _, err := h.newClient(ctx).EditIssueComment(h.owner, h.name, id, gitea.EditIssueCommentOption{Body: body})
	return err
}

func (h *giteaHost) deleteComment(ctx context.Context, _ int, id int64) error {
	_, err := h.newClient(ctx).DeleteIssueComment(h.owner, h.name, id)
	return err
}

// userRole returns the user's permission level in the repository. It needs the token of a repository administrator. Gitea
// refuses other tokens.
func (h *giteaHost) userRole(ctx context.Context, user string) (Role, error) {
	result, _, err := h.newClient(ctx).CollaboratorPermission(h.owner, h.name, user)
	if err != nil {
		return None, err
	}
	if result == nil {
		return None, nil
	}

	role := giteaRoles[result.Permission]
	if role >= Write {
		return role, nil
	}

	teamRole, err := h.readTeamRole(ctx, user)
	if err != nil {
		return None, err
	}
	return max(role, teamRole), nil
}

// readTeamRole returns Write if one of the user's teams may write the repository's code, and otherwise None. An ordinary team has a
// permission for each unit and none for the whole. So since version 1.24, Gitea reports "read" or "none" for its members.
func (h *giteaHost) readTeamRole(ctx context.Context, user string) (Role, error) {
	teams, _, err := h.newClient(ctx).GetRepoTeams(h.owner, h.name)
	if errors.Is(err, ErrRejected) {
		return None, nil // a user owns the repository
	}
	if err != nil {
		return None, err
	}

	for _, team := range withoutNils(teams) {
		if giteaRoles[gitea.AccessMode(team.UnitsMap["repo.code"])] < Write {
			continue
		}

		// The token can read only the teams that its user is in, unless that owns the organization.
		_, _, err := h.newClient(ctx).GetTeamMember(team.ID, user)
		if err == nil {
			return Write, nil
		}
		if !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrRefused) {
			return None, err
		}
	}
	return None, nil
}

var giteaRoles = map[gitea.AccessMode]Role{
	"read":  Read,
	"write": Write,
	"admin": Admin,
	"owner": Admin,
}

// listReviews returns one page of a pull request's reviews, with zero values for comment-only reviews, review requests and
// unsubmitted reviews.
func (h *giteaHost) listReviews(ctx context.Context, number, page int) ([]Review, int, error) {
	opts := gitea.ListPullReviewsOptions{ListOptions: giteaOptions(page)}
	items, resp, err := h.newClient(ctx).ListPullReviews(h.owner, h.name, int64(number), opts)
	if err != nil {
		return nil, 0, err
	}
	return convertAll(items, convertGiteaReview), nextGiteaPage(resp, page, len(items)), nil
}

func convertGiteaReview(review *gitea.PullReview) Review {
	if review.State != gitea.ReviewStateApproved && review.State != gitea.ReviewStateRequestChanges {
		return Review{}
	}
	return Review{
		Author:   giteaLogin(review.Reviewer),
		Commit:   review.CommitID,
		At:       review.Submitted,
		Approved: review.State == gitea.ReviewStateApproved && !review.Dismissed,
	}
}

// maxTeams bounds the teams of an organization that are checked.
const maxTeams = 1000

// listTeamMembers resolves org/team to its ID, which the membership API requires. The token's user must own the organization or be in
// the team.
func (h *giteaHost) listTeamMembers(ctx context.Context, team string, page int) ([]string, int, error) {
	org, name, _ := strings.Cut(team, "/")
	all, err := readAllPages(maxTeams, func(page int) ([]*gitea.Team, int, error) {
		items, resp, err := h.newClient(ctx).ListOrgTeams(org, gitea.ListTeamsOptions{ListOptions: giteaOptions(page)})
		if err != nil {
			return nil, 0, err
		}
		return withoutNils(items), nextGiteaPage(resp, page, len(items)), nil
	})
	if err != nil {
		return nil, 0, err
	}

	i := slices.IndexFunc(all, func(t *gitea.Team) bool { return strings.EqualFold(t.Name, name) })
	if i < 0 {
		return nil, 0, &Error{Class: ErrNotFound}
	}

	members, resp, err := h.newClient(ctx).ListTeamMembers(all[i].ID, gitea.ListTeamMembersOptions{ListOptions: giteaOptions(page)})
	if err != nil {
		return nil, 0, err
	}
	return convertAll(members, giteaLogin), nextGiteaPage(resp, page, len(members)), nil
}
