package review

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
)

// rulesWithApproval returns a quorate.yaml in which the creation of a cluster needs one approval from the given users.
func rulesWithApproval(from string) string {
	return "apiVersion: quorate.dev/v1\nkind: Rules\nenvironments:\n" +
		"- {name: prod, paths: [one/**, two/**], approvals: [{risks: [in place], count: 1, from: [" + from + "]}]}\n"
}

// review sets the latest review of a user on pull request 7, for its current head. The pull request's timestamp stays.
func (d *fakeEnv) review(user string, approved bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reviews[7] = []host.Review{{Author: user, Commit: d.pulls[7].Head, Approved: approved, At: time.Now()}}
}

func TestApprovalsStatus(t *testing.T) {
	const missing = "pending: an in-place change in prod needs one approval"
	type files = map[string]string
	for name, c := range map[string]struct {
		base, head files // besides the cluster, and rules that ask for any one approval
		setUp      func(d *fakeEnv)
		approver   string
		want       string
	}{
		"no review":          {want: missing},
		"approved":           {approver: "ada", want: "success: approved by ada"},
		"by the author":      {approver: "bob", want: missing + ", and has 0; not counted: bob (the author)"},
		"by a reader":        {approver: "cleo", want: missing + ", and has 0; not counted: cleo (no write access)"},
		"by a bot":           {approver: "renovate[bot]", want: missing},
		"no cluster changes": {head: files{"one": clusterManifest("one.example.com")}, want: "success: no approval is needed"},
		"by a member of a team": {
			base:     files{rules.File: rulesWithApproval("acme/sre")},
			approver: "ada",
			want:     "success: approved by ada",
		},
		"by someone outside the team": {
			base:     files{rules.File: rulesWithApproval("acme/sre")},
			setUp:    func(d *fakeEnv) { d.roles["dora"] = host.Write },
			approver: "dora",
			want:     missing + ", and has 0; not counted: dora (not in acme/sre)",
		},
		"a hidden team": {
			base:     files{rules.File: rulesWithApproval("acme/secret")},
			approver: "ada",
			want:     "error: the Git host does not show the team acme/secret",
		},
		"a misspelled team, before any review": {
			base: files{rules.File: rulesWithApproval("acme/ser")},
			want: "error: the Git host does not show the team acme/ser",
		},
		"new rules misspell a team": {
			head:     files{rules.File: rulesWithApproval("acme/ser")},
			approver: "ada",
			want:     "pending: the risk is unknown",
		},
		"the first approval rule is mistaken": {
			base: files{rules.File: "apiVersion: quorate.dev/v1\nkind: Rules\n"},
			head: files{rules.File: rulesWithApproval("acme/ser")},
			want: "pending: the risk is unknown",
		},
		"new rules name a team": {
			head:     files{rules.File: rulesWithApproval("acme/sre")},
			approver: "ada",
			want:     "success: approved by ada",
		},
		"a hidden team that is not needed": {
			base:     files{rules.File: rulesWithApproval("acme/secret, ada")},
			approver: "ada",
			want:     "success: approved by ada",
		},
		"the rules are loosened with it": {
			head: files{rules.File: "apiVersion: quorate.dev/v1\nkind: Rules\n"},
			want: "pending: a change of the rules needs one approval",
		},
		"the base has invalid rules": {
			base:     files{rules.File: "kind: nonsense\n"},
			approver: "ada",
			want:     "pending: the approvals are unknown, because quorate.yaml on main is invalid",
		},
		"invalid manifests": {
			head:     files{"one": "kind: [\n"},
			approver: "ada",
			want:     "pending: the risk is unknown",
		},
		"the plan fails": {
			setUp: func(d *fakeEnv) {
				d.observe = func(desired.Cluster) (actual.State, error) { return actual.State{}, errors.New("AWS is down") }
			},
			approver: "ada",
			want:     "pending: the risk is unknown",
		},
		"an unplanned fork": {
			setUp: func(d *fakeEnv) {
				d.propose(7, "b", d.commits[hash("b")], func(pr *host.PullRequest) { pr.Fork = true })
			},
			approver: "ada",
			want:     "pending: the risk is unknown",
		},
		"an unrelated history": {
			setUp:    func(d *fakeEnv) { d.propose(7, "f", nil) },
			approver: "ada",
			want:     "pending: the risk is unknown",
		},
		"roles cannot be read": {
			setUp:    func(d *fakeEnv) { d.failRoleLookups(true) },
			approver: "ada",
			want:     "error: approvals are unknown",
		},
		"the branch does not require it": {
			setUp:    func(d *fakeEnv) { d.unprotected = true },
			approver: "ada",
			want:     "success: (main does not require this status) approved by ada",
		},
		"the protection cannot be read": {
			setUp: func(d *fakeEnv) { d.protectionErr = host.ErrRefused },
			want:  "pending: (main may not require this status) an in-place change",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newFakeEnv(t)
				d.roles["renovate[bot]"] = host.Write
				base := files{"one": clusterManifest("one.example.com"), rules.File: rulesWithApproval("")}
				maps.Copy(base, c.base)
				head := maps.Clone(base)
				maps.Copy(head, filesWithMaxSize(7))
				maps.Copy(head, c.head)
				d.push("a", base)
				d.propose(7, "b", head)
				if c.setUp != nil {
					c.setUp(d)
				}

				commit := d.pulls[7].Head[:1]
				d.startService(t)
				advance(time.Second)
				if c.approver != "" {
					d.review(c.approver, true)
					advance(defaultPoll)
				}

				if got := d.status(commit, "quorate/approvals"); !strings.HasPrefix(got, c.want) {
					t.Errorf("status = %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestApprovalsStatusFollowsThePullRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		withRules := func(maxSize int, from string) map[string]string {
			files := filesWithMaxSize(maxSize)
			files[rules.File] = rulesWithApproval(from)
			return files
		}
		expect := func(what, commit, want string) {
			t.Helper()
			advance(2 * time.Minute)
			wantContains(t, what, d.status(commit, "quorate/approvals@eu"), want)
		}
		d.push("a", withRules(6, ""))
		d.propose(7, "b", withRules(7, ""))
		d.startService(t, func(cfg *Config) {
			cfg.Shard = "eu"
			stubsOf(cfg).pendingStatuses = d.pendingStatuses
		})
		expect("opened", "b", "pending: ")
		d.review("ada", true)
		expect("approved", "b", "success: ")
		d.mu.Lock()
		delete(d.reviews, 7)
		d.mu.Unlock()
		expect("deleted", "b", "pending: ")
		d.review("ada", true)
		expect("repeated", "b", "success: ")
		d.review("ada", false)
		expect("withdrawn", "b", "pending: ")
		d.review("ada", true)
		d.propose(7, "c", withRules(8, ""))
		expect("after a push", "c", "has 0")
		expect("the old head", "b", "error: never approved")
		d.review("ada", true)
		expect("approved again", "c", "success: ")
		d.push("d", withRules(6, "dora"))
		expect("the base got stricter", "c", "needs one approval from dora, and has 0")
	})
}

func TestCheckTeams(t *testing.T) {
	for name, c := range map[string]struct{ from, want string }{
		"a team with a member to spare is fine":                     {from: "acme/sre, bob"},
		"one named user is what the rule asks for":                  {from: "ada"},
		"the only member of a team cannot approve their own change": {from: "acme/sre", want: "of whom 1 user has write access"},
		"a named user needs write access":                           {from: "cleo", want: "of whom 0 users have write access"},
		"a hidden team cannot be tried":                             {from: "acme/secret", want: host.ErrRefused.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			book, _ := rules.Read([]byte(rulesWithApproval(c.from)))

			got := strings.Join(CheckTeams(t.Context(), newFakeEnv(t), book), "\n")

			if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("CheckTeams() = %q, want %q", got, c.want)
			}
		})
	}
}
