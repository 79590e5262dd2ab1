package host_test

import (
	"errors"
	"net/http"
	"net/http/cgi"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
)

// serveGit makes the fake also serve Git over HTTP. It requires an installation token that has not expired.
func (g *fakeGitHub) serveGit(t *testing.T) (tip string) {
	t.Helper()
	root := t.TempDir()
	p := &plainGitFixture{dir: filepath.Join(root, "acme", "clusters.git")}
	p.git(t, "init", "--quiet", "--bare", "--initial-branch=main", p.dir)
	p.git(t, "-C", p.dir, "config", "http.receivepack", "true")
	tip = p.git(t, "-C", p.dir, "commit-tree", "-m", "Add a cluster", p.git(t, "-C", p.dir, "mktree"))
	p.git(t, "-C", p.dir, "update-ref", "refs/heads/main", tip)
	libexec, err := exec.CommandContext(t.Context(), "git", "--exec-path").Output()
	if err != nil {
		t.Fatal(err)
	}
	backend := &cgi.Handler{
		Path: filepath.Join(strings.TrimSpace(string(libexec)), "git-http-backend"),
		Env:  []string{"GIT_PROJECT_ROOT=" + root, "GIT_HTTP_EXPORT_ALL=1", "REMOTE_USER=app"},
	}
	mux := http.NewServeMux()
	mux.Handle("/api/", g.api)
	mux.HandleFunc("/acme/", func(w http.ResponseWriter, r *http.Request) {
		username, token, _ := r.BasicAuth()
		g.mu.Lock()
		authorized := username == "x-access-token" && time.Now().Before(g.tokenExpiry[token])
		g.mu.Unlock()
		if !authorized {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		backend.ServeHTTP(w, r)
	})
	g.proxy.next = mux
	g.proxy.clear()
	return tip
}

func (g *fakeGitHub) issuedTokens() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.tokenExpiry)
}

func (g *fakeGitHub) revokeTokens() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for token := range g.tokenExpiry {
		g.tokenExpiry[token] = time.Time{}
		delete(g.logins, token)
	}
}

func TestGitHubAppRenewsTokensForFetchAndPush(t *testing.T) {
	g := newFakeGitHub(t)
	tip := g.serveGit(t)
	file := filepath.Join(t.TempDir(), "app.pem")
	g.rotateKey(t, file)
	url := g.proxy.URL + "/acme/clusters.git"
	login, err := host.GitLogin(host.Config{Repository: url, Kind: host.GitHub, App: host.App{ID: 42, Installation: 4711, KeyFile: file}})
	if err != nil {
		t.Fatal(err)
	}
	repo, err := gitrepo.Open(gitrepo.Config{URL: url, Dir: t.TempDir(), Auth: gitrepo.Auth{GetCredentials: login.Get, DropCredentials: login.Drop}})
	if err != nil {
		t.Fatal(err)
	}
	fetchAndPush := func(step string) {
		t.Helper()
		if head, err := repo.Head(t.Context()); err != nil || head.Hash != tip {
			t.Fatalf("%s: Head() = %+v, %v; want the tip of main", step, head, err)
		}
		s := commitstatus.Status{Commit: tip, Context: "quorate/plan", State: commitstatus.Success, Description: step}
		if err := commitstatus.NewNotes(repo).Post(t.Context(), s); err != nil {
			t.Fatalf("%s: pushing a note failed: %v", step, err)
		}
	}
	fetchAndPush("with a token")
	fetchAndPush("with the same one")
	if n := g.issuedTokens(); n != 1 {
		t.Errorf("%d tokens were requested, want 1 because a token is valid for an hour", n)
	}

	api, err := host.OpenAPI(host.Config{Repository: url, Kind: host.GitHub, App: host.App{ID: 42, Installation: 4711, KeyFile: file}})
	if err != nil {
		t.Fatal(err)
	}
	poll := func() error {
		_, apiErr := api.PullRequests(t.Context(), "main")
		_, gitErr := repo.Head(t.Context())
		return errors.Join(apiErr, gitErr)
	}
	if err := poll(); err != nil {
		t.Fatal(err)
	}

	g.revokeTokens()
	if err := poll(); !errors.Is(err, host.ErrRefused) || !errors.Is(err, gitrepo.ErrAuth) {
		t.Errorf("the poll with revoked tokens returned %v, want two refusals", err)
	}
	if err := poll(); err != nil {
		t.Errorf("the next poll has asked for no new token: %v", err)
	}

	g.rotateKey(t, file) // while the client is in use
	g.tokenLifetime = 45 * time.Second
	fetchAndPush("after the key was changed")
	before := g.issuedTokens()
	if before < 2 {
		t.Error("the new key was not used")
	}
	fetchAndPush("with a token that is about to end")
	if g.issuedTokens() == before {
		t.Error("a token that expires within a minute was reused, although a fetch may take longer")
	}

	g.appKey = nil
	if _, err := repo.Head(t.Context()); err == nil || !strings.Contains(err.Error(), "credentials") {
		t.Errorf("Head() after the app was removed = %v, want an error about credentials", err)
	}
}
