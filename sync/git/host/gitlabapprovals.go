package host

import (
	"context"
	"slices"
	"time"

	gitlab "gitlab.com/gitlab-org/api/client-go/v2"
)

// gitLabApprovalNote is the text of the system note that GitLab adds for an approval.
const gitLabApprovalNote = "approved this merge request"

// findApprovalNotes returns when each user last approved a merge request, by its system notes. Older GitLab has no approved_at, and
// no approval would count there. It makes no request if all approvals have their time.
func (h *gitLab) findApprovalNotes(
	ctx context.Context, number int, approvals []*gitlab.MergeRequestApproverUser,
) (map[string]time.Time, error) {
	approvedAt := map[string]time.Time{}
	if !slices.ContainsFunc(withoutNils(approvals), func(a *gitlab.MergeRequestApproverUser) bool { return a.ApprovedAt == nil }) {
		return approvedAt, nil
	}

	ctx = withLenientList[gitlab.Note](ctx)
	notes, err := readAllPages(maxComments, func(page int) ([]*gitlab.Note, int, error) {
		opts := &gitlab.ListMergeRequestNotesOptions{ListOptions: gitLabOptions(page), Sort: new("asc")}
		items, resp, err := h.client.Notes.ListMergeRequestNotes(h.path, int64(number), opts, gitlab.WithContext(ctx))
		if err != nil {
			return nil, 0, err
		}
		return withoutNils(items), nextGitLabPage(resp, page, len(items)), nil
	})
	if err != nil {
		return nil, err
	}

	for _, note := range notes {
		isApproval := note.System && note.Body == gitLabApprovalNote // any user can write that text, but not as a system note
		if isApproval && note.CreatedAt != nil && note.CreatedAt.After(approvedAt[note.Author.Username]) {
			approvedAt[note.Author.Username] = *note.CreatedAt
		}
	}
	return approvedAt, nil
}

// isBot reports whether a user is a service account, or the user of an access token. Say a Maintainer creates a service account, gives it
// the name of a person, and lets it approve their own change. Only the user's own record tells it from a person
// (https://docs.gitlab.com/api/users/#get-a-single-user).
func (h *gitLab) isBot(ctx context.Context, approver *gitlab.BasicUser) (_ bool, err error) {
	id := approver.ID
	if id == 0 {
		if id, err = h.findUserID(ctx, approver.Username); err != nil {
			return false, err
		}
	}

	user, _, err := h.client.Users.GetUser(id, nil, gitlab.WithContext(ctx))
	if isNotFound(ctx, err) {
		return false, nil // the user has been deleted, and so has no role with which an approval would count
	}
	if err != nil {
		return false, err
	}
	if user == nil {
		return false, &Error{Class: ErrUnavailable, Detail: "the record of a reviewer is empty"}
	}
	return user.Bot, nil
}

// findOnlyHead returns the head commit of a merge request that has never had another, or "".
func findOnlyHead(versions []*gitlab.MergeRequestDiffVersion) string {
	var head string
	for i, version := range versions {
		if i > 0 && version.HeadCommitSHA != head {
			return ""
		}
		head = version.HeadCommitSHA
	}
	return head
}
