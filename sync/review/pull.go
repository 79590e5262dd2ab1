package review

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
)

// reviewAndLog reviews one pull request, logs the outcome, and reports whether the review must be retried.
func (s *Service) reviewAndLog(ctx context.Context, pr host.PullRequest) (retry bool) {
	_, notified := s.notified.LoadAndDelete(workItem{number: pr.Number})
	began := time.Now()
	retry, err := s.reviewPull(ctx, pr, notified)
	s.outcomes[pr.Number] = findReviewFailure(s.pulls[pr.Number], err)
	if pull := s.pulls[pr.Number]; pull != nil {
		pull.settled = !retry && err == nil
	}

	log := s.cfg.Log.With("number", pr.Number, "head", pr.Head)
	switch {
	case ctx.Err() != nil:
		log.Debug("the review of a pull request was interrupted")
	case err != nil:
		log.Warn("pull request", "error", err)
	case retry:
		log.Warn("pull request: not all could be planned")
	default:
		log.Info("pull request", "base", pr.BaseCommit, "took", time.Since(began).Round(time.Millisecond))
	}
	return retry || err != nil
}

// reviewPull runs the pull request's new commands, plans it, and updates its commit statuses and its comment. notified is true if
// a webhook triggered the review. retry is true if the results were posted but include a failure that is worth retrying.
func (s *Service) reviewPull(ctx context.Context, pr host.PullRequest, notified bool) (retry bool, err error) {
	previous := s.pulls[pr.Number]
	moved := previous.hasMoved(pr) || !previous.impact.baseline.Equal(s.currentBaseline())
	if moved {
		fresh, err := s.loader.loadPull(ctx, pr, s.currentBaseline(), s.mayPlan(pr, previous))
		if err != nil {
			s.postLoadError(ctx, pr, err)
			return false, fmt.Errorf("read the pull request: %w", err)
		}
		if s.seemsMerged(pr, fresh) {
			// The plan that was reviewed stays, and so do the statuses that allowed the merge. But the approvals are used up: the
			// branch may take the change back while this pull request is still open.
			if previous != nil {
				previous.verdict = verdict{}
			}
			return false, s.cfg.Shown.endApprovals(pr.Number, time.Time{})
		}

		// The trial merge is local, so a commit that does not concern the pull request costs no request to the Git host.
		unaffected := s.storeMovedPull(pr, fresh)
		if unaffected && !notified && !s.needsReview(ctx, pr) {
			return false, nil
		}
	}
	pull := s.pulls[pr.Number]

	// Commands run first, because "/quorate plan" discards the plans and can permit a fork. A failure does not prevent planning.
	commandErr := s.catchUpOnCommands(ctx, pr, pull, moved || notified)

	if err := s.reloadIfNeeded(ctx, pr, pull, moved); err != nil {
		return false, err
	}

	result := s.planPull(ctx, pr, pull)
	if ctx.Err() != nil {
		return false, ctx.Err() // do not report plans that were canceled
	}

	reportErr := s.reportPull(ctx, result)
	return pull.needsRetry(), errors.Join(commandErr, reportErr)
}

// mergeLag is how long a Git host may list a pull request as open after it has moved the base branch.
const mergeLag = 10 * time.Minute

// seemsMerged reports whether the base branch has taken the changes that were shown for the head. A squash or a rebase leaves no other
// trace. If the pull request stays open, another one has made the same changes.
func (s *Service) seemsMerged(pr host.PullRequest, fresh *pullState) bool {
	previous := s.pulls[pr.Number]
	if previous != nil && fresh.impact.alreadyMerged {
		return true
	}

	// The record of what was shown outlasts a restart, but lacks the plans that have failed.
	shown := s.cfg.Shown.find(pr.Number)
	hadChanges := shown.Head == pr.Head && shown.Difference != ""
	if previous != nil {
		hadChanges = previous.lastSeen.Head == pr.Head && previous.impact.filesDigest != ""
	}

	hasChanges := fresh.impact.filesDigest != "" || fresh.refused.IsSet()
	if hasChanges || !hadChanges {
		delete(s.seemsMergedSince, pr.Number)
		return false
	}

	if s.seemsMergedSince[pr.Number].IsZero() {
		s.seemsMergedSince[pr.Number] = time.Now()
	}
	return time.Since(s.seemsMergedSince[pr.Number]) < mergeLag
}

// storeMovedPull updates s.pulls for a pull request that is new or has another head or base. unaffected is true if only the base
// has moved, and what was last reported holds for the new base too.
func (s *Service) storeMovedPull(pr host.PullRequest, fresh *pullState) (unaffected bool) {
	previous := s.pulls[pr.Number]
	if previous == nil {
		s.pulls[pr.Number] = fresh
		return false
	}

	// The status of a shared head may have been posted by another pull request since.
	isReported := previous.settled && previous.lastSeen.Head == pr.Head && len(previous.sharedWith) == 0
	if isReported && previous.verdict.state != "" && previous.hasSameImpact(fresh) {
		previous.impact = fresh.impact
		previous.lastSeen.BaseCommit = pr.BaseCommit
		return true
	}

	fresh.plans = previous.plans
	fresh.lastComment = previous.lastComment
	fresh.permittedHead = previous.permittedHead
	s.pulls[pr.Number] = fresh
	return false
}

// catchUpOnCommands runs the pull request's commands if there may be new ones, and records pr as seen. hasNews is true if it is
// known to have changed, whatever its timestamp says.
func (s *Service) catchUpOnCommands(ctx context.Context, pr host.PullRequest, pull *pullState, hasNews bool) error {
	var err error
	if hasNews || pull.mayHaveUpdates(pr, s.cfg.ListClusters()) {
		err = s.runCommands(ctx, pr, pull)
	}

	changed := hasNews || !pull.lastSeen.Updated.Equal(pr.Updated)
	pull.needsRecheck = changed || err != nil
	pull.lastSeen = pr
	return err
}

// mayPlan reports whether kops may be run on the head of a pull request. pull is nil for a new pull request.
func (s *Service) mayPlan(pr host.PullRequest, pull *pullState) bool {
	if s.checkSandbox(pr).IsSet() {
		return false
	}
	return !pr.Fork || s.cfg.PlanForks || (pull != nil && pull.permittedHead == pr.Head)
}

// checkSandbox returns why kops would have to run unconfined on a pull request and may not, or zero.
func (s *Service) checkSandbox(pr host.PullRequest) condition.Condition {
	if s.cfg.NoSandbox == nil || (s.cfg.WithoutSandbox && !pr.Fork) {
		return condition.Condition{}
	}

	why := condition.Long{Whole: s.cfg.NoSandbox.Error(), Short: "see the comment"}
	if s.cfg.WithoutSandbox {
		return condition.Of(condition.ForkNeedsSandbox, "why", why)
	}
	return condition.Of(condition.SandboxMissing, "why", why)
}

// reloadIfNeeded loads a pull request again if its templates may now be expanded, or if kops could not be run last time.
func (s *Service) reloadIfNeeded(ctx context.Context, pr host.PullRequest, pull *pullState, moved bool) error {
	awaitsExpansion := pull.impact.notExpanded > 0 && !pull.refused.IsSet()
	kopsFailedEarlier := pull.impact.retry && !moved
	needsReload := awaitsExpansion || kopsFailedEarlier
	if !needsReload || !s.mayPlan(pr, pull) {
		return nil
	}

	fresh, err := s.loader.loadPull(ctx, pr, s.currentBaseline(), true)
	if err != nil {
		return fmt.Errorf("read the pull request again with kops: %w", err)
	}

	pull.impact = fresh.impact
	pull.refused = fresh.refused
	return nil
}

// planPull plans the clusters that the pull request changes, unless it is refused or may not be planned.
func (s *Service) planPull(ctx context.Context, pr host.PullRequest, pull *pullState) reviewResult {
	result := reviewResult{pullState: pull, pr: pr, at: time.Now(), clusters: s.cfg.ListClusters()}
	if len(pull.impact.changes) == 0 || pull.refused.IsSet() {
		pull.plans = nil
		return result
	}
	if !s.mayPlan(pr, pull) {
		pull.plans = nil
		result.blocked = condition.First(s.checkSandbox(pr), condition.Of(condition.ForkNotPlanned))
		return result
	}

	if !pull.isFullyPlanned() {
		s.postStatuses(ctx, commitstatus.Status{
			Commit:      pr.Head,
			Context:     rollUpContext,
			State:       commitstatus.Pending,
			Description: "planning",
		})
		if pull.impact.baseRules.HasApprovals() { // the base may have moved since the status succeeded
			pull.verdict = verdict{}
			s.postVerdict(ctx, result)
		}
	}

	s.runUnlocked(func() { pull.plans = s.planner.planClusters(ctx, pull.impact.changes, pull.plans) })
	result.indexURL = s.planner.publishPlans(pr, pull)
	return result
}

// reportPull writes the plan comment, and posts the commit statuses.
func (s *Service) reportPull(ctx context.Context, result reviewResult) error {
	var showErr error
	result.verdict, showErr = s.showAndJudge(ctx, result)
	if showErr == nil {
		result.shownStarts = result.outlineStarts()
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	s.postVerdict(ctx, result)
	s.postStatuses(ctx, result.commitStatuses()...)

	if showErr != nil {
		return fmt.Errorf("show the plan: %w", showErr)
	}
	if err := result.verdict.err; err != nil {
		return fmt.Errorf("check the approvals: %w", err)
	}
	return nil
}

// pullState is the cached state of a pull request as of its last review.
type pullState struct {
	lastSeen host.PullRequest
	impact   pullImpact
	// refused is the reason why the pull request cannot be planned at all, such as a merge conflict.
	refused condition.Condition
	plans   map[string]clusterPlan // by cluster name

	// lastComment is the body of the plan comment as this process last wrote it.
	lastComment string
	// shownStarts outlines what that comment says of when the plans start.
	shownStarts []string

	// verdict is this pull request's own. sharedWith are the others that had the same head when it was posted.
	verdict    verdict
	sharedWith []int
	// permittedHead is the head commit of a fork that a reviewer has asked to plan.
	permittedHead string
	// needsRecheck is true if the last review found the pull request changed. It is then checked once more, because the Git
	// host's timestamps have a resolution of one second and could hide a second update.
	needsRecheck bool
	// settled is true if the last review ended without a failure, so that the statuses and the comment show this state.
	settled bool
}

// hasMoved reports whether the head or the base of the pull request has changed. It is true for a new pull request, whose p is
// nil.
func (p *pullState) hasMoved(pr host.PullRequest) bool {
	return p == nil || p.lastSeen.Head != pr.Head || p.lastSeen.BaseCommit != pr.BaseCommit
}

// hasSameImpact reports whether two loads of one head, on different commits of the base, have the same to report.
func (p *pullState) hasSameImpact(other *pullState) bool {
	a, b := p.impact, other.impact

	hasSameInputs := func(one, other change) bool { return one.currentInputs() == other.currentInputs() }
	sameFiles := a.filesDigest == b.filesDigest && maps.Equal(a.edits, b.edits) && slices.EqualFunc(a.changes, b.changes, hasSameInputs)
	sameRules := a.baseRulesText == b.baseRulesText && a.baseRulesInvalid == b.baseRulesInvalid
	sameProblems := p.refused.String() == other.refused.String() && reflect.DeepEqual(a.problems, b.problems)
	// A change of the rules also affects the clusters that the base has gained.
	sameRuleChanges := reflect.DeepEqual(a.ruleChanges, b.ruleChanges)

	return sameFiles && sameRules && sameProblems && sameRuleChanges
}

// mayHaveUpdates reports whether there may be comments to read or to write, even if the plans are still current.
func (p *pullState) mayHaveUpdates(pr host.PullRequest, clusters []rules.ClusterState) bool {
	if p.needsRecheck || !p.lastSeen.Updated.Equal(pr.Updated) {
		return true
	}

	// A window, a freeze or another cluster's change may have begun or ended.
	current := reviewResult{pullState: p, pr: pr, at: time.Now(), clusters: clusters}
	return !slices.Equal(current.outlineStarts(), p.shownStarts)
}

// needsRetry reports whether the last review had a failure that a retry might fix without any change to the pull request.
func (p *pullState) needsRetry() bool {
	for _, plan := range p.plans {
		if plan.retry {
			return true
		}
	}
	return p.impact.retry
}

// isFullyPlanned reports whether every changed cluster has a plan for its current files.
func (p *pullState) isFullyPlanned() bool {
	for _, c := range p.impact.changes {
		if p.plans[c.name].inputs.filesHash != c.filesHash {
			return false
		}
	}
	return true
}
