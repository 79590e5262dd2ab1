package review

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

// countingHost counts the calls that a review makes. Without a call there is no request, whichever kind the host is.
type countingHost struct {
	host.Host
	calls atomic.Int64
}

func (h *countingHost) count() host.Host {
	h.calls.Add(1)
	return h.Host
}

func (h *countingHost) PullRequests(ctx context.Context, branch string) ([]host.PullRequest, error) {
	return h.count().PullRequests(ctx, branch)
}

func (h *countingHost) Post(ctx context.Context, status commitstatus.Status) error {
	return h.count().Post(ctx, status)
}

func (h *countingHost) UpsertComment(ctx context.Context, number int, sticky host.StickyComment) error {
	return h.count().UpsertComment(ctx, number, sticky)
}

func (h *countingHost) StickyComments(ctx context.Context, number int) (map[string]host.Comment, error) {
	return h.count().StickyComments(ctx, number)
}

func (h *countingHost) Comments(ctx context.Context, number int) ([]host.Comment, error) {
	return h.count().Comments(ctx, number)
}

func (h *countingHost) Reviews(ctx context.Context, number int) ([]host.Review, error) {
	return h.count().Reviews(ctx, number)
}

func (h *countingHost) RequiresStatus(ctx context.Context, branch, status string) (bool, error) {
	return h.count().RequiresStatus(ctx, branch, status)
}

func TestAnUnrelatedMergeCostsNoRequest(t *testing.T) {
	for name, merged := range map[string]map[string]string{
		"it changes no file that Quorate reads": labBase(),
		"it adds another cluster":               withSecondCluster(labBase()),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// One pull request changes a cluster, and 60 change none.
				lab := newApprovalLab(t)
				for i := range 60 {
					lab.propose(100+i, fmt.Sprintf("c%03d", i), labBase())
				}

				counter := &countingHost{Host: lab.fakeEnv}
				lab.startService(t, func(cfg *Config) {
					cfg.Host = counter
					stubsOf(cfg).Poster = counter
				})
				lab.expect("b", statusUnapproved)

				counter.calls.Store(0)
				advance(4 * defaultPoll)
				idle := counter.calls.Swap(0)

				lab.push("d", merged)
				advance(4 * defaultPoll)
				if got := counter.calls.Load(); got != idle {
					t.Errorf("four polls made %d calls after the merge, want %d as before it", got, idle)
				}
			})
		})
	}
}

func TestAnUnrelatedMergeHidesNothing(t *testing.T) {
	for name, play := range map[string]func(lab *approvalLab){
		"the status of a failed fetch is replaced": func(lab *approvalLab) {
			lab.change(func() { lab.fetchErr = errors.New("the connection was reset") })
			lab.push("d", labBase())
			lab.expect("b", "error: cannot read the pull request")

			lab.change(func() { lab.fetchErr = nil })
			lab.expect("b", statusUnapproved)
		},
		"a command in the same poll is answered": func(lab *approvalLab) {
			id := lab.addComment(7, "bob", "/quorate plan")
			lab.push("d", labBase())
			advance(defaultPoll)

			wantContains(lab.t, "answer", lab.stickyComment(7, answerName(host.Comment{ID: id})), "is planned")
		},
		"a new common ancestor gives a pull request an effect": func(lab *approvalLab) {
			lab.propose(8, "c", labBase())
			lab.push("d", labBase("d"))
			advance(2 * defaultPoll)
			wantContains(lab.t, "the plan", lab.status("c", rollUpContext), "no cluster is touched")

			lab.change(func() { lab.parents[hash("c")] = hash("e") })
			lab.push("e", labBase("d"))
			advance(2 * defaultPoll)
			wantContains(lab.t, "the plan", lab.status("c", rollUpContext), "success: one.example.com: ")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lab := newApprovalLab(t)
				lab.startService(t)
				lab.expect("b", statusUnapproved)

				play(lab)
			})
		})
	}
}
