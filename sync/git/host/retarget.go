package host

import (
	"context"
	"slices"
	"strings"
	"time"

	"code.gitea.io/sdk/gitea"
	"github.com/google/go-github/v88/github"
	gitlab "gitlab.com/gitlab-org/api/client-go/v2"
)

// A review names a head and no base. An approval of a small change on top of another branch would therefore count for that whole
// branch, once the pull request is pointed at main. Each host keeps that event in the pull request's timeline.

// maxEvents bounds the events of one pull request that are read.
const maxEvents = 5000

func (h hostedRepo) Retargeted(ctx context.Context, number int) (time.Time, error) {
	times, err := readAllPages(maxEvents, func(page int) ([]time.Time, int, error) { return h.listRetargets(ctx, number, page) })
	if err != nil {
		return time.Time{}, h.wrapError(ctx, "read the events of "+h.describePullRequest(number), err)
	}
	return slices.MaxFunc(append(times, time.Time{}), time.Time.Compare), nil
}

// listRetargets reads https://docs.github.com/en/rest/using-the-rest-api/issue-event-types.
func (h *gitHub) listRetargets(ctx context.Context, number, page int) ([]time.Time, int, error) {
	opts := gitHubOptions(page)
	items, resp, err := h.client.Issues.ListIssueEvents(ctx, h.owner, h.name, number, &opts)
	if err != nil {
		return nil, 0, err
	}

	times := convertAll(items, func(event *github.IssueEvent) time.Time {
		if kind := event.GetEvent(); kind == "base_ref_changed" || kind == "automatic_base_change_succeeded" {
			return event.GetCreatedAt().Time
		}
		return time.Time{}
	})
	return times, nextGitHubPage(resp, page, len(items)), nil
}

// listRetargets reads the system notes, which no user can edit or delete.
func (h *gitLab) listRetargets(ctx context.Context, number, page int) ([]time.Time, int, error) {
	ctx = withLenientList[gitlab.Note](ctx)
	opts := &gitlab.ListMergeRequestNotesOptions{ListOptions: gitLabOptions(page), Sort: new("asc")}
	items, resp, err := h.client.Notes.ListMergeRequestNotes(h.path, int64(number), opts, gitlab.WithContext(ctx))
	if err != nil {
		return nil, 0, err
	}

	times := convertAll(items, func(note *gitlab.Note) time.Time {
		isRetarget := strings.HasPrefix(note.Body, "changed target branch") || strings.Contains(note.Body, "changed the target branch")
		if note.System && isRetarget && note.CreatedAt != nil {
			return *note.CreatedAt
		}
		return time.Time{}
	})
	return times, nextGitLabPage(resp, page, len(items)), nil
}

func (h *giteaHost) listRetargets(ctx context.Context, number, page int) ([]time.Time, int, error) {
	opts := gitea.ListIssueCommentOptions{ListOptions: giteaOptions(page)}
	items, resp, err := h.newClient(ctx).ListIssueTimeline(h.owner, h.name, int64(number), opts)
	if err != nil {
		return nil, 0, err
	}

	times := convertAll(items, func(event *gitea.TimelineComment) time.Time {
		if event.Type == "change_target_branch" {
			return event.Created
		}
		return time.Time{}
	})

	// Gitea drops the events that the token may not see from a page, and counts only the rest, so only an empty page is the last.
	if resp == nil || len(items) == 0 {
		return times, 0, nil
	}
	return times, page + 1, nil
}
