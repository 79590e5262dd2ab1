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

func servingList(t *testing.T, text string) *Service {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "repositories.yaml")
	if err := os.WriteFile(file, []byte("apiVersion: quorate.dev/v1\nkind: Repositories\nrepositories:\n"+text), 0o600); err != nil {
		t.Fatal(err)
	}
	return newService(t, Config{RepositoriesFile: file})
}

func TestSeveralRepositoriesHaveAFolderAndAPlaceForWebhooksEach(t *testing.T) {
	secret := writeSecret(t, "hush")
	s := servingList(t, `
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
		for _, part := range w.allRefs() {
			got = append(got, part.refTitle()+" in "+strings.TrimPrefix(part.Git.Dir, s.cfg.StateDir))
		}
	}
	want := []string{
		"blue in /repositories/blue/git", `blue at tag "v1" in /repositories/blue/git`, "green in /repositories/green/git", "quiet in /repositories/quiet/git",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if main, tag := repos[0], repos[0].pinned[0]; main.owns("x.example.com") || !main.owns("y.example.com") || !tag.owns("x.example.com") || tag.owns("y.example.com") {
		t.Error("a cluster is run from where it is not followed")
	}
	hooks, err := s.webhookHandler(repos)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(hooks)
	defer server.Close()
	for path, want := range map[string]int{"/blue": 405, "/green": 405, "/quiet": 404, "/": 404} {
		answer, err := server.Client().Get(server.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("%s: %d, want %d", path, answer.StatusCode, want)
		}
	}
}

func TestAListThatIsWrongIsToldAndNothingIsServed(t *testing.T) {
	s := servingList(t, "- {name: a}\n- {name: b, url: /b, brunch: main}\n")
	err := s.Run(t.Context())
	if err == nil || !strings.Contains(err.Error(), "repositories.yaml:5:") {
		t.Errorf("%v", err)
	}
	s.cfg.RepositoriesFile = filepath.Join(t.TempDir(), "none")
	if err := s.Run(t.Context()); err == nil {
		t.Error("it serves what is not there")
	}
}

func TestAPushWakesOnlyWhoFollowsWhatMoved(t *testing.T) {
	part := func(tag, commit string) *repository {
		w := &repository{log: slog.New(slog.DiscardHandler)}
		w.Git.Tag, w.Git.Commit = tag, commit
		var err error
		if w.schedule, err = schedule.New(schedule.Config{Poll: time.Hour, Drift: "0 0 1 1 *"}); err != nil {
			t.Fatal(err)
		}
		return w
	}
	main := part("", "")
	main.pinned = []*repository{part("v1", ""), part("", strings.Repeat("a", 40))}
	for _, e := range []host.WebhookEvent{
		{Ref: "refs/heads/topic"}, {Ref: "refs/heads/v1"}, {Ref: ""}, {Ref: "main"},
		{Number: 1},
	} {
		main.handleWebhook(e)
	}
	if got := woken(t, main); got != "..." {
		t.Errorf("woken by what nobody follows: %s", got)
	}
	main.handleWebhook(host.WebhookEvent{Ref: "refs/heads/main"})
	if got := woken(t, main); got != "w.." {
		t.Errorf("the branch: %s", got)
	}
	main.handleWebhook(host.WebhookEvent{Ref: "refs/tags/v1"})
	if got := woken(t, main); got != ".w." {
		t.Errorf("the tag: %s", got)
	}
}

// woken draws who has a webhook to act on.
func woken(t *testing.T, w *repository) string {
	t.Helper()
	drawn := ""
	for _, part := range w.allRefs() {
		next := "."
		for trigger := range part.schedule.Triggers(t.Context()) {
			if trigger.Reason == schedule.Webhook {
				next = "w"
				continue
			}
			break // the poll at the start, which comes after all webhooks
		}
		drawn += next
	}
	return drawn
}

func TestGitSpeaksAsTheHostIsSpokenToUnlessToldOtherwise(t *testing.T) {
	token, other := writeSecret(t, "host-token"), writeSecret(t, "git-token")
	for name, c := range map[string]struct {
		r    repositories.Repository
		want string
	}{
		"GitHub":             {at("https://github.com/a/b", host.Config{TokenFile: token}), "x-access-token:host-token"},
		"GitLab":             {at("https://gitlab.com/a/b", host.Config{TokenFile: token}), "oauth2:host-token"},
		"Gitea":              {at("https://git.example.com/a/b", host.Config{Kind: host.Gitea, TokenFile: token}), ":host-token"},
		"another address":    {at("https://git.example.com/a/b", host.Config{Kind: host.Gitea, TokenFile: token, URL: "https://web.example.com"}), ""},
		"ssh":                {at("git@github.com:a/b", host.Config{TokenFile: token}), ""},
		"plain http":         {at("http://git.example.com/a/b", host.Config{Kind: host.Gitea, TokenFile: token}), ""},
		"no credential":      {at("https://github.com/a/b", host.Config{}), ""},
		"a token of its own": {repositories.Repository{Git: at("https://github.com/a/b", host.Config{}).Git, TokenFile: other, Host: host.Config{TokenFile: token}}, ":git-token"},
	} {
		if err := configureGitAuth(&c.r); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got := ""
		if ask := c.r.Git.Auth.GetCredentials; ask != nil {
			user, password, err := ask(context.Background())
			if got = user + ":" + password; err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func at(url string, cfg host.Config) repositories.Repository {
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
		t.Errorf("the branch trusts %q", got)
	}
	if got := w.pinned[0].signatures.Anchor.Commit; got != "" {
		t.Errorf("the pin trusts %q", got)
	}
}
