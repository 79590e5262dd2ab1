package review

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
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
	// FindPullRequests fills in the pull requests of a record's commits, as far as the Git host knows them by now.
	FindPullRequests func(context.Context, rollouts.Record)
}

// RolloutChanged schedules an update of the progress comments. It does not block.
func (s *Service) RolloutChanged() { s.queue.Add(pollItem) }

// A progressCommenter follows the rollouts of merged pull requests. It is not safe for concurrent use.
type progressCommenter struct {
	cfg Config
	// written holds the progress comments as they were last written, by the number of the pull request.
	written map[int]writtenProgress
}

// writtenProgress is a progress comment, and the record that it shows for each cluster.
type writtenProgress struct {
	body    string
	records map[string]rollouts.Record
}

// followMerged updates the progress comments of merged pull requests.
func (p *progressCommenter) followMerged(ctx context.Context) {
	tracker := p.cfg.Rollouts.Tracker
	if tracker == nil {
		return
	}

	for _, record := range slices.DeleteFunc(tracker.All(), isReported) {
		p.cfg.Rollouts.FindPullRequests(ctx, record)
	}

	// The records are read again, because they may have their pull requests now.
	all := tracker.All()
	due := slices.DeleteFunc(slices.Clone(all), isReported)
	numbers := listPullRequests(due...)
	maps.DeleteFunc(p.written, func(number int, _ writtenProgress) bool { return !slices.Contains(numbers, number) })

	for _, number := range numbers {
		err := p.updateProgress(ctx, number, all)
		if err == nil {
			continue
		}

		due = slices.DeleteFunc(due, func(r rollouts.Record) bool { return slices.Contains(listPullRequests(r), number) })
		if ctx.Err() == nil {
			p.cfg.Log.Warn("cannot update a merged pull request", "number", number, "error", err)
		}
	}

	for _, shown := range due {
		tracker.Modify(shown, func(r *rollouts.Record) {
			// The rollout may have been resumed, or have ended, since it was read.
			ended := endOf(shown)
			r.Published.Comment = shown.Published.Origin && !ended.IsZero() && endOf(*r).Equal(ended)
		})
	}
}

// endOf returns when both a rollout and the change of its own commit had their results, or zero if one has none.
func endOf(r rollouts.Record) time.Time {
	own := r.OfOwnChange()
	if r.IsOpen() || own.IsOpen() {
		return time.Time{}
	}
	return slices.MaxFunc([]time.Time{r.Ended, own.Ended}, time.Time.Compare)
}

// isReported reports whether the pull requests of a rollout have its result, or whether it is too late for that.
func isReported(r rollouts.Record) bool {
	ended := endOf(r)
	return !ended.IsZero() && (r.Published.Comment || time.Since(ended) >= followLimit)
}

// listPullRequests returns the sorted numbers of the pull requests that have merged the commits of the records.
func listPullRequests(records ...rollouts.Record) (numbers []int) {
	for _, record := range records {
		for _, commit := range record.Commits {
			if number := commit.PullRequest.Number; number > 0 {
				numbers = append(numbers, number)
			}
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// updateProgress writes the progress comment of a pull request if its text has changed. all has the records of all clusters.
func (p *progressCommenter) updateProgress(ctx context.Context, number int, all []rollouts.Record) error {
	byCluster := map[string][]rollouts.Record{}
	for _, record := range all {
		byCluster[record.Cluster] = append(byCluster[record.Cluster], record)
	}

	// The tracker keeps only a few records of each cluster. Staging may have dropped this one by the time prod's window opens.
	shown := map[string]rollouts.Record{}
	maps.Copy(shown, p.written[number].records)
	for cluster, records := range byCluster {
		if record, found := rollouts.OfPullRequest(records, number); found {
			shown[cluster] = record
		}
	}

	byName := func(a, b rollouts.Record) int { return strings.Compare(a.Cluster, b.Cluster) }
	body := progressComment(slices.SortedFunc(maps.Values(shown), byName))
	if len(shown) == 0 || body == p.written[number].body {
		return nil
	}

	comment := host.StickyComment{Name: progressCommentName, Body: body}
	if err := p.cfg.Host.UpsertComment(ctx, number, comment); err != nil {
		return fmt.Errorf("show the progress of the rollout: %w", err)
	}
	p.written[number] = writtenProgress{body: body, records: shown}
	return nil
}
