// Package repositories parses the configuration file that lists the repositories a service watches.
//
// Start with [Read], which reports all problems of the file at once. The file refers to secrets by path and never contains
// them.
package repositories

import (
	"slices"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/host"
)

// Repository is the configuration of one watched repository.
type Repository struct {
	// Name is unique. It names the repository's subfolder of the state folder, and is part of its webhook URL.
	Name string
	Git  gitrepo.Config // Dir is not set
	// TokenFile contains the token for fetches and pushes. If it is empty, the credential of Host is used.
	TokenFile string
	// Path of the folder that holds the clusters; empty for all of it.
	Path string
	Host host.Config
	// WebhookSecretFile contains the webhook secret. If it is empty, webhooks are disabled.
	WebhookSecretFile string
	// TrustedCommit is the commit after which signatures are verified. If it is empty, the first commit seen is trusted.
	TrustedCommit string
	Pins          []Pin
}

// Pin makes some clusters follow a different branch, tag or commit than the rest of the repository.
type Pin struct {
	// Branch, Tag and Commit name what the clusters follow. Exactly one is set.
	Branch, Tag, Commit string
	Clusters            []string // sorted
}

// HasCluster reports whether the pin applies to the cluster.
func (p Pin) HasCluster(cluster string) bool { return slices.Contains(p.Clusters, cluster) }

// ApplyTo returns git with its branch, tag and commit replaced by those of the pin.
func (p Pin) ApplyTo(git gitrepo.Config) gitrepo.Config {
	git.Branch = p.Branch
	git.Tag = p.Tag
	git.Commit = p.Commit
	return git
}
