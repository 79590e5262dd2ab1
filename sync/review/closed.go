package review

import (
	"context"
	"maps"
	"strings"
	"time"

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

	maps.DeleteFunc(s.lookingMerged, func(number int, _ time.Time) bool { return open[number].Number == 0 })

	heads := s.listHeads(open)
	s.pipelines.keepOnly(heads)
	s.failAbandonedStatuses(ctx, heads)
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
	for _, status := range s.cfg.PendingStatuses() {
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
