package review

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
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

// The pull request is merged right after an approval command and a review, with the service either running or stopped.
func TestApprovalsGivenJustBeforeAMergeAreRecorded(t *testing.T) {
	for name, restarts := range map[string]bool{"while it runs": false, "while it does not": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, withState := envWithPullRequest(t), withStateDir(t, t.TempDir())
				ctx, stop := context.WithCancel(t.Context())
				s := d.newService(t, withState)
				go s.Run(ctx)
				advance(time.Minute)
				if restarts {
					stop()
					advance(time.Second)
				}
				id := d.addComment(7, "ada", "/quorate approve")
				d.addComment(7, "ada", "/quorate plan")
				d.grant("eve", host.Write)
				d.mu.Lock()
				d.reviews[7] = []host.Review{{Author: "eve", Commit: hash("b"), Approved: true, At: time.Now()}}
				text := d.commits[hash("b")]["one"]
				d.mu.Unlock()
				d.closePullRequest(7)
				d.push("m", map[string]string{"one": text})
				d.takePlanned()
				if restarts {
					d.failRoleLookups(true) // the first attempts fail
					s = d.startService(t, withState)
				} else {
					s.HandleWebhook(host.WebhookEvent{Number: 7})
				}
				advance(time.Minute)
				d.failRoleLookups(false)
				advance(5 * time.Minute)
				clusters, _ := desired.Build([]desired.File{{Name: "c.yaml", Data: []byte(text)}})
				var approvers []string
				for _, a := range s.cfg.Approvals.ForManifest("one.example.com", clusters[0].Digest) {
					approvers = append(approvers, a.By)
				}
				if got := strings.Join(approvers, " "); got != "ada eve" {
					t.Errorf("approvers = %q, want ada and eve", got)
				}
				wantContains(t, "approval", d.stickyComment(7, fmt.Sprintf("answer-%d", id)), "approved `")
				wantContains(t, "plan", d.stickyComment(7, fmt.Sprintf("answer-%d", id+1)), "the pull request is closed")
				if got := d.takePlanned(); got != "" || len(s.tracked) != 0 {
					t.Errorf("planned %q and still tracking %v, want neither", got, s.tracked)
				}
				stop()
				synctest.Wait()
			})
		})
	}
}

// Two pull requests from forks wait for a plan. One is closed, and the other gets a new commit.
func TestAPlanThatIsNeverMadeDoesNotStayPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		fork := func(pr *host.PullRequest) { pr.Fork = true }
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com")}, fork)
		d.propose(8, "c", map[string]string{"two": clusterManifest("two.example.com")}, fork)
		d.startService(t, func(c *Config) { c.PendingStatuses = d.pendingStatuses })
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

func TestCommandsAreAuditedBeforeTheyAreAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := envWithPullRequest(t)
		var recorded []Command
		var auditErr error
		d.startService(t, func(c *Config) {
			c.Audit = func(_ context.Context, o Command) error {
				d.mu.Lock()
				defer d.mu.Unlock()
				if auditErr == nil {
					recorded = append(recorded, o)
				}
				return auditErr
			}
		})
		advance(2 * time.Second)
		for _, c := range [][2]string{
			{"bob", "/quorate pause the shop is open"}, {"cleo", "/quorate pause me, too"}, {"bob", "/quorate resume"}, {"bob", "/quorate resume"},
			{"ada", "/quorate roll nodes"}, {"bob", "/quorate approve"}, {"ada", "/quorate approve"}, {"ada", "/quorate explain"},
		} {
			d.addComment(7, c[0], c[1])
			advance(time.Minute)
		}
		command := func(verb, argument, by string) Command {
			return Command{Cluster: "one.example.com", Verb: verb, Argument: argument, By: by, PullRequestURL: "#7", Head: hash("b"), Commit: hash("a")}
		}
		want := []Command{command("roll", "nodes", "ada"), command("approve", "", "ada")}
		d.mu.Lock()
		if diff := cmp.Diff(want, recorded); diff != "" {
			t.Errorf("-want +recorded:\n%s", diff)
		}
		d.mu.Unlock()
		d.mu.Lock()
		auditErr = errors.New("S3 is down")
		d.mu.Unlock()
		answer := fmt.Sprintf("answer-%d", d.addComment(7, "ada", "/quorate roll nodes"))
		advance(time.Minute)
		if got := d.stickyComment(7, answer); got != "" {
			t.Errorf("replied %q before the command was audited", got)
		}
		d.mu.Lock()
		auditErr = nil
		d.mu.Unlock()
		advance(10 * time.Minute)
		wantContains(t, "roll", d.stickyComment(7, answer), "the instances of `nodes`")
	})
}
