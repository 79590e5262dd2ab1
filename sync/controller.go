package sync

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/audit/recording"
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reporting"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
)

// Repository is the source of the manifests. [manifests.Branch] implements it.
type Repository interface {
	Head(ctx context.Context) (gitrepo.Commit, error)
	Units(commit, dir string) (layout.Listing, error)
	IsDescendant(commit, older string) (bool, error)
}

// A backend does for the controller whatever needs AWS, the Git host or the election.
type backend interface {
	// isActive is called before each poll. While it returns false, the repository is not polled.
	isActive(context.Context) bool
	// verifyCommit decides whether a commit may be applied at all.
	verifyCommit(commit string) (fingerprint string, err error)
	// checkEnforcement returns why the Git host may not enforce approvals, or the zero condition if it does.
	checkEnforcement(context.Context) condition.Condition
	// reconcileAndPublish performs one reconcile.
	reconcileAndPublish(context.Context, task) reconcile.Result
	// handBack reports whether a cluster whose manifests were removed may be forgotten.
	handBack(context.Context, desired.Cluster) bool
	reporting.Planner
}

// controllerConfig holds the dependencies of a controller.
type controllerConfig struct {
	Repository Repository
	// Path is the folder of the repository that holds the clusters; empty for all of it.
	Path string
	// Shard names this service among several that manage different folders of the repository; empty if there are no others.
	Shard string
	// Kops and Validate are optional; see [manifests.Reader].
	Kops     manifests.Kops
	Validate desired.ValidateFunc

	// LastHead stores a [savedHead], and Inventory an [inventoryEntry] for each cluster.
	LastHead, Inventory *state.Document
	// Promotion evaluates the rules in quorate.yaml. Each reconcile asks it whether its plan may proceed.
	Promotion *promotion.Promotion

	Schedule *schedule.Schedule
	Queue    *queue.Queue
	Backend  backend
	// Approvals is nil for a service that only plans, and so has nothing to hold.
	Approvals approvalsBackend

	// Poster and Auditor are nil for a service that posts no statuses, or writes no audit log.
	Poster     commitstatus.Poster
	Posted     reporting.Posted
	Auditor    audit.Recorder
	Subscriber subscriber
	Log        *slog.Logger
}

// A controller decides when each cluster is reconciled, and runs the reconciles.
type controller struct {
	cfg      controllerConfig
	set      *clusterSet
	poller   *poller
	reporter *reporting.Reporter
	audit    recording.Writer
	tasks    sync.WaitGroup
}

func newController(cfg controllerConfig) *controller {
	c := &controller{
		cfg:   cfg,
		set:   loadClusterSet(cfg),
		audit: recording.Writer{Recorder: cfg.Auditor, Log: cfg.Log},
	}

	reader := &manifests.Reader{
		Repository: cfg.Repository,
		Path:       cfg.Path,
		Validate:   cfg.Validate,
		Expand:     cfg.Kops.Expand,
		Schema:     cfg.Kops.Schema,
		Owner:      c.set.ownerUnit,
		Parallel:   runtime.GOMAXPROCS(0),
	}

	c.reporter = reporting.New(reporting.Config{
		Poster:    cfg.Poster,
		Posted:    cfg.Posted,
		Shard:     cfg.Shard,
		Manifests: reader,
		Promotion: cfg.Promotion,
		Auditor:   cfg.Auditor,
		Planner:   cfg.Backend,
		Tasks:     &c.tasks,
		Log:       cfg.Log,
	})
	c.poller = &poller{
		cfg:       cfg,
		set:       c.set,
		gate:      loadHeadGate(cfg, c.reporter, c.audit),
		reporter:  c.reporter,
		manifests: reader,
		repoManifests: &manifests.Reader{
			Repository: cfg.Repository,
			Expand:     cfg.Kops.Expand,
			Owner:      reader.Owner,
			Parallel:   reader.Parallel,
		},
	}

	if cfg.Approvals != nil {
		c.poller.approvals = authorization.New(authorization.Config{
			History:  cfg.Approvals,
			Reviews:  cfg.Approvals,
			Service:  approvalsService{c.poller},
			Record:   c.poller.gate.lastHead.Authorized,
			LastHead: c.poller.gate.lastHead.findEarlierRelease(),
			Parallel: reader.Parallel,
			Log:      cfg.Log,
		})
	}
	return c
}

// Run polls and reconciles until ctx ends. Then it lets the calls in progress finish, posts what it knows, and returns.
func (c *controller) Run(ctx context.Context) {
	// From here on, the caller only waits for loops that are watched themselves.
	resume := watchdog.FromContext(ctx).Suspend()
	defer resume()

	// Polls have their own goroutine: a Git host that hangs must not delay repairs and rollouts.
	polls := make(chan schedule.Reason, 1)
	c.tasks.Go(func() {
		for reason := range polls {
			watchdog.Do(ctx, "poll", func(ctx context.Context) { c.pollAndEnqueue(ctx, reason) })
		}
	})

	for trigger := range c.cfg.Schedule.Triggers(ctx) {
		_, dispatch := watchdog.Begin(ctx, "scheduler")
		switch {
		case isFromGit(trigger.Reason):
			select {
			case polls <- trigger.Reason:
			default: // a poll is already queued
			}
		case trigger.Cluster == "":
			c.checkAll(ctx)
		default:
			c.enqueueByName(ctx, trigger.Cluster, trigger.Reason)
		}
		dispatch.End()
	}

	close(polls)
	c.tasks.Wait()
}

// isFromGit reports whether a trigger may bring a new commit, unlike a retry or a drift check.
func isFromGit(reason schedule.Reason) bool {
	return reason == schedule.Poll || reason == schedule.Webhook
}

// pollAndEnqueue polls the repository, and queues a reconcile of each cluster whose manifests have changed. Until it has a commit
// to apply, it only checks and repairs the clusters of the saved list.
func (c *controller) pollAndEnqueue(ctx context.Context, reason schedule.Reason) {
	if ctx.Err() != nil || !c.cfg.Backend.isActive(ctx) {
		return
	}

	isFirstPoll := c.set.headHash() == ""

	changed, pollErr := c.poller.poll(ctx)
	if ctx.Err() != nil {
		return
	}

	// Even if Git has answered, its head may have been refused.
	whyNoCommit := errNoCommit
	if pollErr != nil {
		whyNoCommit = pollErr
	}
	added := c.set.fallBackToInventory(whyNoCommit)
	changed = append(changed, added...)

	c.set.mu.Lock()
	for _, name := range changed {
		if managed := c.set.clusters[name]; managed != nil {
			c.enqueue(ctx, managed, reason, c.pollPriority(name, managed, isFirstPoll))
		}
	}
	head := c.set.head.Hash
	c.set.mu.Unlock()

	c.cfg.Subscriber.onPoll(head, pollErr)
}

var errNoCommit = errors.New("the head of the branch was not accepted; see its commit status")

// pollPriority returns the priority of a reconcile that a poll triggers. That is normally the priority of a push. The first poll
// after a start reconciles every cluster, so unchanged and unknown clusters only get the lower priority of a drift check. The
// caller must hold c.set.mu.
func (c *controller) pollPriority(name string, managed *managedCluster, isFirstPoll bool) queue.Priority {
	entry, known := c.set.inventory[name]
	switch {
	case entry.InFlight:
		return queue.Rollout
	case isFirstPoll && (!known || entry.Files == managed.filesHash):
		return queue.Check
	}
	return queue.Push
}

// checkAll queues a drift check of all clusters that have no drift schedule of their own. The order is always the same, so that
// each cluster's checks are one interval apart. The number of workers and the rate limiter set the pace.
func (c *controller) checkAll(ctx context.Context) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(c.set.clusters)) {
		if managed := c.set.clusters[name]; managed.want.Policy.DriftSchedule == "" {
			c.enqueue(ctx, managed, schedule.Drift, managed.priorityFor(schedule.Drift))
		}
	}
}

// enqueueByName queues a retry or a drift check of the named cluster. It ignores a cluster that is not managed.
func (c *controller) enqueueByName(ctx context.Context, name string, reason schedule.Reason) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	if managed, known := c.set.clusters[name]; known {
		c.enqueue(ctx, managed, reason, managed.priorityFor(reason))
	}
}

// Requeue queues a retry of the named cluster, for a watcher that has seen a reason for one.
func (c *controller) Requeue(ctx context.Context, cluster string) {
	c.enqueueByName(ctx, cluster, schedule.Retry)
}

// reconcileNow queues a reconcile ahead of new commits and drift checks, because a repair may be due.
func (c *controller) reconcileNow(ctx context.Context, cluster string) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	if managed := c.set.clusters[cluster]; managed != nil && ctx.Err() == nil {
		c.enqueue(ctx, managed, schedule.Retry, queue.Rollout)
	}
}

// enqueue queues a reconcile of a cluster, and merges it with one that is already queued. If a reconcile is running, the new one
// runs after it. The caller must hold c.set.mu.
func (c *controller) enqueue(ctx context.Context, managed *managedCluster, reason schedule.Reason, priority queue.Priority) {
	if !managed.running {
		managed.running = true
		c.tasks.Add(1)
	}

	managed.queueReconcile(reason, priority)
	started := c.cfg.Queue.Add(ctx, managed, priority, func(ctx context.Context) { c.runQueued(ctx, managed) })
	if started {
		managed.startedReason = managed.queuedReason
		managed.startedPriority = managed.queuedPriority
		managed.queuedReason = "" // otherwise goroutine timing would decide whether the next request is merged with this one
	}
}

// runQueued runs the reconcile that is queued for a cluster. It is the job that enqueue adds to the queue.
func (c *controller) runQueued(ctx context.Context, managed *managedCluster) {
	ctx, job := watchdog.Begin(ctx, "reconcile")
	defer job.End()

	c.set.mu.Lock()
	reason, priority := managed.takeNextReconcile()
	c.set.mu.Unlock()
	if reason == "" {
		return // the previous job has already run this reconcile
	}

	isForPush := priority == queue.Push && reason != schedule.Retry
	if ctx.Err() == nil || isForPush { // a pushed commit gets a status even during a shutdown
		c.reconcileAndReport(ctx, managed, reason)
	}

	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	managed.running = managed.queuedReason != ""
	if !managed.running {
		c.tasks.Done()
	}
}
