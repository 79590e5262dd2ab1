package review

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

// closePullRequest removes a pull request from the open ones, as merging or closing it does.
func (d *fakeEnv) closePullRequest(number int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.pulls, number)
}

// pendingStatuses returns the commit statuses whose latest state is pending.
func (d *fakeEnv) pendingStatuses() []commitstatus.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	last := map[[2]string]commitstatus.Status{}
	for _, s := range d.posted {
		last[[2]string{s.Commit, s.Context}] = s
	}
	var all []commitstatus.Status
	for _, s := range last {
		if s.State == commitstatus.Pending {
			all = append(all, s)
		}
	}
	return all
}

// Two pull requests from forks wait for a plan. One is closed, and the other gets a new commit.
func TestAPlanThatIsNeverMadeDoesNotStayPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		fork := func(pr *host.PullRequest) { pr.Fork = true }
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com")}, fork)
		d.propose(8, "c", map[string]string{"two": clusterManifest("two.example.com")}, fork)
		d.startService(t, func(c *Config) { stubsOf(c).pendingStatuses = d.pendingStatuses })
		advance(time.Minute)
		wantContains(t, "open", d.status("b", "quorate/plan"), "pending: ")
		d.closePullRequest(7)
		d.propose(8, "d", map[string]string{"two": clusterManifest("two.example.com")}, fork)
		advance(2 * time.Minute)
		wantContains(t, "closed", d.status("b", "quorate/plan"), "error: never planned: the pull request was merged, closed or updated")
		wantContains(t, "overtaken", d.status("c", "quorate/plan"), "error: never planned")
		wantContains(t, "open", d.status("d", "quorate/plan"), "pending: ")
	})
}

func TestWhatWasReviewedStaysWhileTheHostListsASquashedPullRequest(t *testing.T) {
	for name, restarts := range map[string]bool{"in one process": false, "across a restart": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lab := newApprovalLab(t)
				lab.service = lab.startService(t)
				lab.expect("b", statusUnapproved)
				lab.review("ada", true)
				lab.expect("b", statusApproved)
				reviewed := lab.stickyComment(7, commentName)

				if restarts {
					lab.stopService()
				}
				lab.push("d", labFiles("b"))
				if restarts {
					lab.service = lab.startService(t)
				}

				lab.expect("b", statusApproved)
				if got := lab.stickyComment(7, commentName); got != reviewed {
					t.Errorf("the comment has changed to:\n%s", got)
				}

				// It is still open, so another pull request has made the same change.
				advance(mergeLag)
				lab.expect("b", "no approval is needed")
			})
		})
	}
}

func TestAPlanThatEndsAfterTheMergeLeavesTheReviewedComment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := newApprovalLab(t)
		lab.service = lab.startService(t)
		lab.expect("b", statusUnapproved)
		reviewed := lab.stickyComment(7, commentName)

		// The merge is applied while a slow plan is being made, so that plan is not the one that was reviewed.
		lab.changeAWS(func() {
			lab.surplus = nil
			lab.observe = func(c desired.Cluster) (actual.State, error) {
				lab.closePullRequest(7)
				time.Sleep(2 * time.Minute)
				return lab.observeCluster(c)
			}
		})
		advance(10 * time.Minute)

		if got := lab.stickyComment(7, commentName); got != reviewed {
			t.Errorf("the comment has changed to:\n%s", got)
		}
	})
}
