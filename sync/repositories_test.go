package sync

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync/git/repositories"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/schedule"
)

func newServiceWithRepositories(t *testing.T, text string) *Service {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "repositories.yaml")
	if err := os.WriteFile(file, []byte("apiVersion: quorate.dev/v1\nkind: Repositories\nrepositories:\n"+text), 0o600); err != nil {
		t.Fatal(err)
	}
	return newService(t, Config{RepositoriesFile: file})
}

func TestEachRepositoryHasItsOwnFolderAndWebhookPath(t *testing.T) {
	secret := writeSecret(t, "hush")
	s := newServiceWithRepositories(t, `
- name: blue
  url: https://github.com/acme/blue.git
  webhookSecretFile: `+secret+`
  clusters: {x.example.com: {tag: v1}}
- {name: green, url: https://github.com/acme/green.git, webhookSecretFile: `+secret+`}
- {name: quiet, url: /srv/git/quiet}
`)
	s.cfg.WebhookAddress = "127.0.0.1:0"
	if err := os.MkdirAll(s.cfg.StateDir, 0o700); err != nil {
		t.Fatal(err)
	}
	repos, err := s.openRepositories(statetest.Session(t, s.cfg.StateDir))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, w := range repos {
		for _, ref := range w.allRefs() {
			got = append(got, ref.refTitle()+" in "+strings.TrimPrefix(ref.Git.Dir, s.cfg.StateDir))
		}
	}
	want := []string{
		"blue in /repositories/blue/git", `blue at tag "v1" in /repositories/blue/git`, "green in /repositories/green/git", "quiet in /repositories/quiet/git",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if main, tag := repos[0], repos[0].pinned[0]; main.owns("x.example.com") || !main.owns("y.example.com") || !tag.owns("x.example.com") || tag.owns("y.example.com") {
		t.Error("want the tag to own only x.example.com, and the branch to own the other clusters")
	}
	hooks, err := s.webhookHandler(repos)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(hooks)
	defer server.Close()
	for path, want := range map[string]int{"/blue": 405, "/green": 405, "/quiet": 404, "/": 404} {
		resp, err := server.Client().Get(server.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("GET %s: status %d, want %d", path, resp.StatusCode, want)
		}
	}
}

func TestInvalidRepositoriesFileFailsStartup(t *testing.T) {
	s := newServiceWithRepositories(t, "- {name: a}\n- {name: b, url: /b, brunch: main}\n")
	err := s.Run(t.Context())
	if err == nil || !strings.Contains(err.Error(), "repositories.yaml:5:") {
		t.Errorf("error = %v, want it to point to repositories.yaml:5", err)
	}
	s.cfg.RepositoriesFile = filepath.Join(t.TempDir(), "none")
	if err := s.Run(t.Context()); err == nil {
		t.Error("Run succeeded without the repositories file, want an error")
	}
}

func TestPushWakesOnlyTheScheduleOfThePushedRef(t *testing.T) {
	newRef := func(tag, commit string) *repository {
		w := &repository{log: slog.New(slog.DiscardHandler)}
		w.Git.Tag, w.Git.Commit = tag, commit
		var err error
		if w.schedule, err = schedule.New(schedule.Config{Poll: time.Hour, Drift: "0 0 1 1 *"}); err != nil {
			t.Fatal(err)
		}
		return w
	}
	main := newRef("", "")
	main.pinned = []*repository{newRef("v1", ""), newRef("", strings.Repeat("a", 40))}
	for _, e := range []host.WebhookEvent{
		{Ref: "refs/heads/topic"}, {Ref: "refs/heads/v1"}, {Ref: ""}, {Ref: "main"},
		{Number: 1},
	} {
		main.handleWebhook(e)
	}
	if got := wokenRefs(t, main); got != "..." {
		t.Errorf("after events for untracked refs: woken = %s, want none", got)
	}
	main.handleWebhook(host.WebhookEvent{Ref: "refs/heads/main"})
	if got := wokenRefs(t, main); got != "w.." {
		t.Errorf("after a push to the branch: woken = %s, want only the branch", got)
	}
	main.handleWebhook(host.WebhookEvent{Ref: "refs/tags/v1"})
	if got := wokenRefs(t, main); got != ".w." {
		t.Errorf("after a push to the tag: woken = %s, want only the tag", got)
	}
}

// wokenRefs returns one character for each tracked ref: "w" if it has a pending webhook trigger, otherwise ".".
func wokenRefs(t *testing.T, w *repository) string {
	t.Helper()
	marks := ""
	for _, ref := range w.allRefs() {
		mark := "."
		for trigger := range ref.schedule.Triggers(t.Context()) {
			if trigger.Reason == schedule.Webhook {
				mark = "w"
				continue
			}
			break // the initial poll, which follows all webhook triggers
		}
		marks += mark
	}
	return marks
}

func TestGitAuthDefaultsToTheHostToken(t *testing.T) {
	token, other := writeSecret(t, "host-token"), writeSecret(t, "git-token")
	for name, c := range map[string]struct {
		r    repositories.Repository
		want string
	}{
		"GitHub":             {repositoryAt("https://github.com/a/b", host.Config{TokenFile: token}), "x-access-token:host-token"},
		"GitLab":             {repositoryAt("https://gitlab.com/a/b", host.Config{TokenFile: token}), "oauth2:host-token"},
		"Gitea":              {repositoryAt("https://git.example.com/a/b", host.Config{Kind: host.Gitea, TokenFile: token}), ":host-token"},
		"another address":    {repositoryAt("https://git.example.com/a/b", host.Config{Kind: host.Gitea, TokenFile: token, URL: "https://web.example.com"}), ""},
		"ssh":                {repositoryAt("git@github.com:a/b", host.Config{TokenFile: token}), ""},
		"plain http":         {repositoryAt("http://git.example.com/a/b", host.Config{Kind: host.Gitea, TokenFile: token}), ""},
		"no credential":      {repositoryAt("https://github.com/a/b", host.Config{}), ""},
		"a token of its own": {repositories.Repository{Git: repositoryAt("https://github.com/a/b", host.Config{}).Git, TokenFile: other, Host: host.Config{TokenFile: token}}, ":git-token"},
	} {
		if err := configureGitAuth(&c.r); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got := ""
		if getCredentials := c.r.Git.Auth.GetCredentials; getCredentials != nil {
			user, password, err := getCredentials(context.Background())
			if got = user + ":" + password; err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if got != c.want {
			t.Errorf("%s: credentials = %q, want %q", name, got, c.want)
		}
	}
}

func repositoryAt(url string, cfg host.Config) repositories.Repository {
	r := repositories.Repository{Host: cfg}
	r.Git.URL = url
	return r
}

func TestAPinnedCommitNeedsNoTrustedCommit(t *testing.T) {
	s := newService(t, Config{})
	pin := repositories.Pin{Commit: strings.Repeat("a", 40), Clusters: []string{"x.example.com"}}
	r := repositories.Repository{Name: "blue", TrustedCommit: strings.Repeat("b", 40), Pins: []repositories.Pin{pin}}
	r.Git.URL = "/srv/git/blue"
	w, err := s.openRepository(r, nil, nil, statetest.Session(t, s.cfg.StateDir))
	if err != nil {
		t.Fatal(err)
	}
	if got := w.signatures.Anchor.Commit; got != r.TrustedCommit {
		t.Errorf("trusted commit of the branch = %q, want the configured one", got)
	}
	if got := w.pinned[0].signatures.Anchor.Commit; got != "" {
		t.Errorf("trusted commit of the pin = %q, want none", got)
	}
}
