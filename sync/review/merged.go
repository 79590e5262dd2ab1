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
	// listenAfterEnd is how long a pull request is polled for commands after its rollouts have ended. A webhook works at any time.
	listenAfterEnd = 15 * time.Minute
	// listenAfterClose is how long one without a rollout is polled.
	listenAfterClose = 5 * time.Minute
	// followLimit is how long after the end its comment is retried, and a halted rollout takes commands.
	followLimit = 24 * time.Hour
)

// Rollouts is what a [Service] needs to follow pull requests after their merge.
type Rollouts struct {
	// Tracker is nil if merged pull requests are not followed.
	Tracker *rollouts.Tracker
	// FindPullRequest fills in the pull request of a record, if the Git host knows it by now.
	FindPullRequest func(context.Context, rollouts.Record)
	// Cluster is a cluster as the service has accepted it.
	Cluster func(name string) (desired.Cluster, bool)
}

// mergedPull saves requests for a merged pull request. It can be dropped at any time.
type mergedPull struct {
	// comment is the progress comment as it was last written, and handled has the IDs of the commands that need no more answer.
	comment string
	handled map[int64]bool
	// closed is when the pull request was seen closed, and url and touched are as it was checked before. They serve for commands
	// until its rollouts have records.
	closed  time.Time
	url     string
	touched touched
}

// maxJustClosed bounds the closed pull requests that are polled without a rollout: strangers can close any number.
const maxJustClosed = 20

// keepListening lets a pause through that comes between the merge and the first reconcile.
func (s *Service) keepListening(number int) {
	p := s.pulls[number]
	if s.cfg.Rollouts.Tracker == nil || s.cfg.PlanOnly || p == nil || s.merged[number] == nil && len(s.merged) >= maxJustClosed {
		return
	}
	if s.merged[number] == nil {
		s.merged[number] = &mergedPull{handled: map[int64]bool{}}
	}
	m := s.merged[number]
	m.closed = time.Now()
	m.url = p.seen.URL
	m.touched = p.touched
}

func (m *mergedPull) justClosed() bool { return m != nil && time.Since(m.closed) < listenAfterClose }

// RolloutChanged has the progress comments updated. It does not wait.
func (s *Service) RolloutChanged() { s.schedule.Wake("") }

// followMerged updates the progress comments of merged pull requests, and answers their commands. announced is a pull request
// that a webhook named, or 0. It gets answers even if it has no rollout.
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
		listen := number == announced || m.justClosed() || slices.ContainsFunc(records, takesCommands)
		if !listen && !slices.ContainsFunc(records, needsComment) {
			continue
		}
		if m == nil {
			m = &mergedPull{handled: map[int64]bool{}}
		}
		followed[number] = m
		// Until the last check of the open pull request has finished, that one answers.
		_, isOpen := open[number]
		if err := s.followPull(ctx, number, m, records, listen && !isOpen && s.pulls[number] == nil && s.running[number] == nil); err != nil && ctx.Err() == nil {
			s.cfg.Log.Warn("cannot update a merged pull request", "number", number, "error", err)
		}
	}
	s.merged = followed
}

// addWithoutRollout adds the closed pull requests that get answers although they have no records.
func (s *Service) addWithoutRollout(byNumber map[int][]rollouts.Record, announced int) {
	if announced > 0 && byNumber[announced] == nil && !s.cfg.PlanOnly {
		byNumber[announced] = nil
	}
	for number, m := range s.merged {
		if m.justClosed() && byNumber[number] == nil {
			byNumber[number] = nil
		}
	}
}

func (s *Service) followPull(ctx context.Context, number int, m *mergedPull, records []rollouts.Record, answer bool) (err error) {
	if answer {
		err = s.answerMerged(ctx, number, m, records)
	}
	if slices.ContainsFunc(records, needsComment) {
		err = errors.Join(err, s.updateProgress(ctx, number, m, records))
	}
	return err
}

// rolloutsByPullRequest has at most one record of each cluster for a pull request, sorted by cluster.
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

func needsComment(r rollouts.Record) bool {
	return r.Open() || !r.Published.Comment && time.Since(r.Ended) < followLimit
}

func takesCommands(r rollouts.Record) bool {
	return r.Open() || time.Since(r.Ended) < listenAfterEnd || r.State == rollouts.Halted && time.Since(r.Ended) < followLimit
}

// updateProgress makes no request unless the text has changed.
func (s *Service) updateProgress(ctx context.Context, number int, m *mergedPull, records []rollouts.Record) error {
	if body := progressComment(records); body != m.comment {
		if err := s.cfg.Host.Keep(ctx, number, host.StickyComment{Name: progressCommentName, Body: body}); err != nil {
			return err
		}
		m.comment = body
	}
	for _, shown := range records {
		if needsComment(shown) && !shown.Open() {
			s.cfg.Rollouts.Tracker.Modify(shown, func(r *rollouts.Record) { r.Published.Comment = r.Ended.Equal(shown.Ended) })
		}
	}
	return nil
}

// answerMerged costs one request unless there is a new command. Commands apply to the clusters of the pull request's rollouts,
// as the service has accepted them.
func (s *Service) answerMerged(ctx context.Context, number int, m *mergedPull, records []rollouts.Record) error {
	comments, err := s.cfg.Host.Comments(ctx, number, time.Time{})
	if err != nil {
		return err
	}
	commands := slices.DeleteFunc(comments, func(c host.Comment) bool {
		_, _, addressed := parse(c.Body)
		return !addressed || m.handled[c.ID]
	})
	if len(commands) == 0 {
		return nil
	}
	pr := host.PullRequest{Number: number}
	p := &pull{closed: true, merged: &mergedState{}, touched: touched{branch: map[string]desired.Cluster{}}}
	if len(records) == 0 && m.justClosed() {
		pr.URL = m.url
		p.touched = m.touched
		p.merged.running = true
	}
	for _, r := range records {
		cluster, known := s.cfg.Rollouts.Cluster(r.Cluster)
		if !known && r.Open() {
			return nil // the service has just started, and has not read the branch yet
		}
		if pr.URL = r.PullRequest.URL; known {
			p.touched.branch[r.Cluster] = cluster
			p.touched.changes = append(p.touched.changes, change{name: r.Cluster, want: cluster})
			p.merged.running = p.merged.running || r.Open()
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
	// running says that one of its rollouts has no result yet.
	running bool
}

// refuseAfterMerge says why a command is not carried out; empty if it is, or if the pull request is open.
func (p *pull) refuseAfterMerge(verb string) string {
	switch {
	case p.merged == nil:
		return ""
	case len(p.touched.changes) == 0:
		return "this pull request is closed and has no rollout; use quorate pause, quorate resume or quorate check with the name of the cluster"
	case verb != "pause" && verb != "resume" && verb != "explain":
		return "this pull request is no longer open, so it only takes pause, resume and explain"
	case verb == "pause" && !p.merged.running:
		return "the rollout of this pull request has ended, so there is nothing to pause; to pause the cluster, run quorate pause"
	}
	return ""
}
