package review

import (
	"cmp"
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/workqueue"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
)

// maxRunningReviews limits how many pull requests are planned concurrently, and with that the calls to AWS.
const maxRunningReviews = 4

// defaultPoll is the default of --poll.
const defaultPoll = 30 * time.Second

// A runningReview is a review in progress. It has exclusive use of its pull request's entry in [Service.pulls].
type runningReview struct {
	head string
	// pollAfter is set if a poll has skipped the pull request because of this review.
	pollAfter bool
}

// Run reviews pull requests until ctx ends. A review holds s.workLock, so that only one at a time uses the mirror, the Git host
// and the service's fields. It releases the lock while it plans or expands templates, so that a slow review does not delay
// others.
func (s *Service) Run(ctx context.Context) {
	queue := workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[workItem]{Queue: s.queue})
	backoff := workqueue.NewTypedItemExponentialFailureRateLimiter[workItem](firstRetry, maxRetry)

	var workers sync.WaitGroup
	for range maxRunningReviews {
		workers.Go(func() { s.runWorker(ctx, queue, backoff) })
	}

	interval := cmp.Or(s.cfg.Poll, defaultPoll)
	wait.Until(func() { queue.Add(pollItem) }, interval, ctx.Done())

	queue.ShutDown()
	workers.Wait()
}

// runWorker processes items until the queue is shut down. The queue never gives the same item to two workers at once.
func (s *Service) runWorker(
	ctx context.Context,
	queue workqueue.TypedDelayingInterface[workItem],
	backoff workqueue.TypedRateLimiter[workItem],
) {
	for {
		item, isShutDown := queue.Get()
		if isShutDown {
			return
		}

		if retry := s.processItem(ctx, item); retry {
			delay := backoff.When(item)
			s.cfg.Log.Info("a review is retried", "number", item.number, "ref", item.mergeGroup, "again", delay)
			queue.AddAfter(item, delay)
		} else {
			backoff.Forget(item)
		}
		queue.Done(item)
	}
}

// lockFor acquires s.workLock for a task. Waiting behind other reviews does not count as being stuck.
func (s *Service) lockFor(task *watchdog.Task) {
	resume := task.Suspend()
	defer resume()

	s.workLock <- struct{}{}
	s.holder = task
}

func (s *Service) unlock() { <-s.workLock }

// runUnlocked releases s.workLock while it runs slow work. The work may touch only the caller's own pull request.
func (s *Service) runUnlocked(work func()) {
	task := s.holder
	s.unlock()
	defer s.lockFor(task)
	work()
}

// unlockDuringKops wraps kops so that other reviews can run while it reads manifests. It keeps the lock unless s.running
// has a review with that number, which a merge group has only while its own pull request is being reviewed too.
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

// processItem does the work of one item, and reports whether it must be retried.
func (s *Service) processItem(ctx context.Context, item workItem) (retry bool) {
	ctx, task := watchdog.Begin(ctx, "pull requests")
	defer task.End()

	s.lockFor(task)
	defer s.unlock()

	if ctx.Err() != nil {
		return false
	}
	if item.mergeGroup != "" {
		return s.reviewMergeGroup(ctx, item.mergeGroup)
	}

	// The listing of the last poll is good enough, unless a webhook has announced something newer.
	polled, wasPolled := s.polled[item.number]
	delete(s.polled, item.number)
	if _, hasNews := s.notified.Load(item); wasPolled && !hasNews {
		return s.runReview(ctx, polled)
	}

	open, err := s.listOpenPulls(ctx)
	if ctx.Err() != nil {
		return false
	}
	if err != nil {
		s.cfg.Log.Warn("cannot list the pull requests", "error", err)
		s.reportHealth(ctx, err)
		return item != pollItem // the next poll comes anyway
	}

	if item == pollItem {
		s.pipelines.followPipelines(ctx, open)
		groupsErr := s.syncMergeGroups(ctx, open)
		s.enqueueChangedPulls(ctx, open)
		s.progress.followMerged(ctx, func(number int) bool { return s.deferPoll(number) || open[number].Number != 0 })
		s.reportHealth(ctx, groupsErr)
		return false
	}
	if pr, isOpen := open[item.number]; isOpen {
		return s.runReview(ctx, pr)
	}

	s.notified.Delete(item)
	s.finishClosedPulls(ctx, open)
	return false
}

// runReview marks a pull request as running while it is reviewed, and reports whether the review must be retried.
func (s *Service) runReview(ctx context.Context, pr host.PullRequest) (retry bool) {
	running := &runningReview{head: pr.Head}
	s.running[pr.Number] = running
	retry = s.reviewAndLog(kopsbin.ForPullRequest(ctx, pr.Fork), pr)
	delete(s.running, pr.Number)

	if running.pollAfter {
		s.queue.Add(pollItem)
	}
	return retry
}

// deferPoll reports whether a pull request is being reviewed. If so, it schedules another poll for after that review.
func (s *Service) deferPoll(number int) bool {
	review, running := s.running[number]
	if running {
		review.pollAfter = true
	}
	return running
}
