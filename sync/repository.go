package sync

import (
	"context"
	"log/slog"
	"net/url"
	"strings"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

// configureGitAuth chooses the credential for Git over HTTPS: the operator's token, or else the credential for the Git host's
// API.
func configureGitAuth(r *RepositoryConfig) error {
	auth := &r.Git.Auth
	switch {
	case r.TokenFile != "":
		auth.GetCredentials = func(context.Context) (string, string, error) {
			token, err := host.ReadSecret(r.TokenFile)
			return "", token, err
		}
	case auth.Token == "" && acceptsToken(r.Git.URL):
		cfg := r.Host
		cfg.Repository = r.Git.URL
		login, err := host.GitLogin(cfg)
		if err != nil {
			return err
		}
		auth.GetCredentials = login.Get
		auth.DropCredentials = login.Drop
	}
	return nil
}

// acceptsToken reports whether Git sends a token to a URL. That is so for HTTPS, and for HTTP to localhost.
func acceptsToken(repository string) bool {
	address, err := url.Parse(repository)
	if err != nil || !strings.HasPrefix(address.Scheme, "http") {
		return false
	}

	_, err = host.RequireHTTPS(address)
	return err == nil
}

// openHost opens the Git host of a repository. If no kind of host is configured and there is no API credential, statuses are
// posted as Git notes.
func openHost(r RepositoryConfig, notes commitstatus.Poster, log *slog.Logger) (host.StatusHost, error) {
	cfg := r.Host
	cfg.Repository = r.Git.URL
	cfg.Notes = notes

	hasCredential := cfg.TokenFile != "" || cfg.App != host.App{}
	detected := host.DetectKind(r.Git.URL)
	if cfg.Kind == "" && detected != host.Git && !hasCredential {
		log.Info("posting statuses as Git notes, because there is no credential for the Git host's API", "host", detected)
		cfg.Kind = host.Git
	}
	return host.Open(cfg)
}
