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
		if _, isOpen := open[number]; !isOpen && !s.deferPoll(number) {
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
	for _, r := range s.running {
		heads[r.head] = true
	}
	for _, group := range s.mergeGroups {
		heads[group.listed.Head] = true
	}

	for _, status := range s.cfg.PendingStatuses() {
		var why condition.Condition
		switch {
		case heads[status.Commit]:
			continue
		case status.Context == scopeContext(approvalsContext, s.cfg.Branch, s.cfg.Shard):
			why = condition.Of(condition.NeverApproved)
		case status.Context == scopeContext(rollUpContext, s.cfg.Branch, s.cfg.Shard), strings.HasPrefix(status.Context, rollUpContext+"/"):
			why = condition.Of(condition.NeverPlanned)
		default:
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
