package sync

import (
	"context"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// startRemovalReport posts the commit status of a cluster whose manifests were removed. It does so in the background, because it
// may have to ask AWS. The status that summarizes all clusters stays pending until then.
func (cr *commitReporter) startRemovalReport(ctx context.Context, commit string, cluster desired.Cluster) {
	cr.set.mu.Lock()
	defer cr.set.mu.Unlock()
	cr.removing[cluster.Name] = true

	cr.tasks.Go(func() {
		ctx, report := watchdog.Begin(ctx, "removed clusters")
		defer report.End()

		cr.reportRemovedManifest(ctx, commit, cluster)

		cr.set.mu.Lock()
		delete(cr.removing, cluster.Name)
		cr.set.mu.Unlock()
		cr.postRollUp(ctx)
	})
}

// reportRemovedManifest posts the status of a cluster whose manifests were removed from the branch. It is a success only if the
// cluster had been deleted before.
func (cr *commitReporter) reportRemovedManifest(ctx context.Context, commit string, cluster desired.Cluster) {
	var reported applyStatus
	if cluster.Policy.Deletion {
		reported = cr.checkDeletion(ctx, cluster)
		cr.cfg.Log.Info("the manifest of a cluster that was marked for deletion was removed",
			"cluster", cluster.Name,
			"commit", commit,
			"text", reported.text,
		)
	} else {
		reported = newApplyStatus(commitstatus.Failure, condition.Of(condition.ManifestGone))
		cr.cfg.Log.Warn("a cluster's manifest was removed; nothing is destroyed", "cluster", cluster.Name, "commit", commit)
	}

	cr.poster.postApplyStatus(ctx, commit, cluster.Name, reported)
	cr.endPending(ctx, commit, cluster, reported)
}

// checkDeletion asks AWS whether the deletion of a cluster has finished, and returns the status to post.
func (cr *commitReporter) checkDeletion(ctx context.Context, cluster desired.Cluster) applyStatus {
	planned, err := cr.cfg.Plan(ctx, cluster)
	if err != nil {
		why := apply.ReasonOf(err).Prefix("its manifest is gone, and whether its deletion was finished is unknown: ")
		return newApplyStatus(commitstatus.Error, why)
	}
	if planned.IsDeleted() {
		return applyStatus{state: commitstatus.Success, text: reconcile.DescribeLeftovers(planned.State.Leftovers)}
	}

	return newApplyStatus(commitstatus.Failure, condition.Of(condition.DeletionUnfinished,
		"resources", printable.Count(len(planned.Plan.Changes), "resource"),
		"instances", printable.Count(len(planned.Plan.Instances), "instance"),
	))
}

// isHandedBack reports whether the state store shows that a cluster is not this service's to monitor: no manifests were ever
// applied to it, an operator has deleted Quorate's records of it, or another service has taken it over. It is false if the store
// cannot be read, which the reconcile then logs.
func (s *Service) isHandedBack(ctx context.Context, c desired.Cluster) bool {
	store, err := s.access.ClusterStore(ctx, c)
	if err != nil {
		return false
	}

	settings, _, err := records.AcceptedSettings(ctx, store)
	if err != nil {
		return awscall.Code(err) == "NoSuchBucket"
	}
	if settings.Digest == "" {
		return true
	}

	stored, found, err := state.Get[status.Stored](ctx, store, status.StoredFileName)
	if err != nil {
		return false
	}
	return found && stored.Service != s.elector.Folder()
}
