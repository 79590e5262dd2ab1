package sync

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/backups"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/schedule"
)

// A subscriber is told what the controller has done. Its methods are called from several goroutines.
type subscriber interface {
	// onPoll is called with the result of each poll of the repository.
	onPoll(commit string, err error)
	// onVerdict is called after each poll that has reached Git.
	onVerdict(context.Context, headVerdict)
	// onHead is called when the controller moves to a new commit, its head, or the set of clusters changes. It gets the head, its
	// manifests by path, and the names of the managed clusters.
	onHead(commit gitrepo.Commit, units map[string]manifests.Unit, clusters []string)
	// onBaseline is called when pull requests are to be compared with other manifests or rules than before.
	onBaseline()
	// onRemoved is called when a cluster is no longer managed. It must not call the controller.
	onRemoved(cluster string)
	// onResult is called after every reconcile, with its trigger.
	onResult(reason schedule.Reason, c desired.Cluster, result reconcile.Result)
}

// onPoll hands the result of a poll of Git to the statuses of the clusters, the UI and the listener.
func (r *repository) onPoll(commit string, err error) {
	r.markPolled()
	r.audit.PushSoon()
	r.publisher.SetPolled(err)
	r.publisher.SetDamaged(r.session.ListDamaged())
	if book := r.promotion.CurrentRulebook(); len(book.Problems) == 0 {
		r.service.board.SetRules(book.Rules)
	}
	r.service.cfg.Listeners.OnPoll(commit, err)
}

func (r *repository) onBaseline() { r.reviews.BaselineChanged() }

// onVerdict publishes what is wrong with the head, and checks the receivers' environments against its rules.
func (r *repository) onVerdict(ctx context.Context, verdict headVerdict) {
	r.publisher.SetHeadProblems(ctx, verdict.commit, verdict.refused, verdict.invalid, maps.Keys(r.ManagedClusters()))
	if names, isKnown := r.promotion.ListEnvironments(); isKnown {
		r.notifier.CheckEnvironments(verdict.commit, names)
	}
}

// onHead shows a new head in the UI, audits its rules, and ends the claims and rollouts of the clusters that are no longer managed.
func (r *repository) onHead(commit gitrepo.Commit, units map[string]manifests.Unit, clusters []string) {
	r.service.board.SetHead(r.describeCommit(commit.Hash), units, clusters...)
	if commit.Hash != "" {
		err := r.claims.ReleaseUnmanaged(clusters)
		r.logUnsavedClaims(err)
	}

	if commit.Previous != "" && r.service.writesAuditLog() {
		r.controller.Load().tasks.Go(func() {
			r.audit.AppendRules(r.runContext, r.git.Repo, commit, r.rollouts, r.service.cfg.Schedule.Poll)
		})
	}

	isRemoved := func(cluster string) bool { return !slices.Contains(clusters, cluster) }
	r.endRemovedRollouts(commit.Hash, isRemoved)
}

// endRemovedRollouts ends the rollouts of the clusters that a commit has removed.
func (r *repository) endRemovedRollouts(commit string, isRemoved func(cluster string) bool) {
	if commit != "" && r.service.writesAuditLog() {
		r.rollouts.EndRemoved(commit, isRemoved)
	}
}

// onRemoved drops what the service remembers about a cluster that it no longer manages.
func (r *repository) onRemoved(cluster string) {
	r.service.reconciler.Forget(cluster)
	r.publisher.Forget(cluster)
	r.reviews.Clusters.Forget(cluster)
	r.audit.ReleaseCluster(cluster)
}

// onResult has open pull requests planned again if the cluster has changed. After a drift check, it also checks the commit statuses,
// and updates the metrics of backup age and certificate expiry.
func (r *repository) onResult(reason schedule.Reason, c desired.Cluster, result reconcile.Result) {
	r.proposals.Observe(c.Name, result)
	r.reviews.Clusters.Observe(c.Name, result)

	if reason == schedule.Drift || reason == schedule.Webhook {
		r.corrector.Check(result.Status.Commit)
	}

	driftCheckSucceeded := reason == schedule.Drift && result.Err == nil
	servesMetrics := r.service.cfg.Web.Address != ""
	if driftCheckSucceeded && servesMetrics {
		r.service.collectExpiryMetrics(c, result.Planned)
	}
	r.service.cfg.Listeners.OnResult(reason, c, result)
}

// collectExpiryMetrics sets the metrics of when a cluster's etcd was last backed up and when its API servers' certificates expire.
func (s *Service) collectExpiryMetrics(c desired.Cluster, planned planning.Planned) {
	ctx := context.Background() // each request has its own timeout
	if planned.Stopped() {
		return
	}

	inspector := access.Inspector{Provider: s.access}
	for _, copied := range inspector.Backups(ctx, planned) {
		if copied.Backup.Known() && copied.Snapshot.Known() {
			newest := laterTime(copied.Backup.Value, copied.Snapshot.Value)
			s.metrics.SetBackupTime(c.Name, copied.Etcd, newest, backups.MaxAge(copied.Interval))
		}
	}

	if end, isKnown := inspector.Certificates(ctx, c, planned.State.Instances).EarliestExpiries(planned.Upkeep())["api-server"]; isKnown {
		s.metrics.SetCertificateExpiry(c.Name, "api-server", end)
	}
}
