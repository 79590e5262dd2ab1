package sync

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/sandbox"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/branch"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/fleet"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/report"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/review/proposals"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/leader"
)

// A term holds the parts of the service for one term as the leader, and connects them in [term.poll] and [term.reconcile]. A standby
// opens one too, to check that it could lead, and does not run it.
type term struct {
	service *Service
	cfg     RepositoryConfig
	session *state.Session
	git     *manifests.Branch
	host    host.StatusHost

	// branch says what may be applied, fleet to which clusters, schedule when, and promotion in which order. out gets every result.
	branch    *branch.Branch
	fleet     *fleet.Fleet
	schedule  *schedule.Schedule
	promotion *promotion.Promotion
	out       *report.Outputs

	// headMu makes a change of the fleet, and of the heads of promotion and out, atomic against the beginning of a reconcile.
	headMu sync.Mutex

	// claims and leases keep clusters from each other and from other processes. runReconciler is [reconcile.Reconciler.Run].
	claims        *identity.Registry
	leases        *leader.ClusterLeases
	runReconciler func(context.Context, reconcile.Request) reconcile.Result

	reviews   *review.Service
	proposals *proposals.Planner

	// pauseChanged makes the service read immediately which clusters are paused.
	pauseChanged chan struct{}
	// polled is closed by markPolled, after the first poll.
	polled     chan struct{}
	markPolled func()
}

// openTerm opens the mirrors and the documents, and builds the parts for a term that lasts until ctx ends. It does not contact the
// Git remote.
func (s *Service) openTerm(ctx context.Context, session *state.Session) (_ *term, err error) {
	t := &term{
		service:       s,
		cfg:           s.cfg.Repository,
		session:       session,
		runReconciler: s.reconciler.Run,
		pauseChanged:  make(chan struct{}, 1),
		polled:        make(chan struct{}),
	}
	t.markPolled = sync.OnceFunc(func() { close(t.polled) })

	// Open the repository and its host. Pull requests are fetched into a mirror of their own, from which nothing is ever applied.
	pullsDir := filepath.Join(s.cfg.StateDir, "proposals")
	t.cfg.Git.Dir = filepath.Join(s.cfg.StateDir, "git")
	t.cfg.Path = normalizePath(t.cfg.Path)
	if err := configureGitAuth(&t.cfg); err != nil {
		return nil, fmt.Errorf("choose the credentials for Git: %w", err)
	}
	for _, dir := range []string{t.cfg.Git.Dir, pullsDir} {
		if err := durable.MakeCacheDir(s.cfg.StateDir, dir); err != nil {
			return nil, fmt.Errorf("create the cache directory: %w", err)
		}
	}
	if t.git, err = manifests.OpenBranch(t.cfg.Git); err != nil {
		return nil, err
	}
	if t.schedule, err = schedule.New(s.cfg.Schedule); err != nil {
		return nil, err
	}
	if t.host, err = openHost(t.cfg, commitstatus.NewNotes(t.git), s.log); err != nil {
		return nil, err
	}
	pulls, err := t.git.OpenPulls(pullsDir, t.cfg.Path)
	if err != nil {
		return nil, fmt.Errorf("open the mirror for pull requests: %w", err)
	}

	// Open the documents. Two are named after the first six bytes of a hash, so that each repository, ref and folder has its own.
	open := func(name string) (doc *state.Document) {
		if err == nil {
			doc, err = session.Open(name)
		}
		return doc
	}
	source := sha256.Sum256([]byte(t.sourceID()))
	lastHead := open(fmt.Sprintf("head-%.6x.json", source))
	inventory := open(fmt.Sprintf("clusters-%.6x.json", source))
	claims := open("cluster-claims.json")
	progress := open("promotion.json")
	outputs := report.Documents{Audit: open("audit.json"), Notifications: open("notifications.json"), Statuses: open("statuses.json")}
	shownPlans := open("shown-plans.json")
	outputs.Rollouts = open("rollouts.json")
	upgradeSteps := open("upgrade-steps.json")
	if err != nil {
		return nil, err
	}

	// The clusters.
	t.fleet = fleet.New(fleet.Config{Inventory: inventory, Schedule: t.schedule, Parallel: s.cfg.Parallel, Log: s.log})
	t.promotion = promotion.New(promotion.Config{State: progress, Log: s.log})
	t.claims = identity.OpenRegistry(claims)
	t.leases = &leader.ClusterLeases{Elector: s.elector, Access: s.access, History: t.git, Source: t.sourceID()}
	t.proposals = &proposals.Planner{
		Access:       s.pullRequestAccess(),
		MergedAccess: s.access,
		Fleet:        t.fleet,
		Promotion:    t.promotion,
		Claims:       t.claims,
		UpgradeSteps: proposals.OpenUpgradeSteps(upgradeSteps),
		Prices:       s.cfg.Prices,
		ListCommits: func(ctx context.Context, cluster, base string) edits.History {
			return t.listCommits(ctx, cluster, base, t.fleet.Commit())
		},
	}
	reader := &manifests.Reader{
		Repository: t.git,
		Path:       t.cfg.Path,
		Validate:   s.newKopsValidator(ctx),
		Expand:     access.ExpandTemplates(ctx),
		Schema:     s.access.KopsSchema(ctx),
		Owner:      t.fleet.Owner,
		Parallel:   runtime.GOMAXPROCS(0),
	}

	// The outputs. A rollout names the reviewers whose approvals counted, which the reviews record.
	shown := review.OpenShownPlans(shownPlans)
	t.out = report.Open(ctx, report.Config{
		Documents:      outputs,
		Git:            t.git,
		Manifests:      reader,
		Host:           t.host,
		Branch:         t.cfg.branch(),
		Source:         t.sourceID(),
		Shard:          s.cfg.Shard,
		Promotion:      t.promotion,
		Approvals:      shown,
		Plan:           t.proposals.PlanMerged,
		Access:         s.access,
		Elector:        s.elector,
		Board:          s.board,
		Plans:          s.plans,
		Metrics:        s.metrics,
		Receivers:      s.receivers,
		StatusListener: s.cfg.Listeners.OnStatus,
		PlanOnly:       s.cfg.PlanOnly,
		ServesWeb:      s.cfg.Web.Address != "",
		PublicURL:      s.cfg.Web.PublicURL,
		Poll:           s.cfg.Schedule.Poll,
		Version:        s.cfg.Version,
		Log:            s.log,
	})

	// The reviews of pull requests.
	t.reviews = review.New(review.Config{
		Host:           host.WithShard(host.WhileLeading(host.API(t.host), s.elector), s.cfg.Shard),
		Shard:          s.cfg.Shard,
		Repository:     pulls,
		Path:           t.cfg.Path,
		Branch:         t.cfg.branch(),
		Statuses:       t.out.Statuses,
		Planner:        t.proposals,
		Publisher:      t.out,
		Owner:          t.fleet.Owner,
		ListClusters:   t.promotion.ListClusters,
		Shown:          shown,
		FindPipeline:   host.NewPipelineFinder(t.host),
		Rollouts:       t.out.Rollouts,
		Board:          s.board,
		PlanForks:      s.cfg.PullRequests.PlanForks,
		NoSandbox:      sandbox.Check(),
		WithoutSandbox: s.cfg.PullRequests.WithoutSandbox,
		MaxAge:         s.cfg.PullRequests.MaxAge,
		Poll:           s.cfg.Schedule.Poll,
		MaxClusters:    s.cfg.PullRequests.MaxClusters,
		Parallel:       s.cfg.Parallel,
		Log:            s.log,
	})

	// The branch. A service that only plans has nothing to hold, and so checks no approvals.
	var approvals *authorization.Config
	if !s.cfg.PlanOnly {
		approvals = &authorization.Config{
			History:          t.git,
			Reviews:          t.reviews.Merges,
			ClusterStore:     s.access.ClusterStore,
			ChangesExisting:  t.proposals.ChangesExisting,
			HasClaimConflict: t.proposals.HasClaimConflict,
			LastAudited:      t.out.Audit.LastApplied,
			OnlyMonitors:     s.elector.OnlyMonitors,
			Log:              s.log,
		}
	}
	t.branch = branch.New(branch.Config{
		Repository:      t.git,
		Manifests:       reader,
		Shard:           s.cfg.Shard,
		TrustedKeysFile: t.cfg.TrustedKeysFile,
		Approvals:       approvals,
		LastHead:        lastHead,
		Log:             s.log,
	})
	return t, nil
}

// sourceID identifies where the manifests come from: the URL, the followed ref and the folder.
func (t *term) sourceID() string {
	return t.git.String() + " " + t.cfg.Git.DescribeRef() + " " + t.cfg.Path
}

// newKopsValidator returns a function that runs kops on manifests which already have an error, to find further problems. It finds
// none if kops is not available.
func (s *Service) newKopsValidator(ctx context.Context) desired.ValidateFunc {
	return func(c desired.Cluster, refused bool) (desired.Cluster, []desired.Problem) {
		kops, err := s.access.Renderer()
		if err != nil {
			return c, nil
		}
		return bootfiles.NewValidator(ctx, kops, false, nil)(c, refused)
	}
}

// pullRequestAccess returns the AWS access for the plans of pull requests. It is read-only, and cannot reach Kubernetes.
func (s *Service) pullRequestAccess() *access.Provider {
	own := s.cfg.Access
	roles := map[string]string{}
	maps.Copy(roles, own.Roles)
	maps.Copy(roles, s.cfg.PullRequests.Roles)

	return s.access.Derive(access.Config{
		Role:        cmp.Or(s.cfg.PullRequests.Role, own.Role),
		Roles:       roles,
		ExternalID:  own.ExternalID,
		ExternalIDs: own.ExternalIDs,
		Environment: own.Environment,
		ReadOnly:    true,
	})
}
