package review

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/approval"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/state"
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
		"pause":                       {author: "bob", body: "/quorate pause the shop is open", want: "`bob`: paused `one.example.com`"},
		"pause without a reason":      {author: "bob", body: "/quorate pause", want: "give a reason"},
		"pause by a reader":           {author: "cleo", body: "/quorate pause now", want: "pause needs write permission, and you have read"},
		"pause by a stranger":         {author: "mallory", body: "/quorate pause now", want: "and you have none"},
		"pause that was edited":       {author: "ada", body: "/quorate pause now", edited: true, want: "edited comments are ignored"},
		"pause of long ago":           {author: "ada", body: "/quorate pause now", age: 2 * time.Hour, want: "this comment is too old"},
		"resume of nothing":           {author: "bob", body: "/quorate resume", want: "no command paused"},
		"roll by a writer":            {author: "bob", body: "/quorate roll nodes", want: "roll needs admin permission, and you have write"},
		"roll":                        {author: "ada", body: "/quorate roll nodes", want: "the instances of `nodes` in `one.example.com`"},
		"roll of control-plane nodes": {author: "ada", body: "/quorate roll master-us-east-1a", want: "the instances of `master-us-east-1a`"},
		"roll of no group":            {author: "ada", body: "/quorate roll nobody", want: "is an instance group of 0 of the clusters"},
		"explain":                     {author: "bob", body: "/quorate explain", want: "    it waits for the moon"},
		"something else":              {author: "bob", body: "/quorate destroy", want: "there is no such command"},
		"approval of one's own":       {author: "bob", body: "/quorate approve", want: "you cannot approve your own pull request"},
		"approval":                    {author: "ada", body: "/quorate approve\n\nWell done.", want: "approved `one.example.com` at `bbbbbbbbbbbb`"},
		"markup in what is quoted":    {author: "bob", body: "/quorate `@ada` <img src=x> | [x](https://evil.example)", want: "there is no such command"},
		"a quote":                     {author: "bob", body: "> /quorate pause now"},
		"something in between":        {author: "bob", body: "I would say\n/quorate pause now"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := envWithPullRequest(t)
				d.startService(t, func(cfg *Config) {
					cfg.Explain = func(string) string { return "it waits for the moon" }
				})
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

func TestCommandsSurviveRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, withState := envWithPullRequest(t), withStateDir(t, t.TempDir())
		store := state.New(&d.bucket, "one.example.com/")
		var notified []string
		d.startService(t, withState, func(cfg *Config) { cfg.OnCommand = func(name string) { notified = append(notified, name) } })
		advance(2 * time.Second)
		d.addComment(7, "ada", "/quorate roll nodes")
		requestedAt := time.Now()
		d.addComment(7, "bob", "/quorate pause the shop is open")
		advance(time.Minute)
		clusters, _ := desired.Build([]desired.File{{Name: "c.yaml", Data: []byte(clusterManifest("one.example.com"))}})
		got := d.newService(t, withState).cfg.Approvals.WithRollouts(clusters[0])
		group, _ := approval.FindGroup(got, "nodes")
		if at := got.Rolling[group].RollAt; len(at) != 1 || !at[0].Equal(requestedAt) {
			t.Errorf("RollAt = %v, want the time of the roll command", at)
		}
		if pause, err := store.Pause(t.Context()); err != nil || pause == nil || pause.String() != "the shop is open (by bob)" {
			t.Errorf("Pause() = %v, %v; want bob's pause", pause, err)
		}
		d.addComment(7, "bob", "/quorate resume")
		advance(time.Minute)
		if doc, err := store.PauseState(t.Context()); err != nil || doc.Pause != nil || len(doc.Unaudited) != 2 || doc.Unaudited[1].PullRequest != "#7" || len(notified) != 3 {
			t.Errorf("got pause state %+v, error %v and OnCommand calls %v; want no pause, 2 unaudited events and 3 calls", doc, err, notified)
		}
	})
}

func TestApprovalCountsOnlyForTheManifestThatWasShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := envWithPullRequest(t)
		var approvals *approval.Store
		d.startService(t, func(cfg *Config) { approvals = cfg.Approvals })
		advance(2 * time.Second)
		digest := func(text string) string {
			clusters, _ := desired.Build([]desired.File{{Name: "c.yaml", Data: []byte(text)}})
			return clusters[0].Digest
		}
		first := digest(d.commits[hash("b")]["one"])
		// The push comes before the comment is read.
		d.addComment(7, "ada", "/quorate approve")
		updated := strings.Replace(clusterManifest("one.example.com"), "maxSize: 6", "maxSize: 90", 1)
		d.propose(7, "c", map[string]string{"one": updated})
		advance(time.Minute)
		if got := approvals.ForManifest("one.example.com", digest(updated)); len(got) != 0 {
			t.Errorf("a manifest that the approver never saw has approvals: %+v", got)
		}
		d.addComment(7, "ada", "/quorate approve")
		d.mu.Lock()
		d.reviews[7] = []host.Review{
			{Author: "bob", Commit: hash("c"), Approved: true},
			{Author: "cleo", Commit: hash("c"), Approved: true},
			{Author: "dora", Commit: hash("b"), Approved: true},
			{Author: "eve", Commit: hash("c"), Approved: true},
		}
		d.roles["dora"], d.roles["eve"] = host.Write, host.Write
		d.mu.Unlock()
		advance(time.Minute)
		var approvers []string
		for _, a := range approvals.ForManifest("one.example.com", digest(updated)) {
			approvers = append(approvers, a.By)
		}
		if strings.Join(approvers, " ") != "ada eve" {
			t.Errorf("approvers = %v, want ada and eve: bob is the author, cleo can only read, dora reviewed another commit", approvers)
		}
		if got := approvals.ForManifest("one.example.com", first); len(got) != 0 {
			t.Errorf("approvals of the previous head = %+v, want none", got)
		}
	})
}

// startApprovalTest runs a service on envWithPullRequest. approversOf returns the users who approved the manifest of a commit.
func startApprovalTest(t *testing.T, options ...func(*Config)) (d *fakeEnv, s *Service, approversOf func(name string) string) {
	d = envWithPullRequest(t)
	var approvals *approval.Store
	s = d.startService(t, append(options, func(cfg *Config) { approvals = cfg.Approvals })...)
	advance(2 * time.Second)
	return d, s, func(name string) string {
		d.mu.Lock()
		text := d.commits[hash(name)]["one"]
		d.mu.Unlock()
		clusters, _ := desired.Build([]desired.File{{Name: "c.yaml", Data: []byte(text)}})
		var approvers []string
		for _, a := range approvals.ForManifest("one.example.com", clusters[0].Digest) {
			approvers = append(approvers, a.By)
		}
		return strings.Join(approvers, " ")
	}
}

// filesWithMaxSize returns the files of a commit in which the cluster's workers have maxSize n.
func filesWithMaxSize(n int) map[string]string {
	return map[string]string{"one": strings.Replace(clusterManifest("one.example.com"), "maxSize: 6", fmt.Sprintf("maxSize: %d", n), 1)}
}

// An approval counts only if an eligible user gave it after the plan was shown. The cases vary the user and the order of events.
func TestApprovalRequiresAnEligibleUserWhoSawThePlan(t *testing.T) {
	for name, c := range map[string]struct {
		scenario func(d *fakeEnv, s *Service) (id int64)
		head     string
		want     string // part of the reply
		counts   bool
	}{
		"after the plan": {func(d *fakeEnv, _ *Service) int64 { return d.addComment(7, "ada", "/quorate approve") }, "b", "approved `", true},
		"in the second of the plan": {func(d *fakeEnv, _ *Service) int64 {
			id, shown := d.addComment(7, "ada", "/quorate approve"), d.planComment(7).At
			d.editComment(7, id, func(c *host.Comment) { c.At = shown })
			return id
		}, "b", "is newer than your comment", false},
		"before a push, and read after it": {func(d *fakeEnv, _ *Service) int64 {
			id := d.addComment(7, "ada", "/quorate approve")
			d.propose(7, "c", filesWithMaxSize(90))
			return id
		}, "c", "was pushed after the plan that you saw", false},
		"before a push, and read when its plan is shown": {func(d *fakeEnv, _ *Service) int64 {
			d.failRoleLookups(true)
			id := d.addComment(7, "ada", "/quorate approve")
			advance(time.Minute)
			d.propose(7, "c", filesWithMaxSize(90))
			advance(time.Minute)
			d.failRoleLookups(false)
			return id
		}, "c", "is newer than your comment", false},
		"after a push whose plan failed": {func(d *fakeEnv, _ *Service) int64 {
			d.failAWS(errors.New("RequestLimitExceeded"))
			d.propose(7, "c", filesWithMaxSize(90))
			advance(time.Minute)
			return d.addComment(7, "ada", "/quorate approve")
		}, "c", "there is no plan of `one.example.com`", false},
		"of a plan that somebody made up": {func(d *fakeEnv, _ *Service) int64 {
			d.editComment(7, d.planComment(7).ID, func(c *host.Comment) { c.Body = strings.Replace(c.Body, "in place", "nothing", 1) })
			return d.addComment(7, "ada", "/quorate approve")
		}, "b", "another user has edited the comment above", false},
		"when somebody threw our comment away": {func(d *fakeEnv, _ *Service) int64 {
			d.deleteComment(7, d.planComment(7).ID)
			return d.addComment(7, "ada", "/quorate approve")
		}, "b", "was pushed after the plan that you saw", false},
		"by the account of the service":   {func(d *fakeEnv, _ *Service) int64 { return d.addComment(7, botUser, "/quorate approve") }, "b", "a bot cannot approve", false},
		"by a program":                    {func(d *fakeEnv, _ *Service) int64 { return d.addComment(7, "actions[bot]", "/quorate approve") }, "b", "a bot cannot approve", false},
		"by the author, in other letters": {func(d *fakeEnv, _ *Service) int64 { return d.addComment(7, "BOB", "/quorate approve") }, "b", "your own pull request", false},
		"by somebody who might write before": {func(d *fakeEnv, _ *Service) int64 {
			d.failRoleLookups(true)
			id := d.addComment(7, "ada", "/quorate approve")
			advance(time.Minute)
			d.grant("ada", host.Read)
			d.failRoleLookups(false)
			return id
		}, "b", "approve needs write permission", false},
		"by an edited comment": {func(d *fakeEnv, _ *Service) int64 {
			id := d.addComment(7, "ada", "Interesting.")
			d.editComment(7, id, func(c *host.Comment) { c.Body, c.Edited, c.At = "/quorate approve", true, time.Now() })
			return id
		}, "b", "edited comments are ignored", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, s, approversOf := startApprovalTest(t)
				for _, user := range []string{botUser, "actions[bot]", "BOB"} {
					d.grant(user, host.Admin)
				}
				id := c.scenario(d, s)
				advance(5 * time.Minute)
				wantContains(t, "answer", d.stickyComment(7, fmt.Sprintf("answer-%d", id)), c.want)
				if got := approversOf(c.head); (got != "") != c.counts {
					t.Errorf("unexpected approvers %q", got)
				}
				d.addComment(7, "bob", "/quorate plan")
				advance(time.Minute)
				wantContains(t, "written again", d.stickyComment(7, "plan"), "Commit `"+hash(c.head)[:7])
				if got := d.stickyComment(7, "plan"); strings.Contains(got, ": no changes") {
					t.Errorf("the plan comment still has the forged text:\n%s", got)
				}
			})
		})
	}
}

// The cases cover every way to withdraw an approval.
func TestApprovalIsRevokedWithItsCommentReviewOrPermission(t *testing.T) {
	review := func(approved bool) func(d *fakeEnv, _ int64) {
		return func(d *fakeEnv, _ int64) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.reviews[7] = []host.Review{{Author: "ada", Commit: hash("b"), Approved: approved, At: time.Now()}}
			d.touch(7)
		}
	}
	dismissReviews := func(d *fakeEnv, _ int64) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.reviews[7] = nil
		d.touch(7)
	}
	for name, c := range map[string]struct {
		steps []func(d *fakeEnv, id int64)
		want  string
	}{
		"nothing happens":              {nil, "ada"},
		"the comment is thrown away":   {[]func(*fakeEnv, int64){func(d *fakeEnv, id int64) { d.deleteComment(7, id) }}, ""},
		"the comment is edited":        {[]func(*fakeEnv, int64){func(d *fakeEnv, id int64) { d.editComment(7, id, func(c *host.Comment) { c.Edited = true }) }}, ""},
		"the right is withdrawn":       {[]func(*fakeEnv, int64){func(d *fakeEnv, _ int64) { d.grant("ada", host.Read); d.addComment(7, "bob", "Oh.") }}, ""},
		"changes are asked for":        {[]func(*fakeEnv, int64){review(false)}, ""},
		"changes, and approved again":  {[]func(*fakeEnv, int64){review(false), func(d *fakeEnv, _ int64) { d.addComment(7, "ada", "/quorate approve") }}, "ada"},
		"a review of the same":         {[]func(*fakeEnv, int64){review(true)}, "ada"},
		"a review that is taken back":  {[]func(*fakeEnv, int64){func(d *fakeEnv, id int64) { d.deleteComment(7, id) }, review(true), dismissReviews}, ""},
		"somebody else says something": {[]func(*fakeEnv, int64){func(d *fakeEnv, _ int64) { d.addComment(7, "cleo", "/quorate approve") }}, "ada"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, _, approversOf := startApprovalTest(t)
				id := d.addComment(7, "ada", "/quorate approve")
				advance(time.Minute)
				if got := approversOf("b"); got != "ada" {
					t.Fatalf("initial approvers = %q, want ada", got)
				}
				for _, step := range c.steps {
					step(d, id)
					advance(2 * time.Minute)
				}
				if got := approversOf("b"); got != c.want {
					t.Errorf("approvers = %q, want %q", got, c.want)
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
		d.addComment(7, "ada", "/quorate pause now")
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

func TestAnApprovalCoversUnappliedCommitsOnlyIfTheyWereShown(t *testing.T) {
	pushed := map[string]string{"one": clusterManifest("one.example.com") + "# pushed\n"}
	review := func(d *fakeEnv) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.reviews[7] = []host.Review{{Author: "ada", Commit: d.pulls[7].Head, Approved: true, At: time.Now()}}
		d.touch(7)
	}
	for name, c := range map[string]struct {
		scenario func(d *fakeEnv)
		covers   bool
	}{
		"after the plan": {review, true},
		"before the plan": {func(d *fakeEnv) {
			d.propose(7, "c", filesWithMaxSize(90))
			review(d)
		}, false},
		"the head lacks a commit of the branch": {func(d *fakeEnv) { d.push("c", pushed); advance(time.Minute); review(d) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, s, _ := startApprovalTest(t)
				c.scenario(d)
				advance(5 * time.Minute)
				if got := s.cfg.Approvals.ForPullRequest(7); len(got) != 1 || got[0].CoversUnapplied != c.covers {
					t.Errorf("approvals = %+v, want one with the expected CoversUnapplied", got)
				}
			})
		})
	}
}
