package review

import (
	"context"
	"strconv"
	"sync"

	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/schedule"
)

// maxRunningReviews bounds the pull requests that are planned side by side, and with that the calls to AWS.
const maxRunningReviews = 4

// A runningReview owns its pull request's entry in [Service.pulls].
type runningReview struct {
	head string
	// wake are the triggers that came meanwhile: the pull request's number, or empty for a poll.
	wake map[string]bool
}

// Run follows pull requests until ctx ends. Reviews take turns, so that only one uses the mirror, the Git host and the
// service's fields. A review gives up its turn while it plans or expands templates, so that a slow one delays no other.
func (s *Service) Run(ctx context.Context) {
	var reviews sync.WaitGroup
	defer reviews.Wait()
	slots := make(chan struct{}, maxRunningReviews)
	for trigger := range s.schedule.Triggers(ctx) {
		slots <- struct{}{}
		s.turn <- struct{}{}
		reviews.Go(func() {
			defer func() { <-s.turn; <-slots }()
			if ctx.Err() == nil {
				s.handleTrigger(ctx, trigger)
			}
		})
		// The next trigger is chosen only when it can be handled, so that those that come meanwhile are merged and ranked.
		s.turn <- struct{}{}
		<-s.turn
	}
}

// yieldTurn runs slow work that touches only the caller's own pull request.
func (s *Service) yieldTurn(work func()) {
	<-s.turn
	defer func() { s.turn <- struct{}{} }()
	work()
}

// kopsOutOfTurn lets other reviews go on while kops reads manifests. The last check of a closed pull request keeps its turn:
// nothing else would stop a second poll from repeating it.
func (s *Service) kopsOutOfTurn(pr host.PullRequest, kops manifests.Kops) manifests.Kops {
	if s.running[pr.Number] == nil {
		return kops
	}
	var yielding manifests.Kops
	if kops.Expand != nil {
		yielding.Expand = func(in templates.Input) (text []byte, problems []kopsspec.Problem, err error) {
			s.yieldTurn(func() { text, problems, err = kops.Expand(in) })
			return text, problems, err
		}
	}
	if kops.Schema != nil {
		yielding.Schema = func(version string, documents []kopsspec.Source) (schema kopsspec.Schema, err error) {
			s.yieldTurn(func() { schema, err = kops.Schema(version, documents) })
			return schema, err
		}
	}
	return yielding
}

func (s *Service) handleTrigger(ctx context.Context, trigger schedule.Trigger) {
	if _, queued := host.ParseMergeGroup(trigger.Cluster, s.cfg.Branch); queued {
		s.reviewMergeGroup(ctx, trigger.Cluster)
		return
	}
	number, _ := strconv.Atoi(trigger.Cluster) // 0 for a poll
	if r, running := s.running[number]; running {
		r.wake[trigger.Cluster] = true
		return
	}
	open, err := s.list(ctx)
	pr, isOpen := open[number]
	switch {
	case err != nil && ctx.Err() != nil:
	case err != nil:
		s.cfg.Log.Warn("cannot list the pull requests", "error", err)
		if trigger.Cluster != "" {
			s.schedule.Fails(trigger.Cluster)
		}
	case trigger.Cluster == "":
		s.syncMergeGroups(ctx, open)
		s.sift(ctx, open)
		s.followMerged(ctx, open, 0)
	case isOpen:
		s.runReview(ctx, pr)
	default:
		s.endClosed(ctx, open)
		s.followMerged(ctx, open, number)
	}
}

func (s *Service) runReview(ctx context.Context, pr host.PullRequest) {
	r := &runningReview{head: pr.Head, wake: map[string]bool{}}
	s.running[pr.Number] = r
	s.one(kopsbin.ForPullRequest(ctx, pr.Fork), pr)
	delete(s.running, pr.Number)
	for key := range r.wake {
		s.schedule.Wake(key)
	}
}

// deferPoll reports whether a pull request is being reviewed. If so, another poll follows that review.
func (s *Service) deferPoll(number int) bool {
	r, running := s.running[number]
	if running {
		r.wake[""] = true
	}
	return running
}
