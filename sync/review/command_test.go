package review

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/sync/git/host"
)

// envWithPullRequest returns a fakeEnv with one cluster on the branch, and pull request 7 by bob, which changes that cluster.
func envWithPullRequest(t testing.TB) *fakeEnv {
	d := newFakeEnv(t)
	one := clusterManifest("one.example.com")
	d.push("a", map[string]string{"one": one})
	d.propose(7, "b", map[string]string{"one": strings.Replace(one, "maxSize: 6", "maxSize: 7", 1)})
	return d
}

func TestCommandsRunOnceAndRequirePermission(t *testing.T) {
	for name, c := range map[string]struct {
		author, body string
		edited       bool
		age          time.Duration
		want         string
	}{
		"plan":                  {author: "bob", body: "/quorate plan\n\nAWS has changed.", want: "`bob`: `bbbbbbbbbbbb` is planned"},
		"by a reader":           {author: "cleo", body: "/quorate plan", want: "plan needs write permission"},
		"by a stranger":         {author: "mallory", body: "/quorate plan", want: "plan needs write permission"},
		"edited":                {author: "ada", body: "/quorate plan", edited: true, want: "edited comments are ignored"},
		"too old":               {author: "ada", body: "/quorate plan", age: 2 * time.Hour, want: "this comment is too old"},
		"another command":       {author: "ada", body: "/quorate pause now", want: "the only command is `/quorate plan`"},
		"a quote":               {author: "bob", body: "> /quorate plan"},
		"not in the first line": {author: "bob", body: "I would say\n/quorate plan"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := envWithPullRequest(t)
				d.startService(t)
				advance(2 * time.Second)
				id := d.addComment(7, c.author, c.body)
				d.mu.Lock()
				last := &d.comments[7][len(d.comments[7])-1]
				last.Edited, last.At = c.edited, last.At.Add(-c.age)
				d.mu.Unlock()
				advance(time.Minute)
				answer := d.stickyComment(7, fmt.Sprintf("answer-%d", id))
				if c.want == "" && answer != "" || !strings.Contains(answer, c.want) {
					t.Errorf("reply = %q, want %q", answer, c.want)
				}
				writesBefore := d.writeCount()
				d.stopService()
				d.startService(t)
				advance(5 * time.Minute)
				if again := d.stickyComment(7, fmt.Sprintf("answer-%d", id)); again != answer || d.writeCount() > writesBefore+1 {
					t.Errorf("after a restart: reply = %q with %d comment writes, want the same reply and at most 1 write", again, d.writeCount()-writesBefore)
				}
			})
		})
	}
}

func TestAFloodOfCommandsDoesNotSilenceAReviewer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := envWithPullRequest(t)
		d.startService(t)
		var lastRefused int64
		for range maxAnswers + 1 {
			lastRefused = d.addComment(7, "mallory", "/quorate plan")
		}
		advance(time.Minute)

		id := d.addComment(7, "ada", "/quorate plan")
		advance(time.Minute)

		wantContains(t, "the reply to the reviewer", d.stickyComment(7, fmt.Sprintf("answer-%d", id)), "is planned")
		if reply := d.stickyComment(7, fmt.Sprintf("answer-%d", lastRefused)); reply != "" {
			t.Errorf("replied %q to a stranger, want no more than %d replies", reply, maxAnswers)
		}
	})
}

// filesWithMaxSize returns the files of a commit in which the cluster's workers have maxSize n.
func filesWithMaxSize(n int) map[string]string {
	return map[string]string{"one": strings.Replace(clusterManifest("one.example.com"), "maxSize: 6", fmt.Sprintf("maxSize: %d", n), 1)}
}

func TestAForkIsNotPlannedAtACommitThatTheUserHasNotSeen(t *testing.T) {
	fork := func(pr *host.PullRequest) { pr.Fork = true }
	for name, afterCommand := range map[string]func(d *fakeEnv, id int64){
		"pushed before the command is read": func(d *fakeEnv, _ int64) { d.propose(7, "c", filesWithMaxSize(90), fork) },
		"pushed and shown before the command is read": func(d *fakeEnv, _ int64) {
			d.failRoleLookups(true)
			d.propose(7, "c", filesWithMaxSize(90), fork)
			advance(time.Minute)
			d.failRoleLookups(false)
		},
		"shown in the second of the command": func(d *fakeEnv, id int64) {
			shown := d.planComment(7).At
			d.editComment(7, id, func(c *host.Comment) { c.At = shown })
		},
		"the service's comment is deleted": func(d *fakeEnv, _ int64) { d.deleteComment(7, d.planComment(7).ID) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := envWithPullRequest(t)
				d.propose(7, "b", filesWithMaxSize(7), fork)
				d.startService(t)
				advance(2 * time.Second)
				id := d.addComment(7, "ada", "/quorate plan")
				afterCommand(d, id)
				advance(5 * time.Minute)
				wantContains(t, "reply", d.stickyComment(7, fmt.Sprintf("answer-%d", id)), "review it, and comment again")
				if got := d.takePlanned(); got != "" {
					t.Errorf("planned %s, want no plan", got)
				}
			})
		})
	}
}

func TestPlanCommandOnAForkAppliesToOneCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		fork := func(pr *host.PullRequest) { pr.Fork, pr.Author = true, "mallory" }
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com")}, fork)
		d.startService(t)
		advance(2 * time.Second)
		d.addComment(7, "mallory", "/quorate plan")
		advance(time.Minute)
		if got := d.takePlanned(); got != "" {
			t.Fatalf("planned %s for a user without permission", got)
		}
		d.addComment(7, "bob", "/quorate plan")
		advance(time.Minute)
		wantContains(t, "asked", d.status("b", "quorate/plan"), "success: ")
		d.stopService()
		d.posted = nil
		d.startService(t)
		advance(time.Minute)
		wantContains(t, "after a restart", d.status("b", "quorate/plan"), "success: ")
		d.takePlanned()
		d.propose(7, "c", map[string]string{"one": clusterManifest("one.example.com") + "# c\n"}, fork)
		advance(time.Minute)
		wantContains(t, "the next commit", d.status("c", "quorate/plan"), "pending: ")
		if got := d.takePlanned(); got != "" {
			t.Errorf("planned %s for the next commit without a new command", got)
		}
	})
}

func TestFailedRoleLookupDoesNotBlockThePlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := envWithPullRequest(t)
		d.addComment(7, "ada", "/quorate plan")
		d.startService(t, func(cfg *Config) { cfg.Host = hostWithoutRoles{d} })
		advance(time.Minute)
		wantContains(t, "roll-up", d.status("b", "quorate/plan"), "success: ")
		if got := d.stickyComment(7, "answer-1"); got != "" {
			t.Errorf("replied %q, want no reply while the role is unknown", got)
		}
	})
}

type hostWithoutRoles struct{ *fakeEnv }

func (hostWithoutRoles) Role(context.Context, string) (host.Role, error) {
	return host.None, errors.New("403")
}
