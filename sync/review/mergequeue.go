package review

import (
	"context"
	"slices"

	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/sync/hosts/host"
)

// A mergeGroup is the commit that a merge queue will put on the branch once its required statuses succeed. It combines
// several pull requests, so it gets a plan of its own. It has no comment, and takes no commands or approvals.
type mergeGroup struct {
	listed host.PullRequest
	// planned is nil until its commit has been read.
	planned *pullState
	running bool
}

// syncMergeGroups lists the merge groups and schedules those that need a plan.
func (s *Service) syncMergeGroups(ctx context.Context, open map[int]host.PullRequest) {
	listed, err := s.cfg.Host.MergeGroups(ctx, s.cfg.Branch)
	if err != nil {
		if ctx.Err() == nil {
			s.cfg.Log.Warn("cannot list the merge groups", "error", err)
		}
		return
	}
	// The ref of a group can outlive its pull request.
	listed = slices.DeleteFunc(listed, func(pr host.PullRequest) bool { return open[pr.Number].Number == 0 })
	// A ref does not say which other pull requests the group includes, so one queued fork makes every group count as a fork.
	hasFork := slices.ContainsFunc(listed, func(pr host.PullRequest) bool { return open[pr.Number].Fork })
	groups := map[string]*mergeGroup{}
	for _, pr := range listed {
		pr.Fork = hasFork
		group := s.mergeGroups[pr.HeadRef]
		if group == nil {
			group = &mergeGroup{}
		}
		group.listed = pr
		groups[pr.HeadRef] = group
		if !group.running && (group.hasMoved() || s.planner.hasStalePlan(group.planned)) {
			s.queue.Add(workItem{mergeGroup: pr.HeadRef})
		}
	}
	s.mergeGroups = groups
}

func (g *mergeGroup) hasMoved() bool { return g.planned == nil || g.planned.lastSeen != g.listed }

// reviewMergeGroup posts the statuses of a merge group, and reports whether that must be retried.
func (s *Service) reviewMergeGroup(ctx context.Context, ref string) (retry bool) {
	group := s.mergeGroups[ref]
	if group == nil {
		return false
	}
	group.running = true
	retry, err := s.planMergeGroup(kopsbin.ForPullRequest(ctx, group.listed.Fork), group)
	group.running = false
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
	p, err := s.loader.loadPull(ctx, pr, s.mayPlan(pr, permitted))
	if err != nil {
		return false, err
	}
	p.lastSeen = pr
	p.permittedHead = pr.Head
	if group.planned != nil {
		p.plans = group.planned.plans
	}
	group.planned = p
	if p.impact.alreadyMerged {
		return false, nil // keep the status that allowed the merge
	}
	result := s.planPull(ctx, pr, p)
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	s.postQueuedApprovals(ctx, pr.Head)
	s.postStatuses(ctx, result.commitStatuses()...)
	return p.needsRetry(), nil
}
