package host_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/sync/git/host"
)

func TestAnApprovalWithoutATimeIsMatchedToItsCommit(t *testing.T) {
	const (
		first  = `{"head_commit_sha": "first", "created_at": "2026-03-01T10:00:00Z"}`
		second = `{"head_commit_sha": "second", "created_at": "2026-03-01T12:00:00Z"}`
	)
	note := func(user string, hour int, isSystem bool) string {
		return fmt.Sprintf(`{"id": 1, "author": {"username": %q}, "body": "approved this merge request", "system": %t,
			"created_at": "2026-03-01T%d:00:00Z"}`, user, isSystem, hour)
	}

	for name, tc := range map[string]struct{ versions, notes, want string }{
		"there has been one head":         {versions: first, want: "first"},
		"there have been two":             {versions: second + "," + first},
		"its note is before the push":     {versions: second + "," + first, notes: note("ada", 11, true), want: "first"},
		"it was given again":              {versions: second + "," + first, notes: note("ada", 11, true) + "," + note("ada", 13, true), want: "second"},
		"a comment imitates the note":     {versions: second + "," + first, notes: note("ada", 11, true) + "," + note("ada", 13, false), want: "first"},
		"another user has approved since": {versions: second + "," + first, notes: note("ada", 11, true) + "," + note("bob", 13, true), want: "first"},
	} {
		t.Run(name, func(t *testing.T) {
			api := cannedAPI{
				"/approvals": `{"approved_by": [{"user": {"id": 5, "username": "ada"}}]}`,
				"/users/5":   `{"bot": false}`,
				"/versions":  "[" + tc.versions + "]",
				"/notes":     "[" + tc.notes + "]",
			}
			reviews, err := api.open(t, host.GitLab).Reviews(t.Context(), 7)
			if err != nil {
				t.Fatal(err)
			}
			if len(reviews) != 1 || reviews[0].Commit != tc.want {
				t.Errorf("reviews = %+v, want one of the commit %q", reviews, tc.want)
			}
		})
	}
}

// GitLab does not move updated_at for a comment within a minute of it.
func TestAMergeRequestCountsAsUpdatedWhileGitLabHidesComments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := cannedAPI{
			"/merge_requests": fmt.Sprintf(`[{"iid": 7, "state": "opened", "sha": "TIP", "target_branch": "main", "updated_at": %q}]`,
				time.Now().Format(time.RFC3339)),
			"/branches/main": `{"commit": {"id": "TIP"}}`,
		}
		h := api.open(t, host.GitLab)

		var last time.Time
		for i, poll := range []struct {
			after      time.Duration
			wantUpdate bool
		}{{time.Second, true}, {30 * time.Second, true}, {10 * time.Minute, true}, {time.Minute, false}} {
			time.Sleep(poll.after)
			pulls, err := h.PullRequests(t.Context(), "main")
			if err != nil || len(pulls) != 1 {
				t.Fatalf("got %+v and the error %v, want one merge request", pulls, err)
			}
			if got := !pulls[0].Updated.Equal(last); got != poll.wantUpdate {
				t.Errorf("poll %d: updated = %t, want %t", i, got, poll.wantUpdate)
			}
			last = pulls[0].Updated
		}
	})
}
