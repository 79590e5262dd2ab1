package sync

import (
	"context"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// startRemovalReport posts the commit status of a cluster whose manifests were removed. It does so in the background, because it
// may have to ask AWS. The status that summarizes all clusters stays pending until then.
func (cr *commitReporter) startRemovalReport(ctx context.Context, commit string, c desired.Cluster) {
	cr.set.mu.Lock()
	defer cr.set.mu.Unlock()
	cr.removing[c.Name] = true

	cr.tasks.Go(func() {
		ctx, report := watchdog.Begin(ctx, "removed clusters")
		defer report.End()

		cr.reportRemovedManifest(ctx, commit, c)

		cr.set.mu.Lock()
		delete(cr.removing, c.Name)
		cr.set.mu.Unlock()
		cr.postRollUp(ctx)
	})
}

// reportRemovedManifest posts the status of a cluster whose manifests were removed from the branch. It is a success only if the
// cluster had been deleted before.
func (cr *commitReporter) reportRemovedManifest(ctx context.Context, commit string, c desired.Cluster) {
	state := commitstatus.Failure
	text := commitstatus.Describe(condition.Of(condition.ManifestGone))
	if !c.Policy.Deletion {
		cr.cfg.Log.Warn("a manifest is gone; nothing is destroyed", "cluster", c.Name, "commit", commit)
	} else {
		state, text = cr.removedManifestStatus(ctx, c)
		cr.cfg.Log.Info("the manifest of a cluster that was to be deleted is gone", "cluster", c.Name, "commit", commit, "text", text)
	}

	cr.poster.postApplyStatus(ctx, commit, c.Name, state, text)
	cr.endPending(ctx, commit, c, state, text)
}

// removedManifestStatus asks AWS whether the deletion of a cluster has finished, and returns the state and text to post.
func (cr *commitReporter) removedManifestStatus(ctx context.Context, c desired.Cluster) (commitstatus.State, string) {
	planned, err := cr.cfg.Plan(ctx, c)
	switch {
	case err != nil:
		return commitstatus.Error,
			commitstatus.Describe(apply.ReasonOf(err).Prefix("its manifest is gone, and whether its deletion was finished is unknown: "))
	case planned.IsDeleted():
		return commitstatus.Success, reconcile.DescribeLeftovers(planned.State.Leftovers)
	}
	return commitstatus.Failure, commitstatus.Describe(condition.Of(condition.DeletionUnfinished,
		"resources", len(planned.Plan.Changes),
		"instances", len(planned.Plan.Instances),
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
		return awsapi.Code(err) == "NoSuchBucket"
	}
	if settings.Digest == "" {
		return true
	}

	stored, found, err := state.Get[status.Stored](ctx, store, status.StoredFileName)
	return err == nil && found && stored.Service != s.elector.Folder()
}
