package sync

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/review/proposals"
	"github.com/quorate/quorate/sync/rules"
)

// JudgeLocal says whether a command may apply its manifests. If they need approvals or have no past, and repo has a URL, it first
// judges that branch as a service would, up to the command's commit.
func (s *Service) JudgeLocal(ctx context.Context, local authorization.Local, repo RepositoryConfig) (authorization.LocalVerdict, error) {
	store, err := s.access.ClusterStore(ctx, local.Manifests.Cluster)
	if err != nil {
		return authorization.LocalVerdict{}, fmt.Errorf("open the state store: %w", err)
	}

	planner := &proposals.Planner{Access: s.access}
	judge := func() (authorization.LocalVerdict, error) {
		stored, err := authorization.Load(ctx, store)
		if err != nil {
			return authorization.LocalVerdict{}, err
		}
		return authorization.JudgeLocal(ctx, review.NewMerges(review.Config{Planner: planner}), stored, local)
	}

	verdict, err := judge()
	isSettled := verdict.Missing == "" && (verdict.HasPast || local.Commit == "")
	if err != nil || isSettled || repo.Git.URL == "" {
		return verdict, err
	}

	// A Git host that cannot answer is a refusal, so that the ID is a way out.
	clusterLacks, rulesLack, err := s.judgeBranch(ctx, local, repo, planner)
	if err != nil {
		verdict.Missing = "the Git host cannot be asked for approvals: " + err.Error()
		return verdict, ctx.Err()
	}

	// Say that one push adds a cluster, and an environment without approvals for it. The cluster has no rules stored that would object.
	verdict, err = judge()
	switch {
	case rulesLack != "" && !verdict.HasPast:
		verdict.Missing = rulesLack
	case clusterLacks != "" && verdict.Missing != "":
		verdict.Missing = clusterLacks
	}
	return verdict, err
}

// FindStoredRules returns the text of the rules that were last stored with one of the clusters, or "". It leaves out the state stores
// that it cannot read, such as those of another account.
func (s *Service) FindStoredRules(ctx context.Context, clusters []desired.Cluster) string {
	var newest authorization.Stored
	for _, cluster := range clusters {
		store, err := s.access.ClusterStore(ctx, cluster)
		if err != nil {
			continue
		}
		if stored, _ := authorization.Load(ctx, store); stored.Serial > newest.Serial {
			newest = stored
		}
	}
	return newest.Rules
}

// judgeBranch stores the verdict for one cluster at the command's commit. It returns what the cluster lacks there, and what the rules do.
func (s *Service) judgeBranch(
	ctx context.Context, local authorization.Local, repo RepositoryConfig, planner review.Planner,
) (clusterLacks, rulesLack string, _ error) {
	gitHost, err := openHost(repo, nil, s.log)
	if err != nil {
		return "", "", err
	}
	describe := func(why condition.Condition) string {
		if !why.IsSet() {
			return ""
		}
		return fmt.Sprintf("commit %v: %v", why.Args["commit"], why.Args["why"])
	}

	err = withScratchMirror(repo, func(mirror *manifests.Branch, dir string) error {
		head, err := mirror.Peek(ctx)
		if err != nil {
			return err
		}
		if isMerged, err := mirror.IsDescendant(head, local.Commit); !isMerged {
			return cmp.Or(err, fmt.Errorf("the manifests are not from a commit of %s", repo.Git.DescribeRef()))
		}

		pulls, err := mirror.OpenPulls(filepath.Join(dir, "proposals"), "")
		if err != nil {
			return err
		}
		merges := review.NewMerges(review.Config{
			Host: host.API(gitHost), Repository: pulls, Branch: repo.branch(), Planner: planner, Shown: review.NoShownPlans(), Log: s.log,
		})
		reader := &manifests.Reader{Repository: mirror, Expand: access.ExpandTemplates(ctx)}
		store := local.Manifests.Cluster.StateStore() // it may be from --state-store
		check := authorization.New(authorization.Config{
			History:         mirror,
			Reviews:         merges,
			Manifests:       reader,
			StateStore:      store,
			ClusterStore:    s.access.ClusterStore,
			ChangesExisting: func(context.Context, desired.Cluster) (bool, error) { return local.ChangesExisting, nil },
			// A command has checked the claims before it took the lease.
			HasClaimConflict: func(context.Context, desired.Cluster) bool { return false },
			LastAudited:      func(context.Context, string) (string, error) { return "", nil },
			OnlyMonitors:     func() bool { return false },
			IsCommand:        true,
			Log:              s.log,
		})

		pass := check.Begin(ctx, local.Commit, nil)
		if rulesLack = describe(pass.RulesHold); rulesLack != "" {
			rulesLack = rules.File + " lacks its approvals as of " + rulesLack
		}
		units, err := reader.At(local.Commit, cmp.Or(pass.Rules.StateStore, store))
		if err != nil {
			return err
		}

		// The command answers for one cluster.
		name := local.Manifests.Cluster.Name
		for path, unit := range units {
			unit.Clusters = slices.DeleteFunc(slices.Clone(unit.Clusters), func(other desired.Cluster) bool { return other.Name != name })
			units[path] = unit
		}
		holds, _ := pass.Finish(ctx, units) // a command has no record of its own
		clusterLacks = describe(holds[name].Reason)
		return ctx.Err()
	})
	return clusterLacks, rulesLack, err
}
