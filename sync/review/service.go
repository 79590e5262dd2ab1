package review

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
)

// A Service reviews the open pull requests of a repository. Its in-memory state is only a cache: after a restart, every pull
// request is planned again.
type Service struct {
	// Clusters must be told about every reconcile.
	Clusters *ClusterWatch
	// Merges judges the pull requests that have reached the branch.
	Merges *Merges

	cfg     Config
	loader  *loader
	planner *clusterPlanner
	queue   workqueue.TypedInterface[workItem]
	// notified has a [workItem] for each pull request that a webhook has named since its last review. Those go first.
	notified sync.Map
	// baseline is the argument of the last [Service.SetBaseline].
	baseline atomic.Pointer[authorization.Baseline]

	// workLock is a mutex, in the form of a channel, that guards the fields below. See [Service.Run].
	workLock chan struct{}
	// holder is the task that holds workLock.
	holder *watchdog.Task
	// running holds the reviews in progress, by pull request number.
	running map[int]*runningReview
	// open holds the open pull requests into the branch as they were last listed, by number.
	open map[int]host.PullRequest
	// polled holds the pull requests that the last poll has queued, so that their reviews need not list all of them again.
	polled   map[int]host.PullRequest
	pulls    map[int]*pullState
	progress *progressCommenter
	// seemsMergedSince has since when each open pull request has seemed merged, by number.
	seemsMergedSince map[int]time.Time
	// mergeGroups holds the entries of the branch's merge queue, by ref.
	mergeGroups map[string]*mergeGroup
	pipelines   *pipelineFollower

	// outcomes has the error, or nil, of the last review of each open pull request, by number.
	outcomes map[int]error
	// hasCaughtUp is set once the pull requests that were open at the start have all had a review.
	hasCaughtUp bool
}

// New creates a Service.
func New(cfg Config) *Service {
	s := &Service{
		Merges:           NewMerges(cfg),
		cfg:              cfg,
		workLock:         make(chan struct{}, 1),
		running:          map[int]*runningReview{},
		pulls:            map[int]*pullState{},
		outcomes:         map[int]error{},
		seemsMergedSince: map[int]time.Time{},
		progress:         &progressCommenter{cfg: cfg, written: map[int]mergedComment{}},
	}
	s.Clusters = &ClusterWatch{
		onChange:         func() { s.queue.Add(pollItem) },
		clusterChangedAt: map[string]time.Time{},
		observations:     map[string]observation{},
	}
	s.planner = &clusterPlanner{cfg: cfg, watch: s.Clusters}
	s.pipelines = &pipelineFollower{
		find:   cfg.FindPipeline,
		post:   s.postMergeCheck,
		wanted: map[string]statusesByContext{},
		checks: map[int]pipelineCheck{},
	}

	// The reader does not validate with kops. kops sees a pull request's manifests only once they are valid and may be planned.
	reader := &manifests.Reader{Owner: cfg.Owner, Repository: cfg.Repository, Path: cfg.Path}
	s.loader = &loader{cfg: cfg, manifests: reader, unlockDuringKops: s.unlockDuringKops}

	order := &urgentFirst{isUrgent: func(item workItem) bool {
		_, isNotified := s.notified.Load(item)
		return isNotified
	}}
	s.queue = workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[workItem]{Queue: order})
	return s
}

// HandleWebhook schedules the work for a webhook event. It does not block.
func (s *Service) HandleWebhook(e host.WebhookEvent) {
	if e.Number > 0 {
		item := workItem{number: e.Number}
		s.notified.Store(item, true)
		s.queue.Add(item)
	}

	_, queued := host.ParseMergeGroup(e.Ref, s.cfg.Branch)
	if queued || e.Ref == "refs/heads/"+s.cfg.Branch {
		s.queue.Add(pollItem)
	}
}

// SetBaseline sets what pull requests are compared with where the branch has something that is not authorized. If that has changed,
// it schedules their reviews. It does not block, and must not be called concurrently with itself.
func (s *Service) SetBaseline(baseline authorization.Baseline) {
	before := s.currentBaseline()
	s.baseline.Store(&baseline)
	if !before.Equal(baseline) {
		s.queue.Add(pollItem)
	}
}

func (s *Service) currentBaseline() authorization.Baseline {
	if baseline := s.baseline.Load(); baseline != nil {
		return *baseline
	}
	return nil
}

// listOpenPulls updates s.open, and returns it.
func (s *Service) listOpenPulls(ctx context.Context) (map[int]host.PullRequest, error) {
	if s.cfg.Host == nil {
		return nil, nil
	}

	all, err := s.cfg.Host.PullRequests(ctx, s.cfg.Branch)
	if err != nil {
		return nil, err
	}

	s.open = map[int]host.PullRequest{}
	for _, pr := range all {
		if pr.Base == s.cfg.Branch {
			s.open[pr.Number] = pr
		}
	}
	return s.open, nil
}

// enqueueChangedPulls cleans up after closed pull requests, and schedules a review of each open one that has changed or has a
// stale plan.
func (s *Service) enqueueChangedPulls(ctx context.Context, open map[int]host.PullRequest) {
	s.finishClosedPulls(ctx, open)
	s.unwatchClusters()

	s.polled = map[int]host.PullRequest{}
	for number, pr := range open {
		if isRunning := s.deferPoll(number); isRunning {
			continue
		}
		if s.needsReview(ctx, pr) {
			s.polled[number] = pr
			s.queue.Add(workItem{number: number})
		}
	}
}

// needsReview reports whether the last review of a pull request may be out of date. It asks the Git host only as a last resort.
func (s *Service) needsReview(ctx context.Context, pr host.PullRequest) bool {
	pull := s.pulls[pr.Number]
	if pull.hasMoved(pr) || !pull.impact.baseline.Equal(s.currentBaseline()) || pull.mayHaveUpdates(pr, s.cfg.ListClusters()) {
		return true
	}
	if !slices.Equal(pull.sharedWith, s.findPullsWithSameHead(pr)) {
		return true
	}
	return s.planner.hasStalePlan(pull) || s.isOutdated(ctx, pull.verdict)
}
