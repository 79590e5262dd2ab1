//go:build integration

package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sim/giteatest"
	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync/approval"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
)

const environments = `apiVersion: quorate.dev/v1
kind: Rules
environments:
- {name: dev, paths: [dev.yaml]}
- {name: prod, paths: [prod.yaml], after: [dev]}
`

// fixture is a repository on a real Gitea with the clusters dev and prod, both at v1.34.2.
type fixture struct {
	*testing.T
	bot        giteatest.User
	url, clone string
	// state is the folder that stands in for the service's state store.
	state                     string
	patch                     int
	soaking, rolling, deposed bool
	// stale, if set, is the outdated commit that the service last read.
	stale string
}

func newFixture(t *testing.T) *fixture {
	server := giteatest.Start(t)
	f := &fixture{T: t, bot: server.CreateUser(t, "robot"), url: server.URL + "/robot/clusters.git", clone: t.TempDir(), state: t.TempDir()}
	f.bot.Do(t, http.MethodPost, "/user/repos", map[string]any{"name": "clusters", "auto_init": true, "default_branch": "main"}, nil)
	f.git("clone", "-q", f.bot.GitURL("robot/clusters"), ".")
	for _, name := range []string{"dev", "prod"} {
		f.write(name+".yaml", strings.ReplaceAll(string(examples.HA), "ha.example.com", name+".example.com"))
	}
	f.push("main")
	return f
}

func (f *fixture) git(args ...string) string {
	f.Helper()
	cmd := exec.CommandContext(f.Context(), "git", append([]string{"-C", f.clone, "-c", "user.name=Ada", "-c", "user.email=ada@example.com"}, args...)...)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null")
	out, err := cmd.CombinedOutput()
	if err != nil {
		f.Fatalf("git %s: %v\n%s", args[0], err, out)
	}
	return strings.TrimSpace(string(out))
}

func (f *fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) write(name, text string) {
	f.check(os.WriteFile(filepath.Join(f.clone, name), []byte(text), 0o600))
}

func (f *fixture) checkout(branch string) {
	f.git("fetch", "-q", "origin")
	f.git("checkout", "-q", "--detach", "origin/"+branch)
}

func (f *fixture) setVersion(file, from, to string) {
	f.write(file, strings.Replace(f.git("show", "HEAD:"+file), from, to, 1)+"\n")
}

func (f *fixture) push(branch string) {
	f.git("add", "-A")
	f.git("commit", "-q", "-m", "Change")
	f.git("push", "-q", "origin", "HEAD:refs/heads/"+branch)
}

func (f *fixture) tip(branch string) string {
	hash, _, _ := strings.Cut(f.git("ls-remote", "origin", "refs/heads/"+branch), "\t")
	return hash
}

// await polls until done reports true. Gitea processes a push in the background.
func (f *fixture) await(what string, done func() bool) {
	f.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); <-time.After(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			f.Fatal("Gitea did not " + what)
		}
	}
}

func (f *fixture) merge(number int, branch string) {
	f.Helper()
	f.await("notice the push", func() bool {
		return strings.HasPrefix(f.git("ls-remote", "origin", fmt.Sprintf("refs/pull/%d/head", number)), f.tip(branch))
	})
	f.await("merge", func() bool { // Gitea refuses to merge while it checks for conflicts
		url := fmt.Sprintf("%s/api/v1/repos/robot/clusters/pulls/%d/merge", strings.TrimSuffix(f.url, "/robot/clusters.git"), number)
		request, err := http.NewRequestWithContext(f.Context(), http.MethodPost, url, strings.NewReader(`{"Do": "squash"}`))
		f.check(err)
		request.Header = http.Header{"Authorization": {"token " + f.bot.Token}, "Content-Type": {"application/json"}}
		response, err := http.DefaultClient.Do(request)
		f.check(err)
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}

// expect runs a new Proposer with an empty mirror, and then checks all pull requests, newest first.
func (f *fixture) expect(want ...string) {
	f.Helper()
	token := filepath.Join(f.TempDir(), "token")
	f.check(os.WriteFile(token, []byte(f.bot.Token), 0o600))
	h, err := host.Open(host.Config{Repository: f.url, Kind: host.Gitea, TokenFile: token})
	f.check(err)
	mirror, err := gitrepo.Open(gitrepo.Config{URL: f.url, Dir: f.TempDir(), Auth: gitrepo.Auth{Token: f.bot.Token}})
	f.check(err)
	approvals, err := approval.Open(statetest.Document(f.T, filepath.Join(f.state, "approvals.json")))
	f.check(err)
	parsedRules, _ := rules.Read([]byte(environments))
	p := Proposer{
		Host: h, Mirror: mirror, Branch: "main", Reader: &manifests.Reader{}, Approvals: approvals, Log: slog.New(slog.NewTextHandler(f.Output(), nil)),
		Channels: func(context.Context, string) (string, error) {
			return fmt.Sprintf("spec: {kubernetesVersions: [{recommendedVersion: 1.34.%d}]}", f.patch), nil
		},
		Order: func(path string) rules.Verdict {
			if f.soaking && path == "prod.yaml" {
				return rules.Verdict{Answer: rules.Wait}
			}
			return rules.Verdict{Answer: rules.Proceed}
		},
		IsSettled: func(string) bool { return !f.rolling },
		IsLeader:  func(context.Context) bool { return !f.deposed },
	}
	if err := p.ProposeAll(f.Context(), cmp.Or(f.stale, f.tip("main")), parsedRules); (err != nil) != (f.deposed || f.stale != "") {
		f.Fatalf("ProposeAll: %v", err)
	}
	var all []struct{ State, Title string }
	f.bot.Do(f.T, http.MethodGet, "/repos/robot/clusters/pulls?state=all", nil, &all)
	var got []string
	for _, pr := range all {
		got = append(got, pr.State+strings.NewReplacer("Upgrade", "", "to Kubernetes ", "").Replace(pr.Title))
	}
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		f.Fatalf("the pull requests are %q, want %q", got, want)
	}
}

func TestPullRequestsFollowTheChannelAndRespectUsers(t *testing.T) {
	const dev, prod = "quorate/upgrade-dev", "quorate/upgrade-prod"
	f := newFixture(t)

	t.Log("Only the leader writes, and only for the first environment.")
	f.patch, f.deposed = 3, true
	f.expect()
	if f.deposed = false; f.tip(dev) != "" {
		t.Fatal("a deposed leader has pushed")
	}
	f.expect("open dev 1.34.3")

	t.Log("An unrelated commit moves nothing; a newer patch updates the pull request.")
	first := f.tip(dev)
	f.write("notes.txt", "unrelated")
	f.push("main")
	if f.expect("open dev 1.34.3"); f.tip(dev) != first {
		t.Fatal("the branch was pushed again, which makes approvals stale")
	}
	f.patch = 5
	f.expect("open dev 1.34.5")

	t.Log("A closed one is respected until there is something newer, also after its branch is deleted.")
	f.git("push", "-q", "origin", ":"+dev)
	f.await("close the pull request of a deleted branch", func() bool {
		var pr struct{ State string }
		f.bot.Do(t, http.MethodGet, "/repos/robot/clusters/pulls/1", nil, &pr)
		return pr.State == "closed"
	})
	f.patch = 4
	f.expect("closed dev 1.34.5")
	f.patch = 6
	f.expect("open dev 1.34.6", "closed dev 1.34.5")

	t.Log("A user's commit stays.")
	f.checkout(dev)
	f.setVersion("dev.yaml", "v1.34.6", "v1.34.7")
	f.push(dev)
	f.patch = 7
	if f.expect("open dev 1.34.6", "closed dev 1.34.5"); f.tip(dev) != f.git("rev-parse", "HEAD") {
		t.Fatal("a user's commit was overwritten")
	}

	t.Log("prod follows when dev has soaked.")
	f.stale = f.tip("main")
	f.merge(2, dev)
	f.expect("closed dev 1.34.6", "closed dev 1.34.5")
	f.stale, f.soaking = "", true
	f.expect("closed dev 1.34.6", "closed dev 1.34.5")
	f.soaking = false
	f.expect("open prod 1.34.7", "closed dev 1.34.6", "closed dev 1.34.5")
	f.checkout(prod)
	if diff := f.git("diff", "--numstat", "origin/main"); diff != "1\t1\tprod.yaml" {
		t.Fatalf("the branch changes %s, want one line of prod.yaml", diff)
	}

	t.Log("An upgrade by hand makes it obsolete.")
	f.checkout("main")
	f.setVersion("prod.yaml", "v1.34.2", "v1.34.7")
	f.push("main")
	earlier := []string{"closed prod 1.34.7", "closed dev 1.34.6", "closed dev 1.34.5"}
	f.expect(earlier...)

	t.Log("The squashed branch is reused after its rollout, and a revert stands.")
	f.patch, f.rolling = 8, true
	f.expect(earlier...)
	f.rolling = false
	f.expect(append([]string{"open dev 1.34.8"}, earlier...)...)
	f.merge(4, dev)
	f.checkout("main")
	f.setVersion("dev.yaml", "v1.34.8", "v1.34.7")
	f.push("main")
	f.expect(append([]string{"closed dev 1.34.8"}, earlier...)...)
}
