package review

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

// finishClosedPulls forgets the pull requests that are no longer open, and makes sure that none of their statuses stays pending.
func (s *Service) finishClosedPulls(ctx context.Context, open map[int]host.PullRequest) {
	for number := range s.pulls {
		if _, isOpen := open[number]; isOpen {
			continue
		}

		// A review in progress still uses its entry. The poll after that review removes it.
		if isRunning := s.deferPoll(number); !isRunning {
			delete(s.pulls, number)
		}
	}

	maps.DeleteFunc(s.seemsMergedSince, func(number int, _ time.Time) bool { return open[number].Number == 0 })

	heads := s.listHeads(open)
	for number, shown := range s.cfg.Shown.listUnmerged() {
		if _, isOpen := open[number]; isOpen || s.running[number] != nil {
			continue
		}
		if err := s.endClosedPull(ctx, number, shown, heads); err != nil && ctx.Err() == nil {
			s.cfg.Log.Warn("cannot end the approvals of a closed pull request; trying again later", "number", number, "error", err)
		}
	}

	s.pipelines.keepOnly(heads)
	s.failAbandonedStatuses(ctx, heads)
}

// endClosedPull ends the approvals of a pull request that is no longer listed, and withdraws its success unless it was merged.
// Otherwise its author could reopen it after the base has changed, and merge it before the next poll.
func (s *Service) endClosedPull(ctx context.Context, number int, shown shownPlan, heads map[string]bool) error {
	pr, err := s.cfg.readPull(ctx, number)
	switch {
	case err != nil && !errors.Is(err, host.ErrNotFound):
		return err
	case pr.Merged && pr.Base == shown.Base:
		return s.cfg.Shown.endApprovals(number, time.Now())
	case !pr.Closed && pr.Base == shown.Base:
		return nil // a listing can skip an open pull request, if another is closed between two of its pages
	}

	// Another pull request with the same head posts its own verdict.
	if !heads[shown.Head] && shown.Base == s.cfg.Branch {
		s.postMergeCheck(ctx, commitstatus.Status{
			Commit:      shown.Head,
			Context:     scopeContext(approvalsContext, s.cfg.Branch, s.cfg.Shard),
			State:       commitstatus.Error,
			Description: commitstatus.Describe(condition.Of(condition.ApprovalsWithdrawn)),
			Pipeline:    s.pipelines.checks[number].pipeline,
		})
	}
	return s.cfg.Shown.save(number, shownPlan{})
}

// listHeads returns the heads of the open pull requests, of the reviews in progress and of the entries in the merge queue.
func (s *Service) listHeads(open map[int]host.PullRequest) map[string]bool {
	heads := map[string]bool{}
	for _, pr := range open {
		heads[pr.Head] = true
	}
	for _, review := range s.running {
		heads[review.head] = true
	}
	for _, group := range s.mergeGroups {
		heads[group.listed.Head] = true
	}

	return heads
}

// failAbandonedStatuses sets pending statuses to error if their commit is not among the heads.
func (s *Service) failAbandonedStatuses(ctx context.Context, heads map[string]bool) {
	for _, status := range s.cfg.Statuses.Pending() {
		why := s.abandonedReason(status.Context)
		if heads[status.Commit] || !why.IsSet() {
			continue
		}

		s.postMergeCheck(ctx, commitstatus.Status{
			Commit:      status.Commit,
			Context:     status.Context,
			State:       commitstatus.Error,
			Description: commitstatus.Describe(why),
			Pipeline:    status.Pipeline,
		})
	}
}

// abandonedReason returns why a pending status will never succeed once its commit is abandoned. It returns the zero condition if
// the status is not one of a pull request.
func (s *Service) abandonedReason(statusContext string) condition.Condition {
	if statusContext == scopeContext(approvalsContext, s.cfg.Branch, s.cfg.Shard) {
		return condition.Of(condition.NeverApproved)
	}

	isRollUp := statusContext == scopeContext(rollUpContext, s.cfg.Branch, s.cfg.Shard)
	isOfCluster := strings.HasPrefix(statusContext, rollUpContext+"/")
	if isRollUp || isOfCluster {
		return condition.Of(condition.NeverPlanned)
	}
	return condition.Condition{}
}
