package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/view/web"
)

const externalIDUsage = "external ID to send when a role is assumed, if its trust policy requires sts:ExternalId"

// addAccessFlags adds the flags for access to AWS and to the clusters. Call the returned function after parsing to get their
// values. useKeys is the default of --keys-from-state.
func addAccessFlags(c *cobra.Command, useKeys bool) func() access.Config {
	var cfg access.Config
	var proxies []string
	addGroupedFlags(c, groupAWSAccess, func(f *pflag.FlagSet) {
		f.StringVar(&cfg.Role, "role-arn", "", "IAM role to assume for the cluster's account")
		f.StringToStringVar(&cfg.Roles, "cluster-role-arn", nil,
			"IAM role to assume for one cluster, overriding --role-arn, as `CLUSTER=ARN`; may be repeated")
		f.StringVar(&cfg.ExternalID, "external-id", "", externalIDUsage)
		f.StringToStringVar(&cfg.ExternalIDs, "cluster-external-id", nil,
			"external ID for one cluster's role, overriding --external-id, as `CLUSTER=ID`; may be repeated")
	})
	addGroupedFlags(c, groupClusterAccess, func(f *pflag.FlagSet) {
		f.StringVar(&cfg.Kubeconfig, "kubeconfig", "",
			"kubeconfig file with a context named after the cluster (as kops export kubeconfig writes it), or a folder with one file named after each cluster")
		f.BoolVar(&cfg.UseKeys, "keys-from-state", useKeys,
			"use the CA keys in the kops state store, if the role can read them, to issue in-memory client certificates: for etcd health checks, and for admin access to clusters that --kubeconfig does not cover")
		f.StringArrayVar(&proxies, "proxy", nil,
			"SOCKS5 or HTTP proxy for the Kubernetes API and etcd, such as socks5://127.0.0.1:1080 (ssh -D), as `[CLUSTER=]URL`; may be repeated (default $QUORATE_PROXY, then $HTTPS_PROXY)")
	})

	// --proxy is parsed here and not as a pflag.Value, because pflag would print an invalid URL with its password.
	cli.AddCheck(c, func() error {
		for _, value := range append([]string{os.Getenv("QUORATE_PROXY")}, proxies...) {
			if err := cfg.SetProxy(value); err != nil {
				return err
			}
		}
		return nil
	})

	return func() access.Config {
		cfg.RequireKeys = c.Flags().Changed("keys-from-state")
		return cfg
	}
}

// addRepositoryFlags adds the flags for the watched repository.
func addRepositoryFlags(c *cobra.Command, r *sync.RepositoryConfig) {
	addGroupedFlags(c, groupRepository, func(f *pflag.FlagSet) {
		f.StringVar(&r.Git.URL, "repo", "", "repository: a path, or a file, https or ssh URL")
		f.StringVar(&r.Git.Branch, "branch", "", "branch to follow (default main)")
		f.StringVar(&r.Git.Tag, "tag", "", "tag to follow instead of a branch")
		f.StringVar(&r.Git.Commit, "commit", "", "full commit SHA to pin to instead of following a branch")
		f.StringVar(&r.Path, "path", "", "folder in the repository that contains the clusters (default the whole repository)")
		f.StringVar(&r.Git.Auth.SSHKeyFile, "ssh-key", "", "private key for ssh URLs")
		f.StringVar(&r.Git.Auth.SSHPassphraseFile, "ssh-passphrase-file", "", "file with the passphrase of --ssh-key")
		f.StringSliceVar(&r.Git.Auth.KnownHosts, "ssh-known-hosts", nil,
			"files with the host keys of ssh hosts (default $SSH_KNOWN_HOSTS, then OpenSSH's known_hosts files)")
		f.StringVar(&r.TokenFile, "git-token-file", "",
			"file with a token or password for https URLs, re-read on every use (default $QUORATE_GIT_TOKEN, then the Git host's token)")
		f.StringVar(&r.TrustedKeysFile, "trusted-keys-file", "",
			"file with OpenPGP and SSH public keys; a commit is applied only if one of them has signed it (default no verification)")
	})

	cli.AddCheck(c, func() error {
		if slices.Contains(strings.Split(r.Path, "/"), "..") {
			return fmt.Errorf("--path %s: write the folder without .., from the root of the repository", r.Path)
		}
		return nil
	})
	cli.AddCheck(c, func() error {
		if c.Flags().Changed("trusted-keys-file") && r.TrustedKeysFile == "" { // as from an unset shell variable
			return errors.New("--trusted-keys-file is empty: name a file, or leave the flag out to apply unsigned commits")
		}
		return nil
	})

	addHostFlags(c, &r.Host)
	addGroupedFlags(c, groupGitHost, func(f *pflag.FlagSet) {
		f.StringVar(&r.WebhookSecretFile, "webhook-secret-file", "", "file with the secret that webhooks are signed with")
	})
}

// addHostFlags adds the flags for the API of the repository's Git host.
func addHostFlags(c *cobra.Command, cfg *host.Config) {
	addGroupedFlags(c, groupGitHost, func(f *pflag.FlagSet) {
		f.StringVar((*string)(&cfg.Kind), "host", "",
			"type of Git host, such as github, gitlab, gitea (also Forgejo), or git, which posts Git notes (default detected from the repository URL)")
		f.StringVar(&cfg.URL, "host-url", "", "base URL of the Git host, if it differs from the repository's")
		f.StringVar(&cfg.TokenFile, "host-token-file", "", "file with an access token for the Git host, re-read on every use")
		f.Int64Var(&cfg.App.ID, "host-app-id", 0, "ID of the GitHub App to authenticate as, instead of a token")
		f.Int64Var(&cfg.App.Installation, "host-app-installation", 0, "installation ID of the GitHub App")
		f.StringVar(&cfg.App.KeyFile, "host-app-key-file", "", "file with the private key of the GitHub App")
	})
}

func addPullRequestFlags(c *cobra.Command, r *sync.PullRequestConfig) {
	addGroupedFlags(c, groupPullRequests, func(f *pflag.FlagSet) {
		f.BoolVar(&r.PlanForks, "plan-forks", false,
			"plan pull requests from forks automatically; otherwise they are only validated until a user with write access comments /quorate plan")
		f.StringVar(&r.Role, "plan-role-arn", "", "IAM role to assume when planning pull requests, such as a read-only one (default --role-arn)")
		f.StringToStringVar(&r.Roles, "plan-cluster-role-arn", nil,
			"like --plan-role-arn, for one cluster, as `CLUSTER=ARN`; may be repeated (default --cluster-role-arn)")
		f.DurationVar(&r.MaxAge, "plan-age", 0,
			"maximum age of an open pull request's plan before it is refreshed, even if nothing changed; 0 for no limit")
		f.IntVar(&r.MaxClusters, "plan-clusters", 20, "maximum number of clusters that one pull request may change")
	})
}

// webFlags are the flags of the UI, the health probes and the metrics.
type webFlags struct {
	listen       string
	rawPublicURL string
	hostNames    []string
	signIn       web.SignIn
	secretFile   string
	publicURL    *url.URL // rawPublicURL, once the flags are validated
}

func (s *webFlags) webConfig() sync.WebConfig {
	cfg := sync.WebConfig{Address: s.listen, PublicURL: s.publicURL, HostNames: s.hostNames}
	if s.signIn.Issuer != "" {
		s.signIn.Secret = func() (string, error) { return host.ReadSecret(s.secretFile) }
		cfg.SignIn = &s.signIn
	}
	return cfg
}

func (s *webFlags) addFlags(c *cobra.Command) {
	addGroupedFlags(c, groupWebUI, func(f *pflag.FlagSet) {
		f.StringVar(&s.listen, "listen", "",
			"address to serve the web UI, /healthz, /readyz and /metrics on, such as :8081 (default none); health and metrics need no sign-in")
		f.StringVar(&s.rawPublicURL, "public-url", "", "external URL of the web UI; commit statuses link to it")
		f.StringVar(&s.signIn.Issuer, "oidc-issuer", "",
			"OIDC issuer URL for signing in to the web UI; without it, the UI is available only from this host (docs/how-to/use-the-web-ui.md)")
		f.StringVar(&s.signIn.ClientID, "oidc-client-id", "", "OIDC client ID")
		f.StringVar(&s.secretFile, "oidc-client-secret-file", "", "file with the OIDC client secret")
		f.StringVar(&s.signIn.GroupsClaim, "oidc-groups-claim", "groups", "OIDC claim that lists a user's groups")
		f.StringSliceVar(&s.signIn.Viewers, "viewers", nil, "groups that may view the web UI; \"*\" allows every signed-in user")
		f.StringSliceVar(&s.signIn.Operators, "operators", nil, "groups that may also press Check now, Pause and Resume")
		f.StringSliceVar(&s.hostNames, "listen-name", nil,
			"additional host name that the web UI accepts, besides localhost, IP addresses and the host of --public-url")
	})

	cli.AddCheck(c, func() (errs error) {
		s.publicURL, errs = parsePublicURL(s.rawPublicURL)
		for _, name := range []string{
			"public-url", "oidc-issuer", "oidc-client-id", "oidc-client-secret-file",
			"oidc-groups-claim", "viewers", "operators", "listen-name",
		} {
			if s.listen == "" && c.Flags().Changed(name) {
				errs = errors.Join(errs, fmt.Errorf("--%s needs --listen", name))
			}
		}
		return errors.Join(errs, s.validateSignIn())
	})
}

// validateSignIn fails if some of the sign-in flags are given, but not all that are required.
func (s *webFlags) validateSignIn() error {
	oidcFlags := []string{s.signIn.Issuer, s.signIn.ClientID, s.secretFile}
	groups := len(s.signIn.Viewers) + len(s.signIn.Operators)
	switch {
	case cmp.Or(oidcFlags...) == "" && groups == 0:
		return nil
	case slices.Contains(oidcFlags, "") || s.rawPublicURL == "":
		return errors.New("sign-in needs --oidc-issuer, --oidc-client-id, --oidc-client-secret-file and --public-url")
	case groups == 0:
		return errors.New("sign-in needs --viewers or --operators, or no one may see the pages")
	}
	return nil
}

// parsePublicURL parses --public-url. It returns nil if the flag is empty.
func parsePublicURL(text string) (*url.URL, error) {
	if text == "" {
		return nil, nil
	}
	u, err := url.Parse(text)
	if err != nil || !isHTTPBaseURL(u) {
		return nil, fmt.Errorf("--public-url %q: write an address such as https://quorate.example.com", text)
	}
	return u, nil
}

// isHTTPBaseURL reports whether u is an absolute HTTP or HTTPS URL without credentials, query or fragment.
func isHTTPBaseURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	hasExtraParts := u.User != nil || u.RawQuery != "" || u.Fragment != ""
	return isHTTP && u.Host != "" && !hasExtraParts
}
