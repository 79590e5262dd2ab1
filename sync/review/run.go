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

// maxRunningReviews limits how many pull requests are planned concurrently, and with that the calls to AWS.
const maxRunningReviews = 4

// A runningReview is a review in progress. It has exclusive use of its pull request's entry in [Service.pulls].
type runningReview struct {
	head string
	// wake holds the schedule keys to trigger again after the review: the pull request's number, or "" for a poll.
	wake map[string]bool
}

// Run reviews pull requests until ctx ends. A review holds s.workLock, so that only one at a time uses the mirror, the Git host
// and the service's fields. It releases the lock while it plans or expands templates, so that a slow review does not delay
// others.
func (s *Service) Run(ctx context.Context) {
	var reviews sync.WaitGroup
	defer reviews.Wait()
	slots := make(chan struct{}, maxRunningReviews)
	for trigger := range s.schedule.Triggers(ctx) {
		slots <- struct{}{}
		s.workLock <- struct{}{}
		reviews.Go(func() {
			defer func() {
				<-s.workLock
				<-slots
			}()
			if ctx.Err() == nil {
				s.handleTrigger(ctx, trigger)
			}
		})
		// Wait for the lock before taking the next trigger, so that the schedule can merge and prioritize those that arrive meanwhile.
		s.workLock <- struct{}{}
		<-s.workLock
	}
}

// runUnlocked releases s.workLock while it runs slow work. The work may touch only the caller's own pull request.
func (s *Service) runUnlocked(work func()) {
	<-s.workLock
	defer func() { s.workLock <- struct{}{} }()
	work()
}

// unlockDuringKops wraps kops so that other reviews can run while it reads manifests. It keeps the lock for a merge
// group, which is not in s.running.
func (s *Service) unlockDuringKops(pr host.PullRequest, kops manifests.Kops) manifests.Kops {
	if s.running[pr.Number] == nil {
		return kops
	}
	var wrapped manifests.Kops
	if kops.Expand != nil {
		wrapped.Expand = func(in templates.Input) (text []byte, problems []kopsspec.Problem, err error) {
			s.runUnlocked(func() { text, problems, err = kops.Expand(in) })
			return text, problems, err
		}
	}
	if kops.Schema != nil {
		wrapped.Schema = func(version string, documents []kopsspec.Source) (schema kopsspec.Schema, err error) {
			s.runUnlocked(func() { schema, err = kops.Schema(version, documents) })
			return schema, err
		}
	}
	return wrapped
}

// handleTrigger handles one entry of the schedule. trigger.Cluster is a merge group's ref, a pull request's number, or "" for a
// poll.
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
	open, err := s.listOpenPulls(ctx)
	pr, isOpen := open[number]
	switch {
	case err != nil && ctx.Err() != nil:
	case err != nil:
		s.cfg.Log.Warn("cannot list the pull requests", "error", err)
		if trigger.Cluster != "" {
			s.schedule.RequeueAfterFailure(trigger.Cluster)
		}
	case trigger.Cluster == "":
		s.syncMergeGroups(ctx, open)
		s.enqueueChangedPulls(ctx, open)
		s.followMerged(ctx)
	case isOpen:
		s.runReview(ctx, pr)
	default:
		s.finishClosedPulls(ctx, open)
	}
}

// runReview marks a pull request as running while it is reviewed, and then replays the triggers that arrived meanwhile.
func (s *Service) runReview(ctx context.Context, pr host.PullRequest) {
	r := &runningReview{head: pr.Head, wake: map[string]bool{}}
	s.running[pr.Number] = r
	s.reviewAndRequeue(kopsbin.ForPullRequest(ctx, pr.Fork), pr)
	delete(s.running, pr.Number)
	for key := range r.wake {
		s.schedule.Wake(key)
	}
}

// deferPoll reports whether a pull request is being reviewed. If so, it schedules another poll for after that review.
func (s *Service) deferPoll(number int) bool {
	r, running := s.running[number]
	if running {
		r.wake[""] = true
	}
	return running
}
