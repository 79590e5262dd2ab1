package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/hosts/host"
)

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
