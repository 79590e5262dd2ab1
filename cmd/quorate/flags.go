package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/host"
)

// A flagGroup is the heading under which the help lists related flags.
type flagGroup string

const (
	groupDefault       flagGroup = "Flags" // for flags that were not added to a group
	groupService       flagGroup = "Service flags"
	groupRepository    flagGroup = "Repository flags"
	groupGitHost       flagGroup = "Git host flags"
	groupAWSAccess     flagGroup = "AWS access flags"
	groupClusterAccess flagGroup = "Cluster access flags"
	groupScheduling    flagGroup = "Scheduling flags"
	groupPullRequests  flagGroup = "Pull request flags"
	groupWebUI         flagGroup = "Web UI and sign-in flags"
	groupNotifications flagGroup = "Notification flags"
)

// flagGroups lists all groups, in the order of the help.
var flagGroups = []flagGroup{
	groupDefault, groupService, groupRepository, groupGitHost, groupAWSAccess, groupClusterAccess,
	groupScheduling, groupPullRequests, groupWebUI, groupNotifications,
}

// flagGroupAnnotation is the key of the flag annotation that holds a flag's group.
const flagGroupAnnotation = "group"

// addGroupedFlags adds the flags that define creates to cmd, and lists them under group in the help.
func addGroupedFlags(cmd *cobra.Command, group flagGroup, define func(*pflag.FlagSet)) {
	flags := pflag.NewFlagSet(string(group), pflag.ContinueOnError)
	define(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		cobra.CheckErr(flags.SetAnnotation(f.Name, flagGroupAnnotation, []string{string(group)}))
		cmd.Flags().AddFlag(f)
	})
}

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
			"IAM role to assume for one cluster, overriding --role-arn, as `CLUSTER=ARN`; may be repeated. "+
				"Each new cluster then needs one, which may be empty")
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

// addKopsFlags adds the global flags that control where the kops binary is found. Each overrides an environment variable.
func addKopsFlags(root *cobra.Command) {
	flags := []struct{ name, variable, usage string }{
		{
			name:     "kops-dir",
			variable: access.KopsDirVariable,
			usage:    "directory to search first for kops and kops-VERSION",
		},
		{
			name:     "kops-sources",
			variable: access.KopsSourcesVariable,
			usage:    "where else to find kops: bundled (beside quorate), path, download, or none; by default " + access.DefaultKopsSources,
		},
		{
			name:     "kops-mirror",
			variable: access.KopsMirrorVariable,
			usage:    "URL to download kops from, instead of its GitHub releases",
		},
		{
			name:     "kops-sha256",
			variable: access.KopsDigestsVariable,
			usage:    "comma-separated SHA-256 digests of the kops binaries that are allowed to run",
		},
	}
	for _, flag := range flags {
		root.PersistentFlags().Var(&environmentFlag{variable: flag.variable}, flag.name, flag.usage+" ($"+flag.variable+")")
	}

	// Invalid settings are rejected before any command runs.
	root.PersistentPreRunE = func(*cobra.Command, []string) error {
		_, err := access.NewKopsFinder()
		return err
	}
}

// An environmentFlag is a flag that sets an environment variable. If the variable is a list, repeated flags are joined by commas.
type environmentFlag struct{ variable, value string }

func (f *environmentFlag) String() string { return f.value }
func (f *environmentFlag) Type() string   { return "string" }

func (f *environmentFlag) Set(value string) error {
	isList := f.variable == access.KopsSourcesVariable || f.variable == access.KopsDigestsVariable
	if isList && f.value != "" {
		value = f.value + "," + value
	}
	f.value = value
	return os.Setenv(f.variable, value)
}
