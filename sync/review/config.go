package review

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
)

// Repository reads commits. [manifests.Pulls] implements it.
type Repository interface {
	Fetch(ctx context.Context, ref, want string) (commit string, err error)
	Merge(base, head string) (gitrepo.MergeResult, error)
	MergeBase(base, head string) (commit string, err error)
	HasOriginal(base, head, commit string) (bool, error)
	FindHeadAt(head string, at time.Time) (commit string, err error)
	Units(commit, dir string) (layout.Listing, error)
	File(commit, path string) ([]byte, error)
}

// A Planner works out what a pull request would do to a cluster. Package proposals implements it.
type Planner interface {
	// Plan plans a cluster as a pull request proposes it. It changes nothing and contacts no address from the manifest. It may
	// read the cluster's state store only if trustedStore is true, which means that the base branch names that store too.
	Plan(ctx context.Context, merge planning.Merge, trustedStore bool) (planning.Proposal, error)
	// Compare returns the plan between the two commits of a merge, without reading the cluster from AWS. hasBase is false if kops
	// cannot render a base.
	Compare(ctx context.Context, merge planning.Merge) (_ diff.Plan, hasBase bool, _ error)
	// CheckManaged returns an error for a cluster that exists outside the repository. described is true if the base branch has
	// the cluster or allows adopting it.
	CheckManaged(ctx context.Context, c desired.Cluster, described bool) error
	// Kops returns the functions that expand templates and check fields with kops. They work until ctx ends.
	Kops(ctx context.Context) manifests.Kops
}

// Statuses delivers commit statuses.
type Statuses interface {
	commitstatus.Poster
	// Pending returns the statuses that were posted as pending and have no final state yet.
	Pending() []commitstatus.Status
	// FailedMergeChecks returns, by commit, why one of its statuses could not be delivered.
	FailedMergeChecks() map[string]error
}

// A Publisher shows the results of reviews outside the Git host.
type Publisher interface {
	// PublishPlan publishes the full plan for reviewers. It returns the URL of that plan and the URL of the index of all plans for the
	// commit. Both are empty if there is no page that reviewers can open.
	PublishPlan(p render.Page) (planURL, indexURL string)
	// SetReviewHealth is told after a poll why pull requests cannot be reviewed. It gets the zero condition if they all can.
	SetReviewHealth(ctx context.Context, problem condition.Condition)
}

// Config holds the dependencies and settings of a [Service].
type Config struct {
	// Shard, if set, names this service among several that share the repository. It is appended to the contexts of the commit
	// statuses that are about a whole pull request.
	Shard string

	// Host is nil for plain Git, which has no pull requests.
	Host       host.Host
	Statuses   Statuses
	Repository Repository
	// Path is the folder of the repository that holds the clusters. Empty means the whole repository.
	Path string
	// Branch is the branch that the service applies. Pull requests into other branches are ignored.
	Branch string

	Planner   Planner
	Publisher Publisher
	// Owner is that of [manifests.Reader].
	Owner func(cluster string) string
	// ListClusters returns what the rules know of each cluster on the branch.
	ListClusters func() []rules.ClusterState
	// FindPipeline is nil unless the host is GitLab.
	FindPipeline host.PipelineFinder
	// Shown records what reviewers could see when they approved.
	Shown *ShownPlans
	// Rollouts and Board report how far merged changes have been applied. Without them, merged pull requests are not followed.
	Rollouts Rollouts
	Board    Board

	// PlanForks enables planning pull requests from forks without a "/quorate plan" command.
	PlanForks bool
	// NoSandbox, if set, is the reason why kops cannot be sandboxed. No pull request is then planned, unless WithoutSandbox is set and
	// it is not from a fork.
	NoSandbox      error
	WithoutSandbox bool
	// MaxAge is the age at which a plan is redone even though no change was detected. Zero means no limit.
	MaxAge time.Duration
	// Poll is the interval between polls of the Git host. Zero means 30 s.
	Poll time.Duration
	// MaxClusters limits how many clusters one pull request may change.
	MaxClusters int
	// Parallel limits how many clusters of a pull request are planned concurrently.
	Parallel int

	Log *slog.Logger
}

// readPull reads a pull request whose number is from stored state, which may be older than a move to plain Git.
func (c Config) readPull(ctx context.Context, number int) (host.PullRequest, error) {
	if c.Host == nil {
		return host.PullRequest{}, host.ErrNoPullRequests
	}
	return c.Host.PullRequest(ctx, number)
}
