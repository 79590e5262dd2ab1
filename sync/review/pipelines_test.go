package review

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

func TestWhenAPipelineIsSearchedFor(t *testing.T) {
	success := statusesByContext{approvalsContext: {State: commitstatus.Success}}
	pending := statusesByContext{approvalsContext: {State: commitstatus.Pending}}

	for _, tc := range []struct {
		name   string
		last   pipelineCheck
		wanted statusesByContext
		want   bool
	}{
		{
			name: "a merge request without statuses costs nothing",
		},
		{
			name:   "an idle merge request that may be merged costs nothing",
			last:   pipelineCheck{head: "b", posted: success},
			wanted: success,
		},
		{
			name:   "a merge request that is held back is checked each time",
			last:   pipelineCheck{head: "b", posted: pending},
			wanted: pending,
			want:   true,
		},
		{
			name:   "a new status goes to the present pipeline",
			last:   pipelineCheck{head: "b", posted: pending},
			wanted: success,
			want:   true,
		},
		{
			name:   "a merge request that was updated is checked",
			last:   pipelineCheck{head: "b", posted: success, updated: time.Unix(1, 0)},
			wanted: success,
			want:   true,
		},
		{
			name:   "a failed search is repeated",
			last:   pipelineCheck{head: "b", posted: success, err: host.ErrUnavailable},
			wanted: success,
			want:   true,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := tc.last.isDue(host.PullRequest{Head: "b"}, tc.wanted); got != tc.want {
				t.Errorf("isDue() = %t, want %t", got, tc.want)
			}
		})
	}
}

// jobsOf returns the latest state of each context in a pipeline.
func (d *fakeEnv) jobsOf(pipeline int64) map[string]commitstatus.State {
	d.mu.Lock()
	defer d.mu.Unlock()

	jobs := map[string]commitstatus.State{}
	for _, s := range d.posted {
		if s.Pipeline.ID == pipeline {
			jobs[s.Context] = s.State
		}
	}
	return jobs
}

func TestANewPipelineGetsTheStatusesThatHoldBackTheMerge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rulebook = "apiVersion: quorate.dev/v1\nkind: Rules\nenvironments:\n" +
			"- {name: prod, paths: ['**'], approvals: [{risks: [security], count: 1}]}\n"
		d := newFakeEnv(t)
		d.push("a", map[string]string{"quorate.yaml": rulebook})
		d.propose(7, "b", nil)

		var deciding atomic.Int64
		deciding.Store(1)
		d.startService(t, func(c *Config) {
			stubsOf(c).pendingStatuses = d.pendingStatuses
			c.FindPipeline = func(_ context.Context, pr host.PullRequest) (commitstatus.Pipeline, error) {
				return commitstatus.Pipeline{MergeRequest: pr.Number, ID: deciding.Load()}, nil
			}
		})
		advance(5 * time.Minute)
		wantContains(t, "approvals", d.status("b", approvalsContext), "[ApprovalsMissing]")

		// The merge request's timestamp stays the same.
		deciding.Store(2)
		advance(defaultPoll)
		want := map[string]commitstatus.State{approvalsContext: commitstatus.Pending, rollUpContext: commitstatus.Success}
		if diff := cmp.Diff(want, d.jobsOf(2)); diff != "" {
			t.Errorf("jobs of the new pipeline (-want +got):\n%s", diff)
		}

		d.closePullRequest(7)
		advance(defaultPoll)
		if got := d.jobsOf(2)[approvalsContext]; got != commitstatus.Error {
			t.Errorf("the job of the closed merge request is %s, want error", got)
		}
	})
}
