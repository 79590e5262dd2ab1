package review

import (
	"context"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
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
	s.failAbandonedStatuses(ctx, open)
}

// failAbandonedStatuses sets pending statuses to error if their commit is no longer the head of a pull request or of an entry in
// the merge queue.
func (s *Service) failAbandonedStatuses(ctx context.Context, open map[int]host.PullRequest) {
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

	for _, status := range s.cfg.PendingStatuses() {
		why := s.abandonedReason(status.Context)
		if heads[status.Commit] || !why.IsSet() {
			continue
		}

		s.postStatuses(ctx, commitstatus.Status{
			Commit:      status.Commit,
			Context:     status.Context,
			State:       commitstatus.Error,
			Description: commitstatus.Describe(why),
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
