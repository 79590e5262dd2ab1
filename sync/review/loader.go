package review

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
)

// errMoved means that a ref is no longer at the commit that the Git host listed.
var errMoved = errors.New("it moved while it was planned")

// A loader fetches pull requests, and finds what merging them would change.
type loader struct {
	cfg       Config
	manifests *manifests.Reader
	// unlockDuringKops lets other reviews run while kops reads the manifests of a pull request.
	unlockDuringKops func(host.PullRequest, manifests.Kops) manifests.Kops
}

// loadPull fetches a pull request and finds what merging it would change. A problem that the author must fix is recorded in the
// result's refused field, and is not returned as an error.
func (l *loader) loadPull(ctx context.Context, pr host.PullRequest, mayPlan bool) (*pullState, error) {
	pull := &pullState{}
	if err := l.fetchRef(ctx, "refs/heads/"+pr.Base, pr.BaseCommit); err != nil {
		return nil, err
	}
	book, err := l.readRulebook(pr.BaseCommit)
	if err != nil {
		return nil, err
	}

	impact, err := l.computeImpact(ctx, pr, book, mayPlan)
	impact.baseRulebook = book // also for a pull request that is refused, so that it does not count as needing no approval
	switch {
	case errors.Is(err, gitrepo.ErrTooLarge):
		pull.refused = condition.Of(condition.PullRequestTooLarge, "why", gitrepo.DescribeExcess(err))
	case errors.Is(err, gitrepo.ErrMalformed):
		pull.refused = condition.Of(condition.PullRequestMalformed)
	case errors.Is(err, gitrepo.ErrUnrelated):
		pull.refused = condition.Of(condition.PullRequestUnrelated, "base", pr.Base)
	case err != nil:
		return nil, err
	}

	if touched := max(len(impact.changes), impact.notExpanded); touched > l.cfg.MaxClusters {
		pull.refused = condition.Of(condition.PullRequestTooLarge,
			"why", fmt.Sprintf("it touches %d clusters, and the limit is %d", touched, l.cfg.MaxClusters))
		impact.changes = nil
	}

	pull.impact = impact
	if len(impact.conflicts) > 0 {
		files := condition.Long{
			Whole: printable.JoinFirst(impact.conflicts, 5, ", "),
			Short: printable.Count(len(impact.conflicts), "file"),
		}
		pull.refused = condition.Of(condition.MergeConflict, "base", pr.Base, "files", files)
	}
	return pull, nil
}

// fetchRef fetches a ref into the mirror. It fails if the ref is no longer at the commit that the Git host listed.
func (l *loader) fetchRef(ctx context.Context, ref, want string) error {
	got, err := l.cfg.Repository.Fetch(ctx, ref, want)
	if err != nil {
		return err
	}
	if got != want {
		return fmt.Errorf("%s is %.12s and not %.12s: %w", ref, got, want, errMoved)
	}
	return nil
}

// computeImpact fetches the head of a pull request, and finds what merging it would change. Its base must be in the mirror.
func (l *loader) computeImpact(ctx context.Context, pr host.PullRequest, book baseRulebook, mayPlan bool) (pullImpact, error) {
	if err := l.fetchRef(ctx, pr.HeadRef, pr.Head); err != nil {
		return pullImpact{}, err
	}
	result, err := l.cfg.Repository.Merge(pr.BaseCommit, pr.Head)
	if err != nil {
		return pullImpact{}, err
	}
	branch, merged, err := l.readUnits(ctx, result.Commit, pr, mayPlan)
	if err != nil {
		return pullImpact{}, err
	}

	impact := compareUnits(branch, merged)
	impact.alreadyMerged = result.AlreadyMerged
	impact.markTrustedStores(l.stateStore(pr.BaseCommit))
	l.markDescribed(impact, pr.BaseCommit)

	impact.conflicts = result.Conflicts
	if len(impact.conflicts) > 0 {
		impact.problems = nil // they may come from the half-merged files
		return impact, nil
	}

	if impact.rulesChanged, err = l.haveRulesChanged(pr.BaseCommit, result.Commit); err != nil {
		return impact, err
	}
	if impact.rulesChanged {
		impact.problems = append(impact.problems, l.cfg.Rules(result.Commit)...)
	}
	if impact.rulesChanged && len(impact.errorProblems()) == 0 {
		after := l.readRules(result.Commit)
		impact.ruleChanges = book.diffRules(after, manifestPaths(merged))
		impact.problems = append(impact.problems, after.FindUnmatchedEnvironments(manifestPaths(merged))...)

		if mayPlan { // a stranger must not learn which teams exist
			problems := l.checkNewTeams(ctx, book.baseRules, after)
			impact.problems = append(impact.problems, problems...)
			impact.retry = impact.retry || len(problems) > 0
		}
	}
	return impact, nil
}

// readUnitsAt reads the manifests at a commit. It returns nil if the commit does not have the clusters' folder.
func (l *loader) readUnitsAt(commit string, kops manifests.Kops) (map[string]manifests.Unit, error) {
	units, err := l.manifests.AtWith(commit, l.stateStore(commit), kops)
	if errors.Is(err, gitrepo.ErrPathMissing) {
		return nil, nil
	}
	return units, err
}

// kopsTimeout limits the total time of the kops runs that read one pull request.
const kopsTimeout = time.Minute

// readUnits reads the manifests of the base branch and of commit, the merge result. It runs kops on the merge result only if at
// most MaxClusters clusters change, and expands its templates only if mayPlan is true.
func (l *loader) readUnits(
	ctx context.Context,
	commit string,
	pr host.PullRequest,
	mayPlan bool,
) (branch, merged map[string]manifests.Unit, err error) {
	kops := func(ctx context.Context) manifests.Kops {
		if l.cfg.Kops == nil {
			return manifests.Kops{}
		}
		return l.unlockDuringKops(pr, l.cfg.Kops(ctx))
	}

	if branch, err = l.readUnitsAt(pr.BaseCommit, kops(ctx)); err != nil {
		return nil, nil, err
	}

	// The merge result is read without kops first, to count the clusters that change.
	if merged, err = l.readUnitsAt(commit, manifests.Kops{}); err != nil {
		return nil, nil, err
	}
	if impact := compareUnits(branch, merged); max(impact.notExpanded, len(impact.changes)) <= l.cfg.MaxClusters {
		limited, cancel := context.WithTimeout(ctx, kopsTimeout)
		defer cancel()

		mergeKops := kops(limited)
		if !mayPlan {
			mergeKops.Expand = nil // the check for unknown fields can stay, because kops sees only field names
		}
		merged, err = l.readUnitsAt(commit, mergeKops)
	}
	return branch, merged, cmp.Or(err, ctx.Err())
}
