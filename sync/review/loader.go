package review

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/filetree"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
)

// maxListedConflicts is how many files the refusal of a merge conflict names.
const maxListedConflicts = 5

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
func (l *loader) loadPull(ctx context.Context, pr host.PullRequest, baseline authorization.Baseline, mayPlan bool) (*pullState, error) {
	if err := l.fetchRef(ctx, "refs/heads/"+pr.Base, pr.BaseCommit); err != nil {
		return nil, err
	}
	book, err := l.readRulebook(pr.BaseCommit, baseline)
	if err != nil {
		return nil, err
	}

	impact, err := l.computeImpact(ctx, pr, book, mayPlan)
	refused := refusalFor(pr, err)
	if err != nil && !refused.IsSet() {
		return nil, err
	}
	impact.baseRulebook = book // also for a pull request that is refused, so that it does not count as needing no approval

	if touched := impact.countClusters(); touched > l.cfg.MaxClusters {
		why := fmt.Sprintf("it touches %d clusters, and the limit is %d", touched, l.cfg.MaxClusters)
		refused = condition.Of(condition.PullRequestTooLarge, "why", why)
		impact.changes = nil
	}

	if len(impact.conflicts) > 0 {
		files := condition.Long{
			Whole: printable.JoinFirst(impact.conflicts, maxListedConflicts, ", "),
			Short: printable.Count(len(impact.conflicts), "file"),
		}
		refused = condition.Of(condition.MergeConflict, "base", pr.Base, "files", files)
	}
	return &pullState{impact: impact, refused: refused}, nil
}

// refusalFor returns the condition for an error that the author of the pull request must fix. It returns the zero condition for
// any other error, and for nil.
func refusalFor(pr host.PullRequest, err error) condition.Condition {
	switch {
	case errors.Is(err, gitrepo.ErrTooLarge):
		return condition.Of(condition.PullRequestTooLarge, "why", gitrepo.DescribeExcess(err))
	case errors.Is(err, gitrepo.ErrMalformed):
		return condition.Of(condition.PullRequestMalformed)
	case errors.Is(err, gitrepo.ErrUnrelated):
		return condition.Of(condition.PullRequestUnrelated, "base", pr.Base)
	}
	return condition.Condition{}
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
// If only quorate.yaml cannot be read, it returns the changes to the clusters together with the error.
func (l *loader) computeImpact(ctx context.Context, pr host.PullRequest, book baseRulebook, mayPlan bool) (pullImpact, error) {
	if err := l.fetchRef(ctx, pr.HeadRef, pr.Head); err != nil {
		return pullImpact{}, err
	}
	result, err := l.cfg.Repository.Merge(pr.BaseCommit, pr.Head)
	if err != nil {
		return pullImpact{}, err
	}
	impact, branch, merged, err := l.compareWithBase(ctx, result.Commit, pr, mayPlan)
	if err != nil {
		return pullImpact{}, err
	}

	impact.alreadyMerged = result.AlreadyMerged
	impact.conflicts = result.Conflicts

	before, beforeErr := l.withRulesAt(pr.BaseCommit, branch)
	proposed, proposedErr := l.withRulesAt(result.Commit, merged)
	impact.rulesChanged = digestRules(before.rules, proposed.rules) != ""
	touchesNothing := impact.isEmpty()
	impact.addBaseline(book.baseline, merged, l.cfg.MaxClusters)

	trusted := l.readRules(pr.BaseCommit)
	if _, isBehind := book.baseline[authorization.RulesKey]; isBehind {
		trusted = book.baseRules
	}
	impact.markTrustedStores(trusted.StateStore)
	impact.markDescribed(trusted.Adopt)

	if len(impact.conflicts) > 0 {
		impact.problems = nil // they may come from the half-merged files
		return impact, nil
	}
	if err := cmp.Or(beforeErr, proposedErr); err != nil {
		return impact, err
	}

	impact.filesDigest = digestChangedFiles(before, proposed)
	impact.difference = digestDifference(before, proposed)
	impact.edits = impact.listEdits()
	impact.mergedRules = book.baseRules

	// Rules that are not authorized block each cluster that has approvals, so a pull request for one releases them too.
	isBlocked := func(c change) bool { return len(book.baseRules.EnvironmentFor(c.want.File).Approvals) > 0 }
	if impact.rulesChanged || touchesNothing || slices.ContainsFunc(impact.changes, isBlocked) {
		l.compareRules(ctx, &impact, book, proposed, mayPlan)
	}

	// A pull request answers for the clusters that it touches, and for all if it edits the rules.
	paths := manifestPaths(merged)
	maps.DeleteFunc(paths, func(name, _ string) bool {
		return !impact.rulesChanged && !slices.ContainsFunc(impact.changes, func(c change) bool { return c.name == name })
	})
	impact.problems = append(impact.problems, impact.mergedRules.FindUncovered(paths)...)
	return impact, nil
}

// readUnitsAt reads the manifests at a commit. It returns nil if the commit does not have the clusters' folder.
func (l *loader) readUnitsAt(commit string, kops manifests.Kops) (map[string]manifests.Unit, error) {
	units, err := l.manifests.AtWith(commit, l.readRules(commit).StateStore, kops)
	if errors.Is(err, filetree.ErrPathMissing) {
		return nil, nil
	}
	return units, err
}

// kopsTimeout limits the total time of the kops runs that read one pull request.
const kopsTimeout = time.Minute

// compareWithBase reads and compares the manifests of the base branch and of commit, the merge result. It runs kops on the merge
// result only if at most MaxClusters clusters change, and expands its templates only if mayPlan is true.
func (l *loader) compareWithBase(
	ctx context.Context,
	commit string,
	pr host.PullRequest,
	mayPlan bool,
) (impact pullImpact, branch, merged map[string]manifests.Unit, err error) {
	branch, err = l.readUnitsAt(pr.BaseCommit, l.kopsFor(ctx, pr))
	if err != nil {
		return pullImpact{}, nil, nil, err
	}

	// The merge result is read without kops first, to count the clusters that change.
	merged, err = l.readUnitsAt(commit, manifests.Kops{})
	if err != nil {
		return pullImpact{}, nil, nil, err
	}

	if compareUnits(branch, merged).countClusters() <= l.cfg.MaxClusters {
		limited, cancel := context.WithTimeout(ctx, kopsTimeout)
		defer cancel()

		kops := l.kopsFor(limited, pr)
		if !mayPlan {
			kops.Expand = nil // the check for unknown fields can stay, because kops sees only field names
		}
		merged, err = l.readUnitsAt(commit, kops)
		if err != nil {
			return pullImpact{}, nil, nil, err
		}
	}

	// Manifests whose kops run was interrupted would appear to be invalid.
	if err := ctx.Err(); err != nil {
		return pullImpact{}, nil, nil, err
	}

	impact = compareUnits(branch, merged)
	if slices.ContainsFunc(impact.changes, func(c change) bool { return c.removed }) {
		listing, err := l.cfg.Repository.Units(commit, l.manifests.Path)
		if err != nil && !errors.Is(err, filetree.ErrPathMissing) {
			return pullImpact{}, nil, nil, err
		}
		impact.refuseUnreadable(listing.Refused)
	}
	return impact, branch, merged, nil
}

// kopsFor returns the functions that run kops on the manifests of a pull request, until ctx ends.
func (l *loader) kopsFor(ctx context.Context, pr host.PullRequest) manifests.Kops {
	return l.unlockDuringKops(pr, l.cfg.Planner.Kops(ctx))
}
