package review

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

// followLimit is how long after a rollout's end the comments on its pull requests are retried.
const followLimit = 24 * time.Hour

// Rollouts has the rollouts that a [Service] follows after the merge of a pull request. [rollouts.Publisher] implements it.
type Rollouts interface {
	All() []rollouts.Record
	Modify(rollouts.Record, func(*rollouts.Record))
	// FindPullRequests fills in the pull requests of a record's commits, as far as the Git host knows them by now.
	FindPullRequests(context.Context, rollouts.Record)
}

// A Board has the current status of each cluster.
type Board interface {
	Status(cluster string) status.Status
}

// RolloutChanged schedules an update of the comments on merged pull requests. It does not block.
func (s *Service) RolloutChanged() { s.queue.Add(pollItem) }

// A progressCommenter adds to the plan comment of a merged pull request how its clusters are doing. It is not safe for concurrent use.
type progressCommenter struct {
	cfg Config
	// written holds the comments as they were last written, by the number of the pull request.
	written map[int]mergedComment
}

// A mergedComment has the plan that was reviewed, and a line of Markdown for each cluster.
type mergedComment struct {
	plan  string
	lines map[string]string
}

// mergedHeading separates the plan from what is added after the merge. No line of a plan begins with a comment of HTML.
const mergedHeading = "\n<!-- merged -->\n#### After the merge\n\n"

// followMerged updates the comments of merged pull requests. It leaves those for later that are still being reviewed, because the plan
// would overwrite what it adds.
func (p *progressCommenter) followMerged(ctx context.Context, isBeingReviewed func(number int) bool) {
	tracker := p.cfg.Rollouts
	if tracker == nil {
		return
	}

	for _, record := range slices.DeleteFunc(tracker.All(), isReported) {
		tracker.FindPullRequests(ctx, record)
	}

	// The records are read again, because they may have their pull requests now.
	all := tracker.All()
	due := slices.DeleteFunc(slices.Clone(all), isReported)
	numbers := listPullRequests(due...)
	maps.DeleteFunc(p.written, func(number int, _ mergedComment) bool { return !slices.Contains(numbers, number) })

	isBehind := map[int]bool{}
	for _, number := range numbers {
		if isBeingReviewed(number) {
			delete(p.written, number)
			isBehind[number] = true
			continue
		}

		err := p.updateProgress(ctx, number, all)
		isBehind[number] = err != nil
		if err != nil && ctx.Err() == nil {
			p.cfg.Log.Warn("cannot update a merged pull request", "number", number, "error", err)
		}
	}

	for _, shown := range due {
		if slices.ContainsFunc(listPullRequests(shown), func(number int) bool { return isBehind[number] }) {
			continue
		}

		tracker.Modify(shown, func(r *rollouts.Record) {
			// The rollout may have been resumed, or have ended, since it was read.
			r.Published.Comment = shown.Published.Origin && !shown.IsOpen() && r.Ended.Equal(shown.Ended)
		})
	}
}

// isReported reports whether the pull requests of a rollout have its result, or whether it is too late for that.
func isReported(r rollouts.Record) bool {
	return !r.IsOpen() && (r.Published.Comment || time.Since(r.Ended) >= followLimit)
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

// updateProgress edits the comment of a pull request if its text has changed. all has the records of all clusters, newest first.
func (p *progressCommenter) updateProgress(ctx context.Context, number int, all []rollouts.Record) error {
	last, isKnown := p.written[number]

	// The tracker keeps only a few records of each cluster. Staging may have dropped this one by the time prod's window opens.
	lines := map[string]string{}
	maps.Copy(lines, last.lines)
	for _, record := range slices.Backward(all) {
		if slices.Contains(listPullRequests(record), number) {
			lines[record.Cluster] = p.describeCluster(record, number)
		}
	}
	if maps.Equal(lines, last.lines) {
		return nil
	}

	if p.cfg.Host == nil {
		return fmt.Errorf("read the plan that was reviewed: %w", host.ErrNoPullRequests)
	}
	if !isKnown {
		own, err := p.cfg.Host.StickyComments(ctx, number)
		if err != nil {
			return fmt.Errorf("read the plan that was reviewed: %w", err)
		}
		_, body, _ := strings.Cut(strings.ReplaceAll(own[commentName].Body, "\r\n", "\n"), "\n") // the first line has its name
		last.plan, _, _ = strings.Cut(body, mergedHeading)
	}

	body := last.plan + mergedHeading
	for _, cluster := range slices.Sorted(maps.Keys(lines)) {
		body += "- " + lines[cluster] + "\n"
	}
	if err := p.cfg.Host.UpsertComment(ctx, number, host.StickyComment{Name: commentName, Body: body}); err != nil {
		return fmt.Errorf("add the status of the clusters to the comment: %w", err)
	}

	p.written[number] = mergedComment{plan: last.plan, lines: lines}
	return nil
}

// describeCluster returns the status of a cluster until the newest rollout with a pull request's commits has ended, and then the result.
func (p *progressCommenter) describeCluster(record rollouts.Record, number int) string {
	commits := slices.DeleteFunc(slices.Clone(record.Commits), func(c changelog.Commit) bool { return c.PullRequest.Number != number })
	isStillWanted := slices.ContainsFunc(commits, func(c changelog.Commit) bool { return c.SupersededBy == "" })
	ended := record.Ended.UTC().Format("2006-01-02 15:04 UTC")

	var text string
	var explained condition.Description
	switch {
	case !isStillWanted:
		text = fmt.Sprintf("%s: superseded by commit %.10s", record.Cluster, commits[len(commits)-1].SupersededBy)
	case slices.ContainsFunc(commits, func(c changelog.Commit) bool { return slices.Contains(record.Postponed, c.Hash) }):
		text = record.Cluster + ": waits while other commits are applied"
	case record.IsOpen() || record.State == rollouts.Continued:
		current := p.cfg.Board.Status(record.Cluster)
		text = statustext.Line(current)
		explained = current.MainCondition().Describe(record.Cluster)
		explained.Details = "" // they count minutes, and each change would edit the comment
	case record.State == rollouts.Succeeded:
		text = fmt.Sprintf("%s: applied at %s", record.Cluster, ended)
	default:
		explained = record.Reason.Describe(record.Cluster)
		text = fmt.Sprintf("%s: %s at %s: %s", record.Cluster, record.State, ended, explained.Reason)
		if record.State == rollouts.Halted {
			text += fmt.Sprintf(" (commit %.7s)", record.Attributed().Commit)
		}
	}

	if explained.Who.IsPerson() {
		text += "; who must act: " + string(explained.Who)
	}
	if explained.Remedy != "" {
		text += "; next: " + explained.Remedy
	}
	if explained.Details != "" {
		text += "; details: " + explained.Details
	}
	return render.EscapeProse(printable.Shorten(text, maxNote))
}
