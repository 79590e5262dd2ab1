package sync

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/review/proposals"
	"github.com/quorate/quorate/sync/state"
)

// JudgeLocal says whether a command may apply its manifests. If they need approvals and repo has a URL, it first judges that branch as
// a service would, up to the command's commit.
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
		return authorization.JudgeLocal(ctx, review.NewMerges(review.Config{Planner: planner}, nil), stored, local)
	}

	verdict, err := judge()
	if err != nil || verdict.Missing == "" || repo.Git.URL == "" {
		return verdict, err
	}

	// A Git host that cannot answer leaves the verdict as it is, so that its ID is a way out.
	missing, hostErr := s.judgeBranch(ctx, local, repo, planner)
	if hostErr != nil {
		missing = verdict.Missing + ", and the Git host cannot be asked: " + hostErr.Error()
	}
	if verdict, err = judge(); verdict.Missing != "" && missing != "" {
		verdict.Missing = missing
	}
	return verdict, err
}

// judgeBranch stores the verdict for one cluster at the command's commit, and returns what that lacks.
func (s *Service) judgeBranch(
	ctx context.Context, local authorization.Local, repo RepositoryConfig, planner review.Planner,
) (missing string, _ error) {
	gitHost, err := openHost(repo, nil, s.log)
	if err != nil {
		return "", err
	}

	err = withScratchMirror(repo, func(branch *manifests.Branch, dir string) error {
		head, err := branch.Peek(ctx)
		if err != nil {
			return err
		}
		if isMerged, err := branch.IsDescendant(head, local.Commit); !isMerged {
			missing = "the HEAD of this working copy is not on " + repo.Git.DescribeRef()
			return err
		}

		pulls, err := branch.OpenPulls(filepath.Join(dir, "proposals"), "")
		if err != nil {
			return err
		}
		merges := review.NewMerges(review.Config{
			Host: gitHost, Repository: pulls, Branch: repo.branch(), Planner: planner, Shown: review.NoShownPlans(), Log: s.log,
		}, nil)
		command := commandCheck{local: local, access: s.access, reader: &manifests.Reader{Repository: branch, Expand: access.ExpandTemplates(ctx)}}
		check := authorization.New(authorization.Config{History: branch, Service: command, Reviews: merges, IsCommand: true, Log: s.log})

		pass := check.Begin(ctx, local.Commit)
		units, err := command.ReadUnits(local.Commit, pass.Rules.StateStore)
		if err != nil {
			return err
		}
		if hold := pass.Finish(ctx, units)[local.Manifests.Cluster.Name]; hold.Reason.IsSet() {
			missing = fmt.Sprintf("commit %v: %v", hold.Reason.Args["commit"], hold.Reason.Args["why"])
		}
		return ctx.Err()
	})
	return missing, err
}

// commandCheck implements [authorization.Service] for the one cluster of a command.
type commandCheck struct {
	local  authorization.Local
	access *access.Provider
	reader *manifests.Reader
}

// ReadUnits leaves out the other clusters, whose state stores the command's role may not read.
func (c commandCheck) ReadUnits(commit, store string) (map[string]manifests.Unit, error) {
	own := c.local.Manifests.Cluster
	if store == "" {
		store = own.StateStore() // as from --state-store
	}

	units, err := c.reader.At(commit, store)
	maps.DeleteFunc(units, func(_ string, unit manifests.Unit) bool { return !slices.Contains(unit.Names, own.Name) })
	for path, unit := range units {
		unit.Names = []string{own.Name}
		unit.Clusters = slices.DeleteFunc(slices.Clone(unit.Clusters), func(other desired.Cluster) bool { return other.Name != own.Name })
		units[path] = unit
	}
	return units, err
}

func (c commandCheck) ReadAllUnits(commit, store string) (map[string]manifests.Unit, error) {
	return c.ReadUnits(commit, store)
}

func (commandCheck) LastApplied(context.Context, string) (string, error) { return "", nil }

func (c commandCheck) ChangesExisting(context.Context, desired.Cluster) (bool, error) {
	return c.local.ChangesExisting, nil
}

func (c commandCheck) ClusterStore(ctx context.Context, cluster desired.Cluster) (*state.Store, error) {
	return c.access.ClusterStore(ctx, cluster)
}

func (commandCheck) OnlyMonitors() bool { return false }

func (commandCheck) SaveAuthorized(authorization.Record) {}
