package review

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/status"
)

// A healthLog turns the health of reviews into events, as the notifier does.
type healthLog struct {
	mu        sync.Mutex
	incidents status.Incidents
	events    []status.Event
}

func (l *healthLog) connect(c *Config) {
	stubsOf(c).onHealth = func(_ context.Context, problem condition.Condition) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.events = append(l.events, l.incidents.Observe(status.OfReviews(problem), time.Now())...)
	}
}

// expect checks the kinds of all events so far, and the cause of the last one.
func (l *healthLog) expect(t *testing.T, cause string, kinds ...status.EventKind) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()

	hasKind := func(event status.Event, kind status.EventKind) bool { return event.Kind == kind }
	if !slices.EqualFunc(l.events, kinds, hasKind) {
		t.Fatalf("events = %+v, want %v", l.events, kinds)
	}
	if len(kinds) > 0 {
		wantContains(t, "cause", l.events[len(kinds)-1].Cause, cause)
	}
}

// A refusingHost refuses one kind of request at a time.
type refusingHost struct {
	*fakeEnv

	refused atomic.Value
}

func (h *refusingHost) check(request string) error {
	if h.refused.Load() == request {
		return host.ErrRefused
	}
	return nil
}

func (h *refusingHost) PullRequests(ctx context.Context, branch string) ([]host.PullRequest, error) {
	pulls, _ := h.fakeEnv.PullRequests(ctx, branch)
	return pulls, h.check("pulls")
}

func (h *refusingHost) MergeGroups(context.Context, string) ([]host.PullRequest, error) {
	return nil, h.check("merge groups")
}

func (h *refusingHost) Comments(ctx context.Context, number int) ([]host.Comment, error) {
	comments, _ := h.fakeEnv.Comments(ctx, number)
	return comments, h.check("comments")
}

func (h *refusingHost) Role(_ context.Context, user string) (host.Role, error) {
	return host.Write, h.check("role of " + user)
}

func (h *refusingHost) connect(c *Config) {
	c.Host = h
	stubsOf(c).failedStatuses = func() map[string]error { return map[string]error{hash("b"): h.check("statuses")} }
	c.FindPipeline = func(_ context.Context, pr host.PullRequest) (commitstatus.Pipeline, error) {
		return commitstatus.Pipeline{MergeRequest: pr.Number}, h.check("pipeline")
	}
}

// newRefusingHost returns a host with the pull request 7, which touches no cluster.
func newRefusingHost(t *testing.T, request string) *refusingHost {
	t.Helper()
	h := &refusingHost{fakeEnv: newFakeEnv(t)}
	h.refused.Store(request)
	h.push("a", nil)
	h.propose(7, "b", nil)
	return h
}

func TestAFailureToReviewIsNotifiedOnceAndSoIsItsEnd(t *testing.T) {
	for _, tc := range []struct {
		name    string
		refused string
		want    string
	}{
		{
			name:    "the token has expired",
			refused: "pulls",
			want:    "pull requests are not being reviewed",
		},
		{
			name:    "the merge queue cannot be read",
			refused: "merge groups",
			want:    "pull requests are not being reviewed",
		},
		{
			name:    "the comments cannot be read",
			refused: "comments",
			want:    "the review of #7 keeps failing",
		},
		{
			name:    "a status cannot be posted",
			refused: "statuses",
			want:    "the review of #7 keeps failing",
		},
		{
			name:    "the pipeline cannot be found",
			refused: "pipeline",
			want:    "the review of #7 keeps failing",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log healthLog
				h := newRefusingHost(t, tc.refused)
				h.startService(t, h.connect, log.connect)
				advance(50 * time.Second)
				log.expect(t, "")
				advance(time.Minute)
				log.expect(t, tc.want, status.EventFailed)

				// A restart is no recovery.
				h.stopService()
				h.startService(t, h.connect, log.connect)
				advance(5 * time.Minute)
				log.expect(t, tc.want, status.EventFailed)

				h.refused.Store("")
				advance(time.Minute)
				log.expect(t, tc.want, status.EventFailed, status.EventRecovered)
			})
		})
	}
}

func TestAPullRequestThatIsLeftFailingHidesNoNewerOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log healthLog
		h := newRefusingHost(t, "comments")
		h.startService(t, h.connect, log.connect)
		advance(2 * time.Minute)

		h.propose(8, "c", nil)
		advance(3 * time.Minute)
		log.expect(t, "#8, #7", status.EventFailed, status.EventFailed)

		h.closePullRequest(7)
		h.closePullRequest(8)
		advance(time.Minute)
		log.expect(t, "#8, #7", status.EventFailed, status.EventFailed, status.EventRecovered)
	})
}

func TestAFailedPlanIsNotifiedOnlyIfTheServiceLacksAccess(t *testing.T) {
	for _, tc := range []struct {
		name string
		err  error
		want []status.EventKind
	}{
		{
			name: "AWS refuses the role for pull requests",
			err:  &smithy.GenericAPIError{Code: "ExpiredToken"},
			want: []status.EventKind{status.EventFailed},
		},
		{
			name: "the manifests name an unknown state store",
			err:  errors.New("no merged manifest names the state store"),
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log healthLog
				d := newFakeEnv(t)
				d.push("a", nil)
				d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com")})
				d.startService(t, log.connect, func(c *Config) {
					stubsOf(c).plan = func(context.Context, planning.Merge, bool) (planning.Proposal, error) {
						return planning.Proposal{}, tc.err
					}
				})

				advance(2 * time.Minute)
				log.expect(t, "plan one.example.com", tc.want...)
			})
		})
	}
}

func TestACommandThatFailsHoldsUpNoOtherUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newRefusingHost(t, "role of ghost")
		h.addComment(7, "ghost", "/quorate plan")
		id := h.addComment(7, "ada", "/quorate plan")

		h.startService(t, h.connect)
		advance(time.Minute)
		wantContains(t, "answer", h.stickyComment(7, fmt.Sprintf("answer-%d", id)), "ada")
	})
}
