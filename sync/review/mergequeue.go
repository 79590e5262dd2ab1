package review

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

// A mergeGroup is the commit that a merge queue will put on the branch once its required statuses succeed. It combines
// several pull requests, so it gets a plan of its own. It has no comment or reviews: the approvals of its pull requests count.
type mergeGroup struct {
	listed host.PullRequest
	// planned is nil until its commit has been read.
	planned *pullState
	// members are its pull requests, by number. One that is merged stays, because the plan includes it until it is applied.
	members map[int]reviewedPull
	running bool
	// failure is why its last review failed, or nil.
	failure error
}

// syncMergeGroups lists the merge groups and schedules those that need a plan.
func (s *Service) syncMergeGroups(ctx context.Context, open map[int]host.PullRequest) error {
	if s.cfg.Host == nil {
		return nil
	}

	listed, err := s.cfg.Host.MergeGroups(ctx, s.cfg.Branch)
	if err != nil {
		if ctx.Err() == nil {
			s.cfg.Log.Warn("cannot list the merge groups", "error", err)
		}
		return err
	}

	// The ref of a group can outlive its pull request.
	listed = slices.DeleteFunc(listed, func(pr host.PullRequest) bool {
		_, isOpen := open[pr.Number]
		return !isOpen
	})

	// A ref does not say which other pull requests the group includes, so one queued fork makes every group count as a fork.
	hasFork := slices.ContainsFunc(listed, func(pr host.PullRequest) bool { return open[pr.Number].Fork })

	groups := map[string]*mergeGroup{}
	for _, pr := range listed {
		pr.Fork = hasFork
		group := s.mergeGroups[pr.HeadRef]
		if group == nil || group.listed.Head != pr.Head {
			group = &mergeGroup{members: map[int]reviewedPull{}}
		}
		group.listed = pr
		groups[pr.HeadRef] = group

		if !group.running && s.groupNeedsReview(ctx, group) {
			s.queue.Add(workItem{mergeGroup: pr.HeadRef})
		}
	}
	s.mergeGroups = groups
	return nil
}

// groupNeedsReview reports whether the last review of a merge group may be out of date.
func (s *Service) groupNeedsReview(ctx context.Context, group *mergeGroup) bool {
	if group.planned == nil || group.planned.lastSeen != group.listed || !group.planned.impact.baseline.Equal(s.currentBaseline()) {
		return true
	}
	return s.planner.hasStalePlan(group.planned) || s.isOutdated(ctx, group.planned.verdict)
}

// reviewMergeGroup posts the statuses of a merge group, and reports whether that must be retried.
func (s *Service) reviewMergeGroup(ctx context.Context, ref string) (retry bool) {
	group := s.mergeGroups[ref]
	if group == nil {
		return false
	}

	group.running = true
	retry, err := s.planMergeGroup(kopsbin.ForPullRequest(ctx, group.listed.Fork), group)
	group.running = false
	group.failure = findReviewFailure(group.planned, err)

	retry = retry || err != nil
	if retry && ctx.Err() == nil {
		s.cfg.Log.Warn("cannot plan a merge group", "ref", ref, "error", err)
	}
	return retry
}

// planMergeGroup plans the clusters that a merge group changes, and posts the commit statuses. retry is true if they include a
// failure that a retry might fix.
func (s *Service) planMergeGroup(ctx context.Context, group *mergeGroup) (retry bool, err error) {
	pr := group.listed
	// Only a user with write access can queue a pull request, and that permits the plan of a fork.
	permitted := &pullState{permittedHead: pr.Head}
	pull, err := s.loader.loadPull(ctx, pr, s.currentBaseline(), s.mayPlan(pr, permitted))
	if err != nil {
		return false, fmt.Errorf("read the merge group: %w", err)
	}

	pull.lastSeen = pr
	pull.permittedHead = pr.Head
	if group.planned != nil {
		pull.plans = group.planned.plans
	}
	group.planned = pull
	if pull.impact.alreadyMerged {
		return false, nil // keep the status that allowed the merge
	}

	result := s.planPull(ctx, pr, pull)
	pull.verdict = s.judgeMergeGroup(ctx, group, result)
	if ctx.Err() != nil {
		return false, ctx.Err()
	}

	// An error would take the pull request out of the queue, although the retry may succeed.
	if pull.verdict.err != nil {
		pull.verdict.state = commitstatus.Pending
	}
	s.postVerdict(ctx, result)
	s.postStatuses(ctx, result.commitStatuses()...)
	return pull.needsRetry(), pull.verdict.err
}

// judgeMergeGroup judges the plan of a merge group by the approvals of its pull requests.
func (s *Service) judgeMergeGroup(ctx context.Context, group *mergeGroup, result reviewResult) verdict {
	if len(result.subjects()) > 0 {
		if err := s.readMembers(ctx, group, result.pr); err != nil {
			return unknownVerdict(err)
		}
	}

	members := slices.Collect(maps.Values(group.members))
	judged := s.judge(ctx, result, members)

	// No one can approve the commit of a queue, so a pending status would only hold up the pull requests behind it.
	if judged.unapproved != "" {
		judged.state = commitstatus.Failure
		judged.why = condition.Of(condition.QueuedPlanNotApproved, "subject", judged.unapproved)
	}
	return judged
}

// readMembers adds the open pull requests of a merge group to its members, with their current reviews.
func (s *Service) readMembers(ctx context.Context, group *mergeGroup, listed host.PullRequest) error {
	pulls := s.findQueuedPulls(listed)

	// A user with write access can push a branch that is named like a merge group.
	replay, err := s.loader.replayQueue(ctx, listed, pulls)
	if err != nil {
		return fmt.Errorf("compare %s with its pull requests: %w", listed.HeadRef, err)
	}
	if !replay.isGenuine {
		clear(group.members)
		return nil
	}

	for _, pr := range pulls {
		reviews, err := s.cfg.Host.Reviews(ctx, pr.Number)
		if err != nil {
			return err
		}
		group.members[pr.Number] = s.newReviewedPull(pr, replay.differences[pr.Number], reviews)
	}
	return nil
}

// findQueuedPulls returns the open pull requests of a merge group, in the order of the queue. The ref of a group ends with the
// commit that it was built on: the group ahead of it, or the base.
func (s *Service) findQueuedPulls(group host.PullRequest) []host.PullRequest {
	byHead := map[string]host.PullRequest{}
	for _, other := range s.mergeGroups {
		byHead[other.listed.Head] = other.listed
	}
	delete(byHead, group.BaseCommit)

	var pulls []host.PullRequest
	for {
		if pr, isOpen := s.open[group.Number]; isOpen {
			pulls = append(pulls, pr)
		}
		delete(byHead, group.Head) // forged refs could form a circle

		parent := group.HeadRef[strings.LastIndex(group.HeadRef, "-")+1:]
		ahead, found := byHead[parent]
		if !found {
			break
		}
		group = ahead
	}

	slices.Reverse(pulls)
	return pulls
}
