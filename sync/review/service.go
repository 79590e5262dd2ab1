package review

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
)

// A Service reviews the open pull requests of a repository. Its in-memory state is only a cache: after a restart, every pull
// request is planned again.
type Service struct {
	// Clusters must be told about every reconcile.
	Clusters *ClusterWatch

	cfg     Config
	loader  *loader
	planner *clusterPlanner
	queue   workqueue.TypedInterface[workItem]
	// notified has a [workItem] for each pull request that a webhook has named since its last review. Those go first.
	notified sync.Map

	// workLock is a mutex, in the form of a channel, that guards the fields below. See [Service.Run].
	workLock chan struct{}
	// holder is the task that holds workLock.
	holder *watchdog.Task
	// running holds the reviews in progress, by pull request number.
	running map[int]*runningReview
	// open holds the open pull requests into the branch as they were last listed, by number.
	open map[int]host.PullRequest
	// polled holds the pull requests that the last poll has queued, so that their reviews need not list all of them again.
	polled   map[int]host.PullRequest
	pulls    map[int]*pullState
	progress *progressCommenter
	// mergeGroups holds the entries of the branch's merge queue, by ref.
	mergeGroups map[string]*mergeGroup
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
	// commentExpires is when the comment must be rewritten because a freeze, a period in which quorate.yaml forbids changes,
	// begins or ends. Zero means never.
	commentExpires time.Time

	// verdict is this pull request's own. sharedWith are the others that had the same head when it was posted.
	verdict    verdict
	sharedWith []int
	// permittedHead is the head commit of a fork that a reviewer has asked to plan.
	permittedHead string
	// needsRecheck is true if the last review found the pull request changed. It is then checked once more, because the Git
	// host's timestamps have a resolution of one second and could hide a second update.
	needsRecheck bool
}

// New creates a Service.
func New(cfg Config) *Service {
	s := &Service{
		cfg:      cfg,
		workLock: make(chan struct{}, 1),
		running:  map[int]*runningReview{},
		pulls:    map[int]*pullState{},
		progress: &progressCommenter{cfg: cfg, written: map[int]string{}},
	}
	s.Clusters = &ClusterWatch{
		onChange:         func() { s.queue.Add(pollItem) },
		clusterChangedAt: map[string]time.Time{},
		observations:     map[string]observation{},
	}
	s.planner = &clusterPlanner{cfg: cfg, watch: s.Clusters}

	// The reader does not validate with kops. kops sees a pull request's manifests only once they are valid and may be planned.
	reader := &manifests.Reader{Owner: cfg.Owner, Repository: cfg.Repository, Path: cfg.Path}
	s.loader = &loader{cfg: cfg, manifests: reader, unlockDuringKops: s.unlockDuringKops}

	s.queue = newQueue(func(item workItem) bool {
		_, isNotified := s.notified.Load(item)
		return isNotified
	})
	return s
}

// HandleWebhook schedules the work for a webhook event. It does not block.
func (s *Service) HandleWebhook(e host.WebhookEvent) {
	if e.Number > 0 {
		item := workItem{number: e.Number}
		s.notified.Store(item, true)
		s.queue.Add(item)
	}

	_, queued := host.ParseMergeGroup(e.Ref, s.cfg.Branch)
	if queued || e.Ref == "refs/heads/"+s.cfg.Branch {
		s.queue.Add(pollItem)
	}
}

// listOpenPulls updates s.open, and returns it.
func (s *Service) listOpenPulls(ctx context.Context) (map[int]host.PullRequest, error) {
	all, err := s.cfg.Host.PullRequests(ctx)
	if err != nil {
		return nil, err
	}

	// A failure must not stop the reviews. The next save includes this change.
	if err := s.cfg.Shown.prune(all); err != nil {
		s.cfg.Log.Warn("cannot forget closed pull requests", "error", err)
	}

	s.open = map[int]host.PullRequest{}
	for _, pr := range all {
		if pr.Base == s.cfg.Branch {
			s.open[pr.Number] = pr
		}
	}
	return s.open, nil
}

// enqueueChangedPulls cleans up after closed pull requests, and schedules a review of each open one that has changed or has a
// stale plan.
func (s *Service) enqueueChangedPulls(ctx context.Context, open map[int]host.PullRequest) {
	s.finishClosedPulls(ctx, open)
	s.unwatchClusters()

	s.polled = map[int]host.PullRequest{}
	for number, pr := range open {
		if isRunning := s.deferPoll(number); isRunning {
			continue
		}
		if s.needsReview(ctx, pr) {
			s.polled[number] = pr
			s.queue.Add(workItem{number: number})
		}
	}
}

// needsReview reports whether the last review of a pull request may be out of date. It asks the Git host only as a last resort.
func (s *Service) needsReview(ctx context.Context, pr host.PullRequest) bool {
	pull := s.pulls[pr.Number]
	if pull.hasMoved(pr) || pull.mayHaveUpdates(pr) {
		return true
	}
	if !slices.Equal(pull.sharedWith, s.findPullsWithSameHead(pr)) {
		return true
	}
	return s.planner.hasStalePlan(pull) || s.isOutdated(ctx, pull.verdict)
}

// hasMoved reports whether the head or the base of the pull request has changed. It is true for a new pull request, whose p is
// nil.
func (p *pullState) hasMoved(pr host.PullRequest) bool {
	return p == nil || p.lastSeen.Head != pr.Head || p.lastSeen.BaseCommit != pr.BaseCommit
}

// mayHaveUpdates reports whether there may be comments to read or to write, even if the plans are still current.
func (p *pullState) mayHaveUpdates(pr host.PullRequest) bool {
	outdated := !p.commentExpires.IsZero() && !time.Now().Before(p.commentExpires)
	return outdated || p.needsRecheck || !p.lastSeen.Updated.Equal(pr.Updated)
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

// findNextFreezeChange returns the first time after now at which a freeze begins or ends; zero if none does.
func findNextFreezeChange(r rules.Rules, now time.Time) time.Time {
	var changes []time.Time
	for _, environment := range r.Environments {
		for _, freeze := range environment.Freezes {
			changes = append(changes, freeze.From, freeze.To)
		}
	}

	changes = slices.DeleteFunc(changes, func(at time.Time) bool { return !at.After(now) })
	if len(changes) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(changes, time.Time.Compare)
}

// hasStalePlan reports whether any plan of the pull request is out of date. It ignores failed plans, which have their own
// retries.
func (cp *clusterPlanner) hasStalePlan(p *pullState) bool {
	return slices.ContainsFunc(p.impact.changes, func(c change) bool {
		plan, planned := p.plans[c.name]
		return planned && !plan.retry && !cp.isPlanCurrent(plan, c)
	})
}

// reviewAndLog reviews one pull request, logs the outcome, and reports whether the review must be retried.
func (s *Service) reviewAndLog(ctx context.Context, pr host.PullRequest) (retry bool) {
	_, notified := s.notified.LoadAndDelete(workItem{number: pr.Number})
	began := time.Now()
	retry, err := s.reviewPull(ctx, pr, notified)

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
	moved := s.pulls[pr.Number].hasMoved(pr)
	if moved {
		justMerged, err := s.loadMovedPull(ctx, pr)
		if err != nil {
			s.postLoadError(ctx, pr, err)
			return false, fmt.Errorf("read the pull request: %w", err)
		}
		if justMerged {
			return false, nil // keep the statuses that allowed the merge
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

// loadMovedPull loads a pull request that is new or has another head or base, and stores it in s.pulls. If it has been merged
// since its last review, justMerged is true and the old entry stays.
func (s *Service) loadMovedPull(ctx context.Context, pr host.PullRequest) (justMerged bool, err error) {
	previous := s.pulls[pr.Number]
	fresh, err := s.loader.loadPull(ctx, pr, s.mayPlan(pr, previous))
	if err != nil {
		return false, err
	}

	if previous != nil {
		if fresh.impact.alreadyMerged {
			return true, nil
		}
		fresh.plans = previous.plans
		fresh.lastComment = previous.lastComment
		fresh.permittedHead = previous.permittedHead
	}

	s.pulls[pr.Number] = fresh
	return false, nil
}

// catchUpOnCommands runs the pull request's commands if there may be new ones, and records pr as seen. hasNews is true if it is
// known to have changed, whatever its timestamp says.
func (s *Service) catchUpOnCommands(ctx context.Context, pr host.PullRequest, pull *pullState, hasNews bool) error {
	var err error
	if hasNews || pull.mayHaveUpdates(pr) {
		err = s.runCommands(ctx, pr, pull)
	}

	changed := hasNews || !pull.lastSeen.Updated.Equal(pr.Updated)
	pull.needsRecheck = changed || err != nil
	pull.lastSeen = pr
	return err
}

// reportPull writes the plan comment, and posts the commit statuses.
func (s *Service) reportPull(ctx context.Context, result reviewResult) error {
	reviewed, showErr := s.showPlan(ctx, result)
	if showErr == nil {
		result.commentExpires = findNextFreezeChange(result.impact.baseRules, result.at)
	}

	// A failure to show the plan matters only for a verdict that depends on reviews.
	result.verdict = s.judge(ctx, result, []reviewedPull{reviewed})
	if showErr != nil && len(result.verdict.reviewed) > 0 {
		result.verdict = unknownVerdict(showErr)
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

// postLoadError reports that a pull request could not be read. Otherwise its author would wait without a reason, and a success
// from before the base moved would stand.
func (s *Service) postLoadError(ctx context.Context, pr host.PullRequest, err error) {
	// The base may have moved because this very pull request was merged.
	if ctx.Err() != nil || errors.Is(err, errMoved) {
		return
	}

	for _, name := range []string{approvalsContext, rollUpContext} {
		s.postStatuses(ctx, commitstatus.Status{
			Commit:      pr.Head,
			Context:     name,
			State:       commitstatus.Error,
			Description: commitstatus.Describe(noCondition("cannot read the pull request, and will retry: " + err.Error())),
		})
	}
}

// mayPlan reports whether kops may be run on the head of a pull request. A fork needs a working sandbox for kops, and either
// [Config.PlanForks] or a reviewer's request. pull is nil for a new pull request.
func (s *Service) mayPlan(pr host.PullRequest, pull *pullState) bool {
	if !pr.Fork {
		return true
	}
	if s.cfg.NoSandbox != nil {
		return false
	}
	return s.cfg.PlanForks || (pull != nil && pull.permittedHead == pr.Head)
}

// reloadIfNeeded loads a pull request again if its templates may now be expanded, or if kops could not be run last time.
func (s *Service) reloadIfNeeded(ctx context.Context, pr host.PullRequest, pull *pullState, moved bool) error {
	awaitsExpansion := pull.impact.notExpanded > 0 && !pull.refused.IsSet()
	kopsFailedEarlier := pull.impact.retry && !moved
	needsReload := awaitsExpansion || kopsFailedEarlier
	if !needsReload || !s.mayPlan(pr, pull) {
		return nil
	}

	fresh, err := s.loader.loadPull(ctx, pr, true)
	if err != nil {
		return fmt.Errorf("read the pull request again with kops: %w", err)
	}

	pull.impact = fresh.impact
	pull.refused = fresh.refused
	return nil
}

// planPull plans the clusters that the pull request changes, unless it is refused or is a fork that may not be planned.
func (s *Service) planPull(ctx context.Context, pr host.PullRequest, pull *pullState) reviewResult {
	result := reviewResult{pullState: pull, pr: pr, at: time.Now()}
	if len(pull.impact.changes) == 0 || pull.refused.IsSet() {
		pull.plans = nil
		return result
	}
	if !s.mayPlan(pr, pull) {
		pull.plans = nil
		result.blocked = s.forkBlockedReason()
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

// forkBlockedReason returns why a pull request from a fork is not planned.
func (s *Service) forkBlockedReason() condition.Condition {
	if s.cfg.NoSandbox == nil {
		return condition.Of(condition.ForkNotPlanned)
	}

	why := condition.Long{Whole: s.cfg.NoSandbox.Error(), Short: "see the comment"}
	return condition.Of(condition.ForkNeedsSandbox, "why", why)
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

// updateComment creates or updates the plan comment. A pull request that has never changed a cluster gets no comment.
func (s *Service) updateComment(ctx context.Context, result reviewResult) error {
	body := result.renderComment()
	if body == result.lastComment || result.impact.alreadyMerged {
		return nil
	}

	hasNothingToShow := result.impact.isEmpty() && !result.refused.IsSet()
	if hasNothingToShow && result.lastComment == "" {
		// An earlier process may have written a comment, which must not keep showing an old plan.
		ownComments, err := s.cfg.Host.StickyComments(ctx, result.pr.Number)
		if err != nil {
			return err
		}
		if _, hasComment := ownComments[commentName]; !hasComment {
			return nil
		}
	}

	comment := host.StickyComment{Name: commentName, Body: body, FullTextURL: result.indexURL}
	if err := s.cfg.Host.UpsertComment(ctx, result.pr.Number, comment); err != nil {
		return err
	}
	result.lastComment = body
	return nil
}
