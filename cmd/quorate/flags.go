package main

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/repositories"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/web"
)

const externalIDUsage = "external ID to send when a role is assumed, if its trust policy requires sts:ExternalId"

// accessFlags registers the flags that say how AWS and the clusters are reached. The returned function gives their
// values once they are parsed. useKeys is the default of --keys-from-state.
func accessFlags(c *cobra.Command, useKeys bool) func() access.Config {
	var cfg access.Config
	c.Flags().StringVar(&cfg.Role, "role-arn", "", "IAM role to assume for the cluster's account")
	c.Flags().StringToStringVar(&cfg.Roles, "cluster-role-arn", nil, "IAM role to assume for one cluster in place of --role-arn, as `CLUSTER=ARN`; may be repeated")
	c.Flags().StringVar(&cfg.ExternalID, "external-id", "", externalIDUsage)
	c.Flags().StringToStringVar(&cfg.ExternalIDs, "cluster-external-id", nil, "external ID for the role of one cluster in place of --external-id, as `CLUSTER=ID`; may be repeated")
	c.Flags().StringVar(&cfg.Kubeconfig, "kubeconfig", "", "reach Kubernetes through this file's context of the cluster's name, as kops export kubeconfig writes it; or through a folder with a file for each cluster, named after it")
	c.Flags().BoolVar(&cfg.UseKeys, "keys-from-state", useKeys, "open private keys in the cluster's kops state store, if the role may, and sign certificates with them in memory: to ask the members of etcd, and to reach Kubernetes as an administrator where --kubeconfig does not")
	c.Flags().StringVar(&cfg.Proxy, "proxy", "", "reach the instances' etcd members through this SOCKS5 proxy, e.g. socks5://127.0.0.1:1080 (ssh -D) (default $QUORATE_PROXY)")
	cfg.Proxy = os.Getenv("QUORATE_PROXY")
	return func() access.Config {
		cfg.RequireKeys = c.Flags().Changed("keys-from-state")
		return cfg
	}
}

// rolloutInterval is the time between the reconciles of a rollout: the flag's value, if the operator has set it.
func rolloutInterval(c *cobra.Command, flag string, value time.Duration) time.Duration {
	if c.Flags().Changed(flag) {
		return value
	}
	return schedule.RolloutInterval
}

// repositoryFlags describe the only repository, which has no name.
func repositoryFlags(c *cobra.Command, r *repositories.Repository) {
	f := c.Flags()
	f.StringVar(&r.Git.URL, "repo", "", "repository: a path, or a file, https or ssh URL")
	f.StringVar(&r.Git.Branch, "branch", "", "branch to follow (default main)")
	f.StringVar(&r.Git.Tag, "tag", "", "tag to follow, rather than a branch")
	f.StringVar(&r.Git.Commit, "commit", "", "commit to stay at, all 40 digits, rather than a branch")
	f.StringVar(&r.Path, "path", "", "folder of the repository that holds the clusters (default all of it)")
	f.StringVar(&r.Git.Auth.SSHKeyFile, "ssh-key", "", "private key for ssh URLs")
	f.StringVar(&r.Git.Auth.SSHPassphraseFile, "ssh-passphrase-file", "", "file with the passphrase of --ssh-key")
	f.StringSliceVar(&r.Git.Auth.KnownHosts, "ssh-known-hosts", nil, "files with the host keys of ssh hosts (default $SSH_KNOWN_HOSTS, then those of OpenSSH)")
	f.StringVar(&r.TokenFile, "git-token-file", "", "file with a token or password for https URLs, read anew each time (default $QUORATE_GIT_TOKEN, then that of the Git host)")
	f.StringVar(&r.TrustedCommit, "trusted-commit", "", "commit from which on the signature policy counts (default the first head that is seen)")
	hostFlags(c, r)
}

// hostFlags say how the service and the repository's Git host speak to each other.
func hostFlags(c *cobra.Command, r *repositories.Repository) {
	f := c.Flags()
	f.StringVar((*string)(&r.Host.Kind), "host", "", "Git host, such as github, gitlab, gitea (also Forgejo), or git, which posts Git notes (default by the repository's URL)")
	f.StringVar(&r.Host.URL, "host-url", "", "web address of the Git host, if it is not that of the repository")
	f.StringVar(&r.Host.TokenFile, "host-token-file", "", "file with an access token for the Git host, read anew each time")
	f.Int64Var(&r.Host.App.ID, "host-app-id", 0, "ID of the GitHub App to authenticate as, instead of a token")
	f.Int64Var(&r.Host.App.Installation, "host-app-installation", 0, "installation of the GitHub App")
	f.StringVar(&r.Host.App.KeyFile, "host-app-key-file", "", "file with the private key of the GitHub App")
	f.StringVar(&r.WebhookSecretFile, "webhook-secret-file", "", "file with the secret that webhooks are signed with")
}

func pullRequestFlags(c *cobra.Command, r *sync.PullRequestConfig) {
	f := c.Flags()
	f.BoolVar(&r.PlanForks, "plan-forks", false, "plan pull requests from forks without being asked; otherwise they are validated, and planned when a user with write access comments /quorate plan")
	f.StringVar(&r.Role, "plan-role-arn", "", "IAM role to assume for the plans of pull requests, such as one that can only read (default that of --role-arn)")
	f.StringToStringVar(&r.Roles, "plan-cluster-role-arn", nil, "the same as --plan-role-arn for one cluster, as `CLUSTER=ARN`; may be repeated (default that of --cluster-role-arn)")
	f.DurationVar(&r.MaxAge, "plan-age", 15*time.Minute, "how old the plan of an open pull request may become while nothing is known to have moved")
	f.IntVar(&r.MaxClusters, "plan-clusters", 20, "clusters that one pull request may touch")
}

// webFlags are the flags of the UI, the health probes and the metrics.
type webFlags struct {
	listen, public string
	names          []string
	signIn         web.SignIn
	secretFile     string
	base           *url.URL // public, parsed
}

func (s *webFlags) config() sync.WebConfig {
	cfg := sync.WebConfig{Address: s.listen, PublicURL: s.base, HostNames: s.names}
	if s.signIn.Issuer != "" {
		s.signIn.Secret = func() (string, error) { return host.ReadSecret(s.secretFile) }
		cfg.SignIn = &s.signIn
	}
	return cfg
}

func (s *webFlags) register(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&s.listen, "listen", "", "address for /healthz, /readyz, /metrics and the pages of runs, such as :8081 (default none); health and metrics need no sign-in")
	f.StringVar(&s.public, "public-url", "", "the public address of what --listen shows; statuses then link to the pages of their runs")
	f.StringVar(&s.signIn.Issuer, "oidc-issuer", "", "URL of the identity provider at which viewers sign in; without it, the pages are shown on this host only (docs/pages.md)")
	f.StringVar(&s.signIn.ClientID, "oidc-client-id", "", "name of this service at the identity provider")
	f.StringVar(&s.secretFile, "oidc-client-secret-file", "", "file with its secret there")
	f.StringVar(&s.signIn.GroupsClaim, "oidc-groups-claim", "groups", "claim that lists a user's groups")
	f.StringSliceVar(&s.signIn.Viewers, "viewers", nil, "groups that may see the pages; \"*\" is all who can sign in")
	f.StringSliceVar(&s.signIn.Operators, "operators", nil, "groups that may also press Check now, Pause and Resume")
	f.StringSliceVar(&s.names, "listen-name", nil, "further name that browsers may ask --listen by, besides localhost, addresses and that of --public-url")
	cli.AddCheck(c, func() (wrong error) {
		s.base, wrong = publicURL(s.public)
		for _, name := range []string{"public-url", "oidc-issuer", "oidc-client-id", "oidc-client-secret-file", "oidc-groups-claim", "viewers", "operators", "listen-name"} {
			if s.listen == "" && f.Changed(name) {
				wrong = errors.Join(wrong, fmt.Errorf("--%s needs --listen", name))
			}
		}
		return errors.Join(wrong, s.validateSignIn())
	})
}

// validateSignIn reports the sign-in flags that are missing, if any is given.
func (s *webFlags) validateSignIn() error {
	in, groups := s.signIn, len(s.signIn.Viewers)+len(s.signIn.Operators)
	switch {
	case in.Issuer+in.ClientID+s.secretFile == "" && groups == 0:
		return nil
	case in.Issuer == "" || in.ClientID == "" || s.secretFile == "" || s.public == "":
		return errors.New("sign-in needs --oidc-issuer, --oidc-client-id, --oidc-client-secret-file and --public-url")
	case groups == 0:
		return errors.New("sign-in needs --viewers or --operators, or no one may see the pages")
	}
	return nil
}

func publicURL(text string) (*url.URL, error) {
	if text == "" {
		return nil, nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return nil, fmt.Errorf("--public-url %q: write an address such as https://quorate.example.com", text)
	}
	return u, nil
}
