package sync

import (
	"context"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/backups"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/pauses"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/view/web"
)

// run reconciles the repository's clusters and plans its pull requests until ctx ends.
func (r *repository) run(ctx context.Context) {
	if !r.service.cfg.PlanOnly {
		r.rollouts.Resume(r.service.board.SetRollouts)
	}

	var tasks sync.WaitGroup
	tasks.Go(func() { r.corrector.Run(ctx) })
	tasks.Go(func() { r.awaitReadiness(ctx) })
	tasks.Go(func() { r.audit.Watch(ctx, r.service.elector.IsDeposed) })
	tasks.Go(func() {
		// Before the first poll, a pull request that releases a hold would seem to do less, and lose its approvals.
		select {
		case <-r.polled.Done():
		case <-ctx.Done():
		}
		r.reviews.Run(ctx)
	})
	r.runController(ctx)
	tasks.Wait()
}

// runController builds the controller, and runs it together with the health, pause and backup watchers until ctx ends.
func (r *repository) runController(ctx context.Context) {
	s := r.service
	r.log.Info("watching", "host", r.host.String(), "repository", r.git.String(), "follows", r.Git.DescribeRef(), "path", r.Path)

	var approvals approvalsBackend
	if !s.cfg.PlanOnly {
		approvals = repositoryApprovals{History: r.git, Reviews: r.reviews.Merges, repo: r}
	}

	ctrl := newController(controllerConfig{
		Repository: r.git,
		Path:       r.Path,
		Shard:      s.cfg.Shard,
		Kops:       manifests.Kops{Expand: access.ExpandTemplates(ctx), Schema: s.access.KopsSchema(ctx)},
		Validate:   s.newKopsValidator(ctx),
		LastHead:   r.lastHead,
		Inventory:  r.inventory,
		Promotion:  r.promotion,
		Schedule:   r.schedule,
		Queue:      queue.New(s.cfg.Parallel),
		Backend:    r,
		Approvals:  approvals,
		Poster:     r.newPoster(),
		Posted:     r.statuses,
		Auditor:    r.newAuditRecorder(),
		Subscriber: r,
		Log:        r.log,
	})
	r.runContext = ctx
	r.controller.Store(ctrl)

	pauseWatcher := &pauses.Watcher{
		Controller: ctrl,
		Access:     s.access,
		Elector:    s.elector,
		Board:      s.board,
		Audit:      r.audit,
		Changed:    r.pauseChanged,
		Poll:       s.cfg.Schedule.Poll,
		PlanOnly:   s.cfg.PlanOnly,
		Log:        r.log,
	}
	backupWatcher := &backups.Watcher{
		Controller: ctrl,
		Access:     s.access,
		Elector:    s.elector,
		Board:      s.board,
		Metrics:    s.metrics,
		Statuses:   ctrl.reporter,
		Poll:       s.cfg.Schedule.Poll,
		Log:        r.log,
	}

	ctrl.tasks.Go(func() { r.watchHealth(ctx, ctrl) })
	ctrl.tasks.Go(func() { pauseWatcher.Run(ctx) })
	if !s.elector.OnlyMonitors() {
		ctrl.tasks.Go(func() { backupWatcher.Run(ctx) })
	}
	ctrl.Run(ctx)
}

// newPoster returns the poster of the controller's statuses. It returns nil for a service that only monitors, because the queue would
// take its statuses for posted.
func (r *repository) newPoster() commitstatus.Poster {
	cfg := r.service.cfg
	if r.service.elector.OnlyMonitors() {
		return nil
	}

	var poster commitstatus.Poster = r.statuses
	if cfg.Web.PublicURL != nil {
		poster = web.LinkingPoster{Next: poster, PublicURL: cfg.Web.PublicURL}
	}
	return notifyingPoster{Poster: poster, listener: cfg.Listeners.OnStatus}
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

func (r *repository) checkEnforcement(ctx context.Context) condition.Condition {
	return review.CheckEnforcement(ctx, r.host, r.branch(), r.service.cfg.Shard)
}

// ManagedClusters returns the clusters that the controller reconciles, by name. It returns nil before the controller runs.
func (r *repository) ManagedClusters() map[string]desired.Cluster {
	ctrl := r.controller.Load()
	if ctrl == nil {
		return nil
	}
	clusters, _ := ctrl.Clusters()
	return clusters
}

// ownerUnit returns the path of the manifests from which the service last managed a cluster, or "" if it never has.
func (r *repository) ownerUnit(cluster string) string {
	ctrl := r.controller.Load()
	if ctrl == nil {
		return ""
	}
	return ctrl.set.ownerUnit(cluster)
}

// IsAcceptedAt reports whether the service already manages the cluster in the same region and state store. It uses
// the saved list of clusters, so it also works while the merged manifests cannot be read.
func (r *repository) IsAcceptedAt(cluster desired.Cluster) bool {
	ctrl := r.controller.Load()
	return ctrl != nil && ctrl.set.isAcceptedAt(cluster)
}
