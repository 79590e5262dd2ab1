package sync

import (
	"context"
	"slices"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/schedule"
)

// run reconciles the repository's clusters and plans its pull requests until ctx ends.
func (r *repository) run(ctx context.Context) {
	defer r.git.Close()
	if !r.service.cfg.PlanOnly {
		r.rollouts.resumeRollouts()
	}

	out := &outbox{service: r.service, batches: r.batches, spool: r.spool, auditLog: r.auditLog, correct: r.correctStatuses}
	var tasks sync.WaitGroup
	tasks.Go(func() { out.flushOutputs(ctx) })
	tasks.Go(func() { r.awaitReadiness(ctx) })
	tasks.Go(func() { r.watchAuditLog(ctx) })
	tasks.Go(func() { r.reviews.Run(ctx) })
	r.runController(ctx)

	tasks.Wait()
	out.flushLastBatch(ctx)
}

// runController builds the controller, and runs it together with the health, pause and backup watchers until ctx ends.
func (r *repository) runController(ctx context.Context) {
	r.log.Info("watching", "host", r.host.String(), "repository", r.git.String(), "follows", r.Git.DescribeRef(), "path", r.Path)

	// The queue of statuses would take those of a service that only monitors for posted.
	s := r.service
	var poster commitstatus.Poster = notifyingPoster{Poster: s.withLinks(r.spool), listener: s.cfg.Listeners.OnStatus}
	if s.elector.OnlyMonitors() {
		poster = discardingPoster{}
	}

	ctrl := newController(controllerConfig{
		Repository: r.git,
		Path:       r.Path,
		Shard:      s.cfg.Shard,

		Poster:   poster,
		Pending:  r.spool.Pending,
		Statuses: r.spool.Statuses,
		Auditor:  r.newAuditRecorder(),

		Verify:    r.checkout.verifyCommit,
		LastHead:  r.lastHead,
		Promotion: r.promotion,
		CheckEnforcement: func(ctx context.Context) condition.Condition {
			return review.CheckEnforcement(ctx, r.host, r.branch(), s.cfg.Shard)
		},

		Validate: s.newKopsValidator(ctx),
		Expand:   access.ExpandTemplates(ctx),
		Schema:   s.access.KopsSchema(ctx),

		Schedule:  r.schedule,
		Inventory: r.inventory,
		Run:       r.reconcileAndPublish,
		Plan:      r.planCluster,
		IsHandedBack: func(ctx context.Context, removed desired.Cluster) bool {
			r.publisher.setUnmanaged(ctx, removed) // first, because a cluster that is handed back is forgotten at once
			r.releaseAuditTrail(removed.Name)
			return s.isHandedBack(ctx, removed)
		},
		Queue: queue.New(s.cfg.Parallel),
		Log:   r.log,

		OnResult:  r.resultHandler(), //nolint:contextcheck // it has its own timeout
		OnPoll:    r.onPoll,
		OnVerdict: r.onVerdict,
		OnHead: func(head gitrepo.Commit, units map[string]manifests.Unit, clusters []string) {
			r.onHead(ctx, head, units, clusters)
		},
		OnRemoved: r.onRemoved,
		Leads:     s.isActive,
	})
	r.controller.Store(ctrl)

	ctrl.tasks.Go(func() { r.watchHealth(ctx, ctrl) })
	ctrl.tasks.Go(func() { r.watchPauses(ctx, ctrl) })
	if !s.elector.OnlyMonitors() {
		ctrl.tasks.Go(func() { s.watchBackups(ctx, ctrl) })
	}
	ctrl.Run(ctx)
}

// onPoll hands the result of a poll of Git to the statuses of the clusters, the UI and the listener.
func (r *repository) onPoll(commit string, err error) {
	r.publisher.setPolled(err)
	if book := r.promotion.CurrentRulebook(); len(book.Problems) == 0 {
		r.service.board.SetRules(book.Rules)
	}
	r.service.cfg.Listeners.OnPoll(commit, err)
}

// onHead shows a new head in the UI, audits its rules, and ends the claims and rollouts of the clusters that are no longer managed.
func (r *repository) onHead(ctx context.Context, commit gitrepo.Commit, units map[string]manifests.Unit, clusters []string) {
	r.service.board.SetHead(r.checkout.describeCommit(commit.Hash), units, clusters...)
	if commit.Hash != "" {
		err := r.claims.releaseUnmanaged(clusters)
		r.logUnsavedClaims(err)
	}

	if commit.Previous != "" && r.service.writesAuditLog() {
		r.controller.Load().tasks.Go(func() { r.auditRules(ctx, commit) })
	}

	isRemoved := func(cluster string) bool { return !slices.Contains(clusters, cluster) }
	r.rollouts.endRemovedRollouts(commit.Hash, isRemoved)
}

// onRemoved drops what the service remembers about a cluster that it no longer manages.
func (r *repository) onRemoved(cluster string) {
	s := r.service
	s.metrics.Forget(cluster)
	s.reconciler.Forget(cluster)
	s.notifier.Forget(cluster)
	r.publisher.forgetCluster(cluster)
	r.reviews.Clusters.Forget(cluster)
	r.releaseAuditTrail(cluster)
}

// resultHandler returns the controller's OnResult callback. The callback saves the cluster's control-plane status, has open pull
// requests planned again if the cluster has changed, and updates the metrics of backup age and certificate expiry after a drift
// check.
func (r *repository) resultHandler() func(schedule.Reason, desired.Cluster, reconcile.Result) {
	return func(reason schedule.Reason, c desired.Cluster, result reconcile.Result) {
		var live planning.LiveFacts
		if seen := result.Report.ControlPlane; seen != nil {
			live.ControlPlane = new(*seen)
			live.ControlPlane.ControlPlane = seen.Compact()
		}
		r.lastLiveFacts.Store(c.Name, live)
		r.reviews.Clusters.Observe(c.Name, result)

		if reason == schedule.Drift || reason == schedule.Webhook {
			r.checkedCommit.Store(&result.Status.Commit)
		}

		driftCheckSucceeded := reason == schedule.Drift && result.Err == nil
		servesMetrics := r.service.cfg.Web.Address != ""
		if driftCheckSucceeded && servesMetrics {
			r.service.collectExpiryMetrics(c, result.Planned)
		}
		r.service.cfg.Listeners.OnResult(reason, c, result)
	}
}

// newKopsValidator returns a function that runs kops on manifests which already have an error, to find further problems. It finds
// none if kops is not available.
func (s *Service) newKopsValidator(ctx context.Context) desired.ValidateFunc {
	return func(c desired.Cluster, refused bool) (desired.Cluster, []desired.Problem) {
		kops, err := s.access.Renderer()
		if err != nil {
			return c, nil
		}
		return bootfiles.NewValidator(ctx, kops, false, nil)(c, refused)
	}
}

// notifyingPoster calls a listener before it posts each status.
type notifyingPoster struct {
	commitstatus.Poster
	listener func(commitstatus.Status)
}

func (p notifyingPoster) Post(ctx context.Context, s commitstatus.Status) error {
	p.listener(s)
	return p.Poster.Post(ctx, s)
}

type discardingPoster struct{}

func (discardingPoster) Post(context.Context, commitstatus.Status) error { return nil }
