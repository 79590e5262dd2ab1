package sync

import (
	"cmp"
	"context"
	"net/url"
	"strings"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/host"
)

// RepositoryConfig names the repository, ref and folder that the service watches, and the credentials for them.
type RepositoryConfig struct {
	// Git has the URL and the branch, tag or commit. Its Dir is ignored: the mirrors are in [Config.StateDir].
	Git gitrepo.Config
	// TokenFile contains the token for fetches and pushes. If it is empty, the credential of Host is used.
	TokenFile string
	// Path is the folder that holds the clusters; empty for the whole repository.
	Path string
	Host host.Config
	// WebhookSecretFile contains the secret that webhooks are signed with. [Config.WebhookAddress] requires it.
	WebhookSecretFile string
	// TrustedKeysFile lists the public keys of which one must have signed the head. If it is empty, signatures are not required.
	TrustedKeysFile string
}

// branch returns the branch into which pull requests are merged.
func (c RepositoryConfig) branch() string { return cmp.Or(c.Git.Branch, "main") }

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
