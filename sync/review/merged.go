package review

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/view/rollouts"
)

const (
	// listenAfterEnd is how long a pull request is polled for commands after its rollouts have ended. A rollout is the applying
	// of a merged change to one cluster. A webhook works at any time.
	listenAfterEnd = 15 * time.Minute
	// listenAfterClose is how long a closed pull request without a rollout is polled for commands.
	listenAfterClose = 5 * time.Minute
	// followLimit is how long after a rollout's end its progress comment is retried, and how long a rollout that stopped for bad
	// health accepts commands.
	followLimit = 24 * time.Hour
)

// Rollouts is what a [Service] needs to follow pull requests after their merge.
type Rollouts struct {
	// Tracker is nil if merged pull requests are not followed.
	Tracker *rollouts.Tracker
	// FindPullRequest fills in the pull request of a record, if the Git host knows it by now.
	FindPullRequest func(context.Context, rollouts.Record)
	// Cluster returns the version of a cluster that the service has read from the branch, and whether there is one.
	Cluster func(name string) (desired.Cluster, bool)
}

// mergedPull is cached state that saves API requests for a merged pull request. It can be dropped at any time.
type mergedPull struct {
	// comment is the progress comment as it was last written.
	comment string
	// handled holds the IDs of the command comments that need no further reply.
	handled map[int64]bool
	// closedAt is when the pull request was found closed. url and impact are from its last check. Commands use them until the
	// pull request's rollouts have records.
	closedAt time.Time
	url      string
	impact   pullImpact
}

// maxJustClosed limits how many closed pull requests without a rollout are polled, because untrusted users can close any number.
const maxJustClosed = 20

// keepListening keeps polling a closed pull request for commands, so that a pause between the merge and the first reconcile
// works.
func (s *Service) keepListening(number int) {
	p := s.pulls[number]
	if s.cfg.Rollouts.Tracker == nil || s.cfg.PlanOnly || p == nil {
		return
	}
	if s.merged[number] == nil {
		if len(s.merged) >= maxJustClosed {
			return
		}
		s.merged[number] = &mergedPull{handled: map[int64]bool{}}
	}
	m := s.merged[number]
	m.closedAt = time.Now()
	m.url = p.lastSeen.URL
	m.impact = p.impact
}

func (m *mergedPull) wasJustClosed() bool {
	return m != nil && time.Since(m.closedAt) < listenAfterClose
}

// RolloutChanged schedules an update of the progress comments. It does not block.
func (s *Service) RolloutChanged() { s.schedule.Wake("") }

// followMerged updates the progress comments of merged pull requests and answers their commands. announced is the number of a
// pull request that a webhook named, or 0. Its commands are answered even if it has no rollout.
func (s *Service) followMerged(ctx context.Context, open map[int]host.PullRequest, announced int) {
	if s.cfg.Rollouts.Tracker == nil {
		return
	}
	byNumber := s.rolloutsByPullRequest(ctx)
	s.addWithoutRollout(byNumber, announced)
	followed := map[int]*mergedPull{}
	for _, number := range slices.Sorted(maps.Keys(byNumber)) {
		records := byNumber[number]
		m := s.merged[number]
		listen := number == announced || m.wasJustClosed() || slices.ContainsFunc(records, takesCommands)
		if !listen && !slices.ContainsFunc(records, needsComment) {
			continue
		}
		if m == nil {
			m = &mergedPull{handled: map[int64]bool{}}
		}
		followed[number] = m
		// The review of the open pull request answers commands until it has processed the last comments from before the close.
		_, isOpen := open[number]
		underReview := isOpen || s.pulls[number] != nil || s.running[number] != nil
		if err := s.followPull(ctx, number, m, records, listen && !underReview); err != nil && ctx.Err() == nil {
			s.cfg.Log.Warn("cannot update a merged pull request", "number", number, "error", err)
		}
	}
	s.merged = followed
}

// addWithoutRollout adds an empty entry for each closed pull request whose commands are answered although it has no rollout.
func (s *Service) addWithoutRollout(byNumber map[int][]rollouts.Record, announced int) {
	if announced > 0 && byNumber[announced] == nil && !s.cfg.PlanOnly {
		byNumber[announced] = nil
	}
	for number, m := range s.merged {
		if m.wasJustClosed() && byNumber[number] == nil {
			byNumber[number] = nil
		}
	}
}

// followPull answers the new commands on a merged pull request if answer is set, and updates its progress comment if needed.
func (s *Service) followPull(ctx context.Context, number int, m *mergedPull, records []rollouts.Record, answer bool) (err error) {
	if answer {
		err = s.answerMerged(ctx, number, m, records)
	}
	if slices.ContainsFunc(records, needsComment) {
		err = errors.Join(err, s.updateProgress(ctx, number, m, records))
	}
	return err
}

// rolloutsByPullRequest groups the rollout records by pull request number. Each group has the newest record of each cluster,
// sorted by cluster.
func (s *Service) rolloutsByPullRequest(ctx context.Context) map[int][]rollouts.Record {
	tracker := s.cfg.Rollouts.Tracker
	for _, r := range tracker.All() {
		if needsComment(r) {
			s.cfg.Rollouts.FindPullRequest(ctx, r)
		}
	}
	byNumber := map[int][]rollouts.Record{}
	for _, r := range tracker.All() {
		number := r.PullRequest.Number
		if number > 0 && !slices.ContainsFunc(byNumber[number], func(newer rollouts.Record) bool { return newer.Cluster == r.Cluster }) {
			byNumber[number] = append(byNumber[number], r)
		}
	}
	return byNumber
}

// needsComment reports whether a rollout is still running, or has ended recently and its result has not been posted.
func needsComment(r rollouts.Record) bool {
	return r.IsOpen() || !r.Published.Comment && time.Since(r.Ended) < followLimit
}

// takesCommands reports whether the pull request of a rollout should still be polled for commands.
func takesCommands(r rollouts.Record) bool {
	if r.IsOpen() {
		return true
	}
	sinceEnd := time.Since(r.Ended)
	return sinceEnd < listenAfterEnd || r.State == rollouts.Halted && sinceEnd < followLimit
}

// updateProgress writes the progress comment if its text has changed, and marks the ended rollouts as published.
func (s *Service) updateProgress(ctx context.Context, number int, m *mergedPull, records []rollouts.Record) error {
	if body := progressComment(records); body != m.comment {
		if err := s.cfg.Host.UpsertComment(ctx, number, host.StickyComment{Name: progressCommentName, Body: body}); err != nil {
			return err
		}
		m.comment = body
	}
	for _, shown := range records {
		if needsComment(shown) && !shown.IsOpen() {
			s.cfg.Rollouts.Tracker.Modify(shown, func(r *rollouts.Record) { r.Published.Comment = r.Ended.Equal(shown.Ended) })
		}
	}
	return nil
}

// answerMerged runs the new commands on a merged pull request. It makes only one API request if there are none. Commands apply to
// the clusters of the pull request's rollouts, as the branch describes them.
func (s *Service) answerMerged(ctx context.Context, number int, m *mergedPull, records []rollouts.Record) error {
	comments, err := s.cfg.Host.Comments(ctx, number, time.Time{})
	if err != nil {
		return err
	}
	commands := slices.DeleteFunc(comments, func(c host.Comment) bool {
		_, _, isCommand := parseCommand(c.Body)
		return !isCommand || m.handled[c.ID]
	})
	if len(commands) == 0 {
		return nil
	}
	pr := host.PullRequest{Number: number}
	p := &pullState{closed: true, merged: &mergedState{}, impact: pullImpact{baseClusters: map[string]desired.Cluster{}}}
	if len(records) == 0 && m.wasJustClosed() {
		pr.URL = m.url
		p.impact = m.impact
		p.merged.running = true
	}
	for _, r := range records {
		cluster, known := s.cfg.Rollouts.Cluster(r.Cluster)
		if !known && r.IsOpen() {
			return nil // the service has just started, and has not read the branch yet
		}
		pr.URL = r.PullRequest.URL
		if known {
			p.impact.baseClusters[r.Cluster] = cluster
			p.impact.changes = append(p.impact.changes, change{name: r.Cluster, want: cluster})
			p.merged.running = p.merged.running || r.IsOpen()
		}
	}
	if err := s.runCommands(ctx, pr, p); err != nil {
		return err
	}
	for _, c := range commands {
		m.handled[c.ID] = true
	}
	return nil
}

// mergedState limits the commands on a pull request that is no longer open.
type mergedState struct {
	// running is true if one of the pull request's rollouts has not ended yet.
	running bool
}

// refuseAfterMerge returns the reason why a command is not accepted after the merge. It returns an empty string if the command is
// accepted, or if the pull request is open.
func (p *pullState) refuseAfterMerge(verb string) string {
	switch {
	case p.merged == nil:
		return ""
	case len(p.impact.changes) == 0:
		return "this pull request is closed and has no rollout; use quorate pause, quorate resume or quorate check with the name of the cluster"
	case verb != "pause" && verb != "resume" && verb != "explain":
		return "this pull request is no longer open, so it only takes pause, resume and explain"
	case verb == "pause" && !p.merged.running:
		return "the rollout of this pull request has ended, so there is nothing to pause; to pause the cluster, run quorate pause"
	}
	return ""
}
