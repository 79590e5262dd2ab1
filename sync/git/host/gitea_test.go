//go:build integration

package host_test

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/test/framework/giteatest"
)

func TestGiteaContract(t *testing.T) {
	runContractTests(t, newGiteaFixture(t))
}

func TestGiteaRepositoryIsFollowedWhenItMoves(t *testing.T) {
	g := newGiteaFixture(t)
	robot := g.users["robot"]
	robot.Do(t, http.MethodPost, "/orgs", map[string]any{"username": "platform"}, nil)
	number, head := g.openPullRequest(t, "bob", false, "a.yaml")
	h := g.open(t)

	for _, move := range []struct {
		name, method, path string
		body               map[string]any
		to                 string
	}{
		{"renamed", http.MethodPatch, "/repos/acme/clusters", map[string]any{"name": "fleet"}, "acme/fleet"},
		{"transferred", http.MethodPost, "/repos/acme/fleet/transfer", map[string]any{"new_owner": "platform"}, "platform/fleet"},
		{"owner renamed", http.MethodPost, "/orgs/acme/rename", map[string]any{"new_name": "corp"}, "platform/fleet"},
	} {
		t.Run(move.name, func(t *testing.T) {
			robot.Do(t, move.method, move.path, move.body, nil)

			if pulls, err := h.PullRequests(t.Context(), "main"); err != nil || len(pulls) != 1 {
				t.Errorf("PullRequests() = %v, %v; want one", pulls, err)
			}

			status := commitstatus.Status{Commit: head, Context: "quorate/plan", State: commitstatus.Success, Description: move.name}
			if err := h.Post(t.Context(), status); err != nil {
				t.Error(err)
			}
			var combined struct {
				Statuses []struct{ Description string }
			}
			robot.Do(t, http.MethodGet, "/repos/"+move.to+"/commits/"+head+"/status", nil, &combined)
			if len(combined.Statuses) != 1 || combined.Statuses[0].Description != move.name {
				t.Errorf("statuses = %v, want the new one", combined.Statuses)
			}

			if err := h.UpsertComment(t.Context(), number, host.StickyComment{Name: "plan", Body: move.name}); err != nil {
				t.Error(err)
			}
			var comments []struct{ Body string }
			robot.Do(t, http.MethodGet, fmt.Sprintf("/repos/%s/issues/%d/comments", move.to, number), nil, &comments)
			if len(comments) != 1 || !strings.Contains(comments[0].Body, move.name) {
				t.Errorf("comments = %v, want the new one", comments)
			}

			fetchAndPushNote(t, robot.GitURL(giteaRepository), move.name)
		})
	}
}

func fetchAndPushNote(t *testing.T, repository, text string) {
	t.Helper()
	repo, err := gitrepo.Open(gitrepo.Config{URL: repository, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	head, err := repo.Head(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := repo.EditNote(t.Context(), "refs/notes/quorate", head.Hash, func(string) string { return text }); err != nil {
		t.Error(err)
	}
}

// giteaFixture is a private repository on a real Gitea server.
type giteaFixture struct {
	proxy       *faultProxy
	users       map[string]giteatest.User
	clone       string
	forks       map[string]bool
	branchCount int
}

const giteaRepository = "acme/clusters"

func newGiteaFixture(t *testing.T) *giteaFixture {
	server := giteatest.Start(t)
	target, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	g := &giteaFixture{users: map[string]giteatest.User{}, clone: filepath.Join(t.TempDir(), "clone"), forks: map[string]bool{}}
	g.proxy = newFaultProxy(t, host.Gitea, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }})
	for _, name := range []string{"robot", "ada", "bob", "cleo", "mallory"} {
		g.users[name] = server.CreateUser(t, name)
	}
	robot := g.users["robot"]
	robot.Do(t, http.MethodPost, "/orgs", map[string]any{"username": "acme", "visibility": "private"}, nil)
	robot.Do(t, http.MethodPost, "/orgs/acme/repos", map[string]any{"name": "clusters", "private": true, "auto_init": true}, nil)
	for name, permission := range map[string]string{"ada": "admin", "cleo": "read"} {
		robot.Do(t, http.MethodPut, "/repos/acme/clusters/collaborators/"+name, map[string]any{"permission": permission}, nil)
	}

	// Bob has his write access only through a team, as the web UI creates it.
	var team struct{ ID int }
	robot.Do(t, http.MethodPost, "/orgs/acme/teams", map[string]any{
		"name":                      "sre",
		"permission":                "write",
		"includes_all_repositories": true,
		"units_map":                 map[string]string{"repo.code": "write", "repo.pulls": "write", "repo.issues": "write"},
	}, &team)
	robot.Do(t, http.MethodPut, fmt.Sprintf("/teams/%d/members/bob", team.ID), nil, nil)
	g.git(t, "", "clone", "--quiet", robot.GitURL(giteaRepository), g.clone)
	return g
}

func (g *giteaFixture) git(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "git", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null", "GIT_TERMINAL_PROMPT=0",
		"GIT_AUTHOR_NAME=Bob", "GIT_AUTHOR_EMAIL=b@example.com", "GIT_COMMITTER_NAME=Bob", "GIT_COMMITTER_EMAIL=b@example.com")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("git %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

func (g *giteaFixture) open(t *testing.T) host.Host {
	t.Helper()
	h, err := host.OpenAPI(host.Config{
		Repository: g.proxy.URL + "/" + giteaRepository + ".git", Kind: host.Gitea, TokenFile: tokenFile(t, g.users["robot"].Token),
	})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func (g *giteaFixture) faults() faultInjector { return g.proxy }

func (g *giteaFixture) pageSize() int { return 50 } // MAX_RESPONSE_ITEMS

func (g *giteaFixture) mainTip(t *testing.T) string {
	return g.git(t, g.clone, "rev-parse", "origin/main")
}

func (g *giteaFixture) statuses(t *testing.T, commit string) map[string]string {
	t.Helper()
	var combined struct {
		Statuses []struct{ Status, Context, Description string }
	}
	g.users["ada"].Do(t, http.MethodGet, "/repos/acme/clusters/commits/"+commit+"/status?limit=50", nil, &combined)
	seen := map[string]string{}
	for _, s := range combined.Statuses {
		seen[s.Context] = s.Status + ": " + s.Description
	}
	return seen
}

func (g *giteaFixture) openPullRequest(t *testing.T, author string, fork bool, files ...string) (number int, head string) {
	t.Helper()
	g.branchCount++
	branch := fmt.Sprintf("proposal-%d", g.branchCount)
	g.git(t, g.clone, "checkout", "--quiet", "-b", branch, "origin/main")
	for _, file := range files {
		path := filepath.Join(g.clone, file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	g.git(t, g.clone, "add", "--all")
	g.git(t, g.clone, "commit", "--quiet", "--message", "Propose "+branch)
	person, source, from := g.users[author], giteaRepository, branch
	if fork {
		if !g.forks[author] {
			person.Do(t, http.MethodPost, "/repos/acme/clusters/forks", map[string]any{}, nil)
			g.forks[author] = true
		}
		source, from = author+"/clusters", author+":"+branch
	}
	g.git(t, g.clone, "push", "--quiet", person.GitURL(source), branch)
	return g.createPull(t, person, from), g.git(t, g.clone, "rev-parse", "HEAD")
}

// pushToLastPullRequest adds a commit to the source branch of the newest pull request.
func (g *giteaFixture) pushToLastPullRequest(t *testing.T) {
	t.Helper()
	branch := fmt.Sprintf("proposal-%d", g.branchCount)
	commit := g.git(t, g.clone, "commit-tree", "-p", branch, "-m", "Push after the merge", branch+"^{tree}")
	g.git(t, g.clone, "push", "--quiet", "origin", commit+":refs/heads/"+branch)
}

func (g *giteaFixture) createPull(t *testing.T, person giteatest.User, head string) int {
	t.Helper()
	var pr struct{ Number int }
	person.Do(t, http.MethodPost, "/repos/acme/clusters/pulls", map[string]any{"base": "main", "head": head, "title": "Propose " + head}, &pr)
	return pr.Number
}

// openPullRequests pushes all source branches at once.
func (g *giteaFixture) openPullRequests(t *testing.T, count int) {
	t.Helper()
	var refs []string
	for n := range count {
		commit := g.git(t, g.clone, "commit-tree", "-p", "origin/main", "-m", fmt.Sprintf("Many %d", n), "HEAD^{tree}")
		refs = append(refs, fmt.Sprintf("%s:refs/heads/many-%d", commit, n))
	}
	bob := g.users["bob"]
	g.git(t, g.clone, append([]string{"push", "--quiet", bob.GitURL(giteaRepository)}, refs...)...)
	for n := range count {
		g.createPull(t, bob, fmt.Sprintf("many-%d", n))
	}
}

func (g *giteaFixture) postComment(t *testing.T, number int, author, body string) int64 {
	t.Helper()
	var comment struct{ ID int64 }
	g.users[author].Do(t, http.MethodPost, fmt.Sprintf("/repos/acme/clusters/issues/%d/comments", number), map[string]any{"body": body}, &comment)
	return comment.ID
}

func (g *giteaFixture) updateComment(t *testing.T, _ int, id int64, body string) {
	t.Helper()
	g.users["ada"].Do(t, http.MethodPatch, fmt.Sprintf("/repos/acme/clusters/issues/comments/%d", id), map[string]any{"body": body}, nil)
}

func (g *giteaFixture) approve(t *testing.T, number int, reviewer string) {
	t.Helper()
	g.users[reviewer].Do(t, http.MethodPost, fmt.Sprintf("/repos/acme/clusters/pulls/%d/reviews", number), map[string]any{"event": "APPROVED", "body": "Fine."}, nil)
}

// merge first waits until Gitea has finished its mergeability check.
func (g *giteaFixture) merge(t *testing.T, number int, method string) string {
	t.Helper()
	path := fmt.Sprintf("/repos/acme/clusters/pulls/%d", number)
	for deadline := time.Now().Add(time.Minute); ; waitUntil(t, time.Now().Add(100*time.Millisecond)) {
		var pr struct{ Mergeable bool }
		g.users["ada"].Do(t, http.MethodGet, path, nil, &pr)
		if pr.Mergeable {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("pull request %d cannot be merged", number)
		}
	}
	g.users["ada"].Do(t, http.MethodPost, path+"/merge", map[string]any{"Do": method}, nil)
	g.git(t, g.clone, "fetch", "--quiet", "origin")
	return g.mainTip(t)
}

func (g *giteaFixture) comments(t *testing.T, number int) []postedComment {
	t.Helper()
	var all []struct {
		Body string
		User struct{ Login string }
	}
	g.users["ada"].Do(t, http.MethodGet, fmt.Sprintf("/repos/acme/clusters/issues/%d/comments", number), nil, &all)
	var out []postedComment
	for _, c := range all {
		out = append(out, postedComment{c.User.Login, c.Body})
	}
	return out
}
