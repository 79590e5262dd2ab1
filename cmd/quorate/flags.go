package main

import (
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

// The defaults of --keys-from-state. quorate plan often runs with a role that may not read the keys.
const (
	keysByDefault = true
	keysOnRequest = false
)

// addAccessFlags adds the flags for access to AWS and to the clusters. Call the returned function after parsing to get their
// values. useKeys is the default of --keys-from-state.
func addAccessFlags(cmd *cobra.Command, useKeys bool) func() access.Config {
	var cfg access.Config
	var proxies []string
	addGroupedFlags(cmd, groupAWSAccess, func(f *pflag.FlagSet) {
		f.StringVar(&cfg.Role, "role-arn", "", "IAM role to assume for the cluster's account")
		f.StringToStringVar(&cfg.Roles, "cluster-role-arn", nil,
			"IAM role to assume for one cluster, overriding --role-arn, as `CLUSTER=ARN`; may be repeated")
		f.StringVar(&cfg.ExternalID, "external-id", "", externalIDUsage)
		f.StringToStringVar(&cfg.ExternalIDs, "cluster-external-id", nil,
			"external ID for one cluster's role, overriding --external-id, as `CLUSTER=ID`; may be repeated")
	})
	addGroupedFlags(cmd, groupClusterAccess, func(f *pflag.FlagSet) {
		f.StringVar(&cfg.Kubeconfig, "kubeconfig", "",
			"kubeconfig file with a context named after the cluster (as kops export kubeconfig writes it), "+
				"or a folder with one file named after each cluster")
		f.BoolVar(&cfg.UseKeys, "keys-from-state", useKeys,
			"use the CA keys in the kops state store, if the role can read them, to issue in-memory client certificates: "+
				"for etcd health checks, and for admin access to clusters that --kubeconfig does not cover")
		f.StringArrayVar(&proxies, "proxy", nil,
			"SOCKS5 or HTTP proxy for the Kubernetes API and etcd, such as socks5://127.0.0.1:1080 (ssh -D), "+
				"as `[CLUSTER=]URL`; may be repeated (default $QUORATE_PROXY, then $HTTPS_PROXY)")
	})

	// --proxy is parsed here and not as a pflag.Value, because pflag would print an invalid URL with its password.
	cli.AddCheck(cmd, func() error {
		for _, value := range append([]string{os.Getenv("QUORATE_PROXY")}, proxies...) {
			if err := cfg.SetProxy(value); err != nil {
				return err
			}
		}
		return nil
	})

	return func() access.Config {
		cfg.RequireKeys = cmd.Flags().Changed("keys-from-state")
		return cfg
	}
}

// addRepositoryFlags adds the flags for the watched repository.
func addRepositoryFlags(cmd *cobra.Command, repo *sync.RepositoryConfig) {
	addGroupedFlags(cmd, groupRepository, func(f *pflag.FlagSet) {
		f.StringVar(&repo.Git.URL, "repo", "", "repository: a path, or a file, https or ssh URL")
		f.StringVar(&repo.Git.Branch, "branch", "", "branch to follow (default main)")
		f.StringVar(&repo.Git.Tag, "tag", "", "tag to follow instead of a branch")
		f.StringVar(&repo.Git.Commit, "commit", "", "full commit SHA to pin to instead of following a branch")
		f.StringVar(&repo.Path, "path", "", "folder in the repository that contains the clusters (default the whole repository)")
		f.StringVar(&repo.Git.Auth.SSHKeyFile, "ssh-key", "", "private key for ssh URLs")
		f.StringVar(&repo.Git.Auth.SSHPassphraseFile, "ssh-passphrase-file", "", "file with the passphrase of --ssh-key")
		f.StringSliceVar(&repo.Git.Auth.KnownHosts, "ssh-known-hosts", nil,
			"files with the host keys of ssh hosts (default $SSH_KNOWN_HOSTS, then OpenSSH's known_hosts files)")
		f.StringVar(&repo.TokenFile, "git-token-file", "",
			"file with a token or password for https URLs, re-read on every use (default $QUORATE_GIT_TOKEN, then the Git host's token)")
		f.StringVar(&repo.TrustedKeysFile, "trusted-keys-file", "",
			"file with OpenPGP and SSH public keys; a commit is applied only if one of them has signed it (default no verification)")
	})

	cli.AddCheck(cmd, func() error {
		if slices.Contains(strings.Split(repo.Path, "/"), "..") {
			return fmt.Errorf("--path %s: write the folder without .., from the root of the repository", repo.Path)
		}
		return nil
	})
	cli.AddCheck(cmd, func() error {
		if cmd.Flags().Changed("trusted-keys-file") && repo.TrustedKeysFile == "" { // as from an unset shell variable
			return errors.New("--trusted-keys-file is empty: name a file, or leave the flag out to apply unsigned commits")
		}
		return nil
	})

	addHostFlags(cmd, &repo.Host)
	addGroupedFlags(cmd, groupGitHost, func(f *pflag.FlagSet) {
		f.StringVar(&repo.WebhookSecretFile, "webhook-secret-file", "", "file with the secret that webhooks are signed with")
	})
}

// addHostFlags adds the flags for the API of the repository's Git host.
func addHostFlags(cmd *cobra.Command, cfg *host.Config) {
	addGroupedFlags(cmd, groupGitHost, func(f *pflag.FlagSet) {
		f.StringVar((*string)(&cfg.Kind), "host", "",
			"type of Git host, such as github, gitlab, gitea (also Forgejo), or git, which posts Git notes "+
				"(default detected from the repository URL)")
		f.StringVar(&cfg.URL, "host-url", "", "base URL of the Git host, if it differs from the repository's")
		f.StringVar(&cfg.TokenFile, "host-token-file", "", "file with an access token for the Git host, re-read on every use")
		f.Int64Var(&cfg.App.ID, "host-app-id", 0, "ID of the GitHub App to authenticate as, instead of a token")
		f.Int64Var(&cfg.App.Installation, "host-app-installation", 0, "installation ID of the GitHub App")
		f.StringVar(&cfg.App.KeyFile, "host-app-key-file", "", "file with the private key of the GitHub App")
	})
}

func addPullRequestFlags(cmd *cobra.Command, cfg *sync.PullRequestConfig) {
	addGroupedFlags(cmd, groupPullRequests, func(f *pflag.FlagSet) {
		f.BoolVar(&cfg.PlanForks, "plan-forks", false,
			"plan pull requests from forks automatically; "+
				"otherwise they are only validated until a user with write access comments /quorate plan")
		f.StringVar(&cfg.Role, "plan-role-arn", "",
			"IAM role to assume when planning pull requests, such as a read-only one (default --role-arn)")
		f.StringToStringVar(&cfg.Roles, "plan-cluster-role-arn", nil,
			"like --plan-role-arn, for one cluster, as `CLUSTER=ARN`; may be repeated (default --cluster-role-arn)")
		f.DurationVar(&cfg.MaxAge, "plan-age", 0,
			"maximum age of an open pull request's plan before it is refreshed, even if nothing changed; 0 for no limit")
		f.IntVar(&cfg.MaxClusters, "plan-clusters", 20, "maximum number of clusters that one pull request may change")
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

func (w *webFlags) webConfig() sync.WebConfig {
	cfg := sync.WebConfig{Address: w.listen, PublicURL: w.publicURL, HostNames: w.hostNames}
	if w.signIn.Issuer != "" {
		w.signIn.Secret = func() (string, error) { return host.ReadSecret(w.secretFile) }
		cfg.SignIn = &w.signIn
	}
	return cfg
}

func (w *webFlags) addFlags(cmd *cobra.Command) {
	addGroupedFlags(cmd, groupWebUI, func(f *pflag.FlagSet) {
		f.StringVar(&w.listen, "listen", "",
			"address to serve the web UI, /healthz, /readyz and /metrics on, such as :8081 (default none); "+
				"health and metrics need no sign-in")
		f.StringVar(&w.rawPublicURL, "public-url", "", "external URL of the web UI; commit statuses link to it")
		f.StringVar(&w.signIn.Issuer, "oidc-issuer", "",
			"OIDC issuer URL for signing in to the web UI; without it, the UI is available only from this host "+
				"(docs/how-to/use-the-web-ui.md)")
		f.StringVar(&w.signIn.ClientID, "oidc-client-id", "", "OIDC client ID")
		f.StringVar(&w.secretFile, "oidc-client-secret-file", "", "file with the OIDC client secret")
		f.StringVar(&w.signIn.GroupsClaim, "oidc-groups-claim", "groups", "OIDC claim that lists a user's groups")
		f.StringSliceVar(&w.signIn.Viewers, "viewers", nil, "groups that may view the web UI; \"*\" allows every signed-in user")
		f.StringSliceVar(&w.signIn.Operators, "operators", nil, "groups that may also press Check now, Pause and Resume")
		f.StringSliceVar(&w.hostNames, "listen-name", nil,
			"additional host name that the web UI accepts, besides localhost, IP addresses and the host of --public-url")
	})

	cli.AddCheck(cmd, func() error {
		publicURL, urlErr := parsePublicURL(w.rawPublicURL)
		w.publicURL = publicURL

		// All mistakes are reported at once.
		return errors.Join(urlErr, w.validateListen(cmd.Flags()), w.validateSignIn())
	})
}

// listenerFlags have no effect without --listen.
var listenerFlags = []string{
	"public-url", "oidc-issuer", "oidc-client-id", "oidc-client-secret-file",
	"oidc-groups-claim", "viewers", "operators", "listen-name",
}

// validateListen returns an error for each flag of the UI that is given without --listen.
func (w *webFlags) validateListen(flags *pflag.FlagSet) error {
	if w.listen != "" {
		return nil
	}

	var errs []error
	for _, name := range listenerFlags {
		if flags.Changed(name) {
			errs = append(errs, fmt.Errorf("--%s needs --listen", name))
		}
	}
	return errors.Join(errs...)
}

// validateSignIn fails if some of the sign-in flags are given, but not all that are required.
func (w *webFlags) validateSignIn() error {
	oidcFlags := []string{w.signIn.Issuer, w.signIn.ClientID, w.secretFile}
	groups := len(w.signIn.Viewers) + len(w.signIn.Operators)
	hasOIDCFlag := slices.ContainsFunc(oidcFlags, func(value string) bool { return value != "" })

	switch {
	case !hasOIDCFlag && groups == 0:
		return nil
	case slices.Contains(oidcFlags, "") || w.rawPublicURL == "":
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

	errInvalid := fmt.Errorf("--public-url %q: write an address such as https://quorate.example.com", text)
	u, err := url.Parse(text)
	if err != nil {
		return nil, errInvalid
	}
	if !isHTTPBaseURL(u) {
		return nil, errInvalid
	}
	return u, nil
}

// isHTTPBaseURL reports whether u is an absolute HTTP or HTTPS URL without credentials, query or fragment.
func isHTTPBaseURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	hasExtraParts := u.User != nil || u.RawQuery != "" || u.Fragment != ""
	return isHTTP && u.Host != "" && !hasExtraParts
}
