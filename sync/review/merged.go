package review

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// followLimit is how long after a rollout's end its progress comment is retried.
const followLimit = 24 * time.Hour

// Rollouts is what a [Service] needs to follow pull requests after their merge.
type Rollouts struct {
	// Tracker is nil if merged pull requests are not followed.
	Tracker *rollouts.Tracker
	// FindPullRequest fills in the pull request of a record, if the Git host knows it by now.
	FindPullRequest func(context.Context, rollouts.Record)
}

// RolloutChanged schedules an update of the progress comments. It does not block.
func (s *Service) RolloutChanged() { s.queue.Add(pollItem) }

// A progressCommenter follows the rollouts of merged pull requests. It is not safe for concurrent use.
type progressCommenter struct {
	cfg Config
	// written holds the progress comments as they were last written, by the number of the pull request.
	written map[int]string
}

// followMerged updates the progress comments of merged pull requests.
func (p *progressCommenter) followMerged(ctx context.Context) {
	if p.cfg.Rollouts.Tracker == nil {
		return
	}

	byNumber := p.rolloutsByPullRequest(ctx)
	maps.DeleteFunc(byNumber, func(_ int, records []rollouts.Record) bool {
		return !slices.ContainsFunc(records, needsComment)
	})
	maps.DeleteFunc(p.written, func(number int, _ string) bool { return byNumber[number] == nil })

	for _, number := range slices.Sorted(maps.Keys(byNumber)) {
		err := p.updateProgress(ctx, number, byNumber[number])
		if err != nil && ctx.Err() == nil {
			p.cfg.Log.Warn("cannot update a merged pull request", "number", number, "error", err)
		}
	}
}

// rolloutsByPullRequest groups the rollout records by pull request number. Each group has the newest record of each cluster,
// sorted by cluster, and reduced to the pull request's own change.
func (p *progressCommenter) rolloutsByPullRequest(ctx context.Context) map[int][]rollouts.Record {
	tracker := p.cfg.Rollouts.Tracker
	for _, record := range tracker.All() {
		if needsComment(record.OfOwnChange()) {
			p.cfg.Rollouts.FindPullRequest(ctx, record)
		}
	}

	// The records are read again, because FindPullRequest may have filled in their numbers.
	byNumber := map[int][]rollouts.Record{}
	for _, record := range tracker.All() {
		number := record.PullRequest.Number
		hasNewer := slices.ContainsFunc(byNumber[number], func(newer rollouts.Record) bool { return newer.Cluster == record.Cluster })
		if number > 0 && !hasNewer {
			byNumber[number] = append(byNumber[number], record.OfOwnChange())
		}
	}
	return byNumber
}

// needsComment reports whether a rollout is still running, or has ended recently and its result has not been posted.
func needsComment(r rollouts.Record) bool {
	if r.IsOpen() {
		return true
	}
	return !r.Published.Comment && time.Since(r.Ended) < followLimit
}

// updateProgress writes the progress comment if its text has changed, and marks the ended rollouts as published.
func (p *progressCommenter) updateProgress(ctx context.Context, number int, records []rollouts.Record) error {
	if body := progressComment(records); body != p.written[number] {
		comment := host.StickyComment{Name: progressCommentName, Body: body}
		if err := p.cfg.Host.UpsertComment(ctx, number, comment); err != nil {
			return fmt.Errorf("show the progress of the rollout: %w", err)
		}
		p.written[number] = body
	}

	for _, shown := range records {
		if needsComment(shown) && !shown.IsOpen() {
			p.cfg.Rollouts.Tracker.Modify(shown, func(r *rollouts.Record) {
				// The rollout may have been resumed, or have ended again, since it was read.
				r.Published.Comment = r.OfOwnChange().Ended.Equal(shown.Ended)
			})
		}
	}
	return nil
}
