package sync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/rules"
)

// PullRequestConfig configures the plans of pull requests.
type PullRequestConfig struct {
	// PlanForks plans pull requests from forks without waiting for a /quorate plan comment.
	PlanForks bool
	// Role and Roles replace those of [Config.Access] for these plans.
	Role  string
	Roles map[string]string
	// MaxAge is the age at which a plan is recomputed even though no change is known. Zero means never.
	MaxAge time.Duration
	// MaxClusters is how many clusters one pull request may touch.
	MaxClusters int
}

// openReviews opens the pull request planner. Pull requests are fetched into a separate mirror, from which nothing is ever
// applied.
func (r *repository) openReviews() (*review.Service, error) {
	s := r.service
	mirror, err := r.git.OpenPullMirror(filepath.Join(s.cfg.StateDir, "proposals"), r.Path)
	if err != nil {
		return nil, fmt.Errorf("open the mirror for pull requests: %w", err)
	}

	doc, err := r.session.Open("upgrade-steps.json")
	if err != nil {
		return nil, err
	}
	if r.upgradeSteps, err = openUpgradeSteps(doc); err != nil {
		return nil, err
	}

	shownDoc, err := r.session.Open("shown-plans.json")
	if err != nil {
		return nil, err
	}
	shown, err := review.OpenShownPlans(shownDoc)
	if err != nil {
		return nil, err
	}

	r.rollouts.shown = shown

	provider := s.pullRequestAccess()
	cfg := s.cfg.PullRequests
	return review.New(review.Config{
		Host:       withShard(leaderHost{Host: r.host, elector: s.elector}, s.cfg.Shard),
		Shard:      s.cfg.Shard,
		Repository: mirror,
		Path:       r.Path,
		Branch:     r.branch(),
		Poster:     r.spool,
		Kops: func(ctx context.Context) manifests.Kops {
			return manifests.Kops{Expand: access.ExpandTemplates(ctx), Schema: provider.KopsSchema(ctx)}
		},
		Plan: func(ctx context.Context, merge planning.Merge, trustedStore bool) (planning.Proposal, error) {
			return r.planPullRequest(ctx, provider, merge, trustedStore)
		},
		CheckManaged: func(ctx context.Context, c desired.Cluster, described bool) error {
			if described { // the base branch has the cluster, or lists it under adopt in quorate.yaml
				return nil
			}
			return r.checkManaged(ctx, provider, c)
		},
		ListClusters:    r.promotion.ListClusters,
		Owner:           r.ownerUnit,
		Shown:           shown,
		PublishPlan:     s.publishPlan,
		PendingStatuses: r.spool.Pending,
		FailedStatuses:  r.spool.FailedMergeChecks,
		FindPipeline:    host.NewPipelineFinder(r.host),
		OnHealth:        r.publisher.setReviewHealth,
		Rollouts:        review.Rollouts{Tracker: r.rollouts.tracker, FindPullRequests: r.rollouts.findPullRequests, Status: r.service.board.Status},
		Rules:           func(commit string) []desired.Problem { return validateRules(mirror, commit) },
		PlanForks:       cfg.PlanForks,
		NoSandbox:       kopsbin.CheckSandbox(),
		MaxAge:          cfg.MaxAge,
		Poll:            s.cfg.Schedule.Poll,
		MaxClusters:     cfg.MaxClusters,
		Parallel:        s.cfg.Parallel,
		Log:             r.log,
	}), nil
}

// pullRequestAccess returns the AWS access for the plans of pull requests. It is read-only and cannot reach Kubernetes, because
// the manifests name the API address and the store of the CA, and a pull request could name any.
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

// liveFacts returns the last observed control-plane status of the merged cluster that has the name and region of a proposed
// cluster, and a way to reach its API. If there is no such cluster, opening the API fails.
func (r *repository) liveFacts(proposed desired.Cluster) planning.LiveFacts {
	if merged, found := r.managedClusters()[proposed.Name]; found && merged.Region == proposed.Region {
		last, _ := r.lastLiveFacts.Load(merged.Name)
		live, _ := last.(planning.LiveFacts)
		live.OpenAPI = func(ctx context.Context) (planning.UpgradeAPI, error) {
			return r.service.access.OpenUpgradeAPI(ctx, merged)
		}
		return live
	}

	return planning.LiveFacts{OpenAPI: func(context.Context) (planning.UpgradeAPI, error) {
		return nil, errors.New("this service knows no merged cluster of that name and region")
	}}
}

// maxPullRequestClients bounds the clusters whose clients are cached for pull requests.
const maxPullRequestClients = 100

// planPullRequest computes the plan for a cluster of a pull request, and saves the upgrade steps that it shows. It fails unless
// trustedStore is set, which means that the base branch names the same state store.
func (r *repository) planPullRequest(
	ctx context.Context, provider *access.Provider, merge planning.Merge, trustedStore bool,
) (planning.Proposal, error) {
	c := merge.Result
	if !trustedStore {
		return planning.Proposal{}, untrustedStoreError(c)
	}

	merge.Result = r.upgradeSteps.addTo(c)
	if merge.Base != nil {
		merge.Base = new(r.upgradeSteps.addTo(*merge.Base))
	}

	provider.TrimClients(maxPullRequestClients)
	planner, err := provider.Planner(ctx, merge.Result)
	if err != nil {
		return planning.Proposal{}, err
	}
	planner.Prices = r.service.cfg.Prices
	planner.Identity.ManagedClaims = r.claims.list
	planner.UseLiveFacts(ctx, r.liveFacts(c))

	planned, err := planner.PlanProposal(ctx, merge)
	if err != nil {
		return planned, err
	}
	return planned, r.upgradeSteps.save(c.SpecDigest, planned.Live.UpgradeSteps)
}

// untrustedStoreError tells the author of a pull request why the cluster's state store is not read, and what to do.
func untrustedStoreError(c desired.Cluster) error {
	if len(c.CustomStores()) > 0 {
		return fmt.Errorf(
			"no merged manifest names all of the configBase, keyStore and secretStore of %s, so none is read; plan it with quorate plan",
			c.Name)
	}
	return fmt.Errorf(
		"no merged manifest names the state store of %s, so it is not read; merge its address into %s first: stateStore: %s",
		c.Name, rules.File, strings.TrimSuffix(c.ConfigBase, "/"+c.Name))
}

// validateRules returns the problems of quorate.yaml at a commit.
func validateRules(repo *gitrepo.PullMirror, commit string) []desired.Problem {
	data, err := repo.File(commit, rules.File)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return []desired.Problem{{File: rules.File, Severity: desired.Error, Message: err.Error()}}
	}
	_, problems := rules.Read(data)
	return problems
}
