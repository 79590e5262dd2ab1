package sync

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
)

func TestOnlyAPushToTheFollowedRefWakesTheSchedule(t *testing.T) {
	for name, c := range map[string]struct {
		follows gitrepo.Config
		pushed  string
		want    schedule.Reason
	}{
		"the branch":                  {gitrepo.Config{}, "refs/heads/main", schedule.Webhook},
		"another branch":              {gitrepo.Config{}, "refs/heads/topic", schedule.Poll},
		"the tag":                     {gitrepo.Config{Tag: "v1"}, "refs/tags/v1", schedule.Webhook},
		"a branch named like the tag": {gitrepo.Config{Tag: "v1"}, "refs/heads/v1", schedule.Poll},
		"an event without a ref":      {gitrepo.Config{Commit: strings.Repeat("a", 40)}, "", schedule.Poll},
	} {
		c.follows.URL = "/srv/git/clusters"
		r := openRealTerm(t, Config{Repository: RepositoryConfig{Git: c.follows}, Schedule: schedule.Config{Poll: time.Hour}})
		r.handleWebhook(host.WebhookEvent{Ref: c.pushed})
		for trigger := range r.schedule.Triggers(t.Context()) {
			if trigger.Reason != c.want {
				t.Errorf("%s: first trigger = %s, want %s", name, trigger.Reason, c.want)
			}
			break
		}
	}
}

func TestGitAuthDefaultsToTheHostToken(t *testing.T) {
	token, other := writeSecret(t, "host-token"), writeSecret(t, "git-token")
	for name, c := range map[string]struct {
		r    RepositoryConfig
		want string
	}{
		"GitHub":             {repositoryAt("https://github.com/a/b", host.Config{TokenFile: token}), "x-access-token:host-token"},
		"GitLab":             {repositoryAt("https://gitlab.com/a/b", host.Config{TokenFile: token}), "oauth2:host-token"},
		"Gitea":              {repositoryAt("https://git.example.com/a/b", host.Config{Kind: host.Gitea, TokenFile: token}), ":host-token"},
		"another address":    {repositoryAt("https://git.example.com/a/b", host.Config{Kind: host.Gitea, TokenFile: token, URL: "https://web.example.com"}), ""},
		"ssh":                {repositoryAt("git@github.com:a/b", host.Config{TokenFile: token}), ""},
		"plain http":         {repositoryAt("http://git.example.com/a/b", host.Config{Kind: host.Gitea, TokenFile: token}), ""},
		"http to localhost":  {repositoryAt("http://localhost:3000/a/b", host.Config{Kind: host.Gitea, TokenFile: token}), ":host-token"},
		"no credential":      {repositoryAt("https://github.com/a/b", host.Config{}), ""},
		"a token of its own": {RepositoryConfig{Git: repositoryAt("https://github.com/a/b", host.Config{}).Git, TokenFile: other, Host: host.Config{TokenFile: token}}, ":git-token"},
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

func repositoryAt(url string, cfg host.Config) RepositoryConfig {
	r := RepositoryConfig{Host: cfg}
	r.Git.URL = url
	return r
}
