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
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
)

// Repository reads commits. [manifests.Pulls] implements it.
type Repository interface {
	Fetch(ctx context.Context, ref, want string) (commit string, err error)
	Merge(base, head string) (gitrepo.MergeResult, error)
	MergeBase(base, head string) (commit string, err error)
	Units(commit, dir string) (layout.Listing, error)
	File(commit, path string) ([]byte, error)
}

// Config holds the dependencies and settings of a [Service].
type Config struct {
	// Shard, if set, names this service among several that share the repository. It is appended to the contexts of the commit
	// statuses that are about a whole pull request.
	Shard string

	Host       host.Host
	Poster     commitstatus.Poster
	Repository Repository
	// Path is the folder of the repository that holds the clusters. Empty means the whole repository.
	Path string
	// Branch is the branch that the service applies. Pull requests into other branches are ignored.
	Branch string

	// Plan plans a cluster as a pull request proposes it. It changes nothing and contacts no address from the manifest. It may
	// read the cluster's state store only if trustedStore is true, which means that the base branch names that store too.
	Plan func(ctx context.Context, merge planning.Merge, trustedStore bool) (planning.Proposal, error)
	// Compare returns the plan between the two commits of a merge, without reading the cluster from AWS. hasBase is false if kops
	// cannot render a base.
	Compare func(ctx context.Context, merge planning.Merge) (_ diff.Plan, hasBase bool, _ error)
	// Baseline returns what pull requests are compared with where the branch has something that is not authorised.
	Baseline func() authorization.Baseline
	// Kops returns the functions that expand templates and check fields with kops. They work until ctx ends.
	Kops func(ctx context.Context) manifests.Kops
	// CheckManaged returns an error for a cluster that exists outside the repository. described is true if the base branch has
	// the cluster or allows adopting it.
	CheckManaged func(ctx context.Context, c desired.Cluster, described bool) error
	// Owner returns the path of the manifests from which a cluster is managed, or "". If other manifests describe the same
	// cluster, only those are invalid.
	Owner func(cluster string) string
	// ListClusters returns what the rules know of each cluster on the branch.
	ListClusters func() []rules.ClusterState

	// PublishPlan publishes the full plan for reviewers. It returns the URL of that plan and the URL of the index of all plans for the
	// commit. Both are empty if there is no page that reviewers can open.
	PublishPlan func(p render.Page) (planURL, indexURL string)
	// PendingStatuses returns the commit statuses that were posted as pending and have no final state yet.
	PendingStatuses func() []commitstatus.Status
	// FailedStatuses returns, by commit, why Poster could not deliver one of its statuses.
	FailedStatuses func() map[string]error
	// FindPipeline is nil unless the host is GitLab.
	FindPipeline host.PipelineFinder
	// OnHealth is told after a poll why pull requests cannot be reviewed. It gets the zero condition if they all can.
	OnHealth func(ctx context.Context, problem condition.Condition)
	// Shown records what reviewers could see when they approved.
	Shown *ShownPlans
	// Rollouts reports how far merged changes have been applied, for the comments on their pull requests.
	Rollouts Rollouts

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
