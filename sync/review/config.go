package review

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/approval"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/state"
)

// Repository is where commits are read; gitrepo.Repo is one. It should be one of its own: what strangers
// propose is fetched into it.
type Repository interface {
	Fetch(ctx context.Context, ref string) (commit string, err error)
	Merge(base, head string) (gitrepo.MergeResult, error)
	Units(commit, dir string) (gitrepo.Listing, error)
	File(commit, path string) ([]byte, error)
}

// Config is what a [Service] works with.
type Config struct {
	// Shard, if set, is appended to the context of the roll-up.
	Shard      string
	Host       host.Host
	Repository Repository
	// Path is the folder of the repository that holds the clusters; empty for all of it.
	Path string
	// Branch is the one that is applied; pull requests into others are left alone.
	Branch string
	// Plan plans a cluster as a pull request proposes it. It changes nothing, and asks no address that the
	// manifest names; the cluster's state store may be read only if the branch names it as well.
	Plan   func(ctx context.Context, c desired.Cluster, store bool) (reconcile.Planned, error)
	Poster commitstatus.Poster
	// Kops returns what expands templates and checks fields, until ctx ends.
	Kops func(ctx context.Context) manifests.Kops
	// CheckManaged fails for a cluster that exists outside the repository. described says that the base branch has it, or may adopt it.
	CheckManaged func(ctx context.Context, c desired.Cluster, described bool) error
	// Owner is [manifests.Reader.Owner].
	Owner func(cluster string) string
	// Unapplied lists the commits up to base that changed a cluster of the branch and are not completely applied, newest first.
	Unapplied func(c desired.Cluster, base string) ([]Commit, error)
	// Rules finds the problems of quorate.yaml at a commit.
	Rules func(commit string) []desired.Problem
	// State holds the open pull requests over restarts.
	State *state.Document
	// Approvals stores the approvals and rolling updates that users ask for.
	Approvals *approval.Store
	// ClusterStore opens the documents of a cluster of the branch, to pause and resume it.
	ClusterStore func(ctx context.Context, c desired.Cluster) (*state.Store, error)
	// OnCommand is called when a command has changed what a cluster should do.
	OnCommand func(cluster string)
	// Audit records a command before it is answered; after an error the command is run again. Pauses and resumes are
	// audited from the cluster's store instead.
	Audit func(ctx context.Context, c Command) error
	// Show keeps the whole of a plan for reviewers, and tells where they find it, and where all plans of
	// the commit; empty if they cannot.
	Show func(p render.Page) (one, all string)
	// Pending are the statuses that were posted and never ended.
	Pending func() []commitstatus.Status
	// Explain says in words what a cluster of the branch waits for.
	Explain func(cluster string) string
	// Rollouts are shown on the pull requests that were merged.
	Rollouts Rollouts
	// PlanOnly is for a service that carries nothing out, so that there is no command but plan and explain.
	PlanOnly bool
	// Forks plans pull requests from forks without being asked.
	Forks bool
	// NoSandbox, if set, is why kops cannot be confined. Pull requests from forks are then never planned.
	NoSandbox error
	// MaxAge is how old a plan may become while nothing is known to have moved; zero for no limit.
	MaxAge time.Duration
	// Poll is the time between two polls of the host; zero means 30 s.
	Poll time.Duration
	// MaxClusters bounds the clusters of one pull request.
	MaxClusters int
	// Parallel bounds the clusters that are planned at once.
	Parallel int
	Log      *slog.Logger
}
