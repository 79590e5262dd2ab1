package reconcile

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// recordOutcome stores what later reconciles need to know of one that has ended. None of its failures fails the reconcile.
func (r *Reconciler) recordOutcome(ctx context.Context, run reconcileRun, result Result) {
	if result.Mode == input.ModeApply {
		r.exportRendering(ctx, run)
	}

	if report := result.Planned.Drift; report != nil && result.Err == nil {
		if err := run.recordDriftEnd(ctx, result); err != nil {
			report.SaveError = err.Error()
		}
	}

	if err := run.endOverride(ctx, result); err != nil && ctx.Err() == nil {
		r.cfg.Log.Warn("cannot record that the override of the rules has ended", "cluster", run.Cluster.Name, "error", err)
	}
}

// exportRendering saves the cluster's cached kops output in the state store. It tries only once per revision, and logs a failure.
func (r *Reconciler) exportRendering(ctx context.Context, run reconcileRun) {
	cluster := run.Cluster
	cache := run.planner.RenderCache
	if cache == nil {
		return
	}

	revision := cache.Revision(cluster.ConfigBase, cluster.Documents())
	previous, _ := r.exported.Swap(cluster.ConfigBase, revision)
	if revision == "" || revision == previous {
		return
	}

	if err := run.planner.Store.ExportRendering(ctx, cluster, cache, revision); err != nil && ctx.Err() == nil {
		r.cfg.Log.Warn("cannot save kops's output; another replica will run kops again", "cluster", cluster.Name, "error", err)
	}
}

// recordDriftEnd saves that the manifests are fully applied, or else which drift was corrected. The result must have a drift report.
func (run reconcileRun) recordDriftEnd(ctx context.Context, result Result) error {
	planned := result.Planned
	switch {
	case run.cfg.PlanOnly && result.Status.Reconcile.PlanDone:
		return run.tracker.RecordDone(ctx, planned.At)
	case !run.mayWrite():
		return nil
	case result.Status.Applied:
		if err := run.tracker.RecordDone(ctx, planned.At); err != nil {
			return err
		}
		return run.setAppliedTag(ctx, planned)
	case planned.Drift.CountCorrections() > 0:
		return run.tracker.RecordCorrections(ctx, *planned.Drift, result.Report.CompletedRefs(), planned.At)
	}
	return nil
}

// setAppliedTag tags the security groups that Quorate manages, as a record in AWS that a service has fully applied the cluster at
// least once. It does nothing for quorate apply, or if the cluster already has the tag.
func (run reconcileRun) setAppliedTag(ctx context.Context, planned planning.Planned) error {
	if !run.Source.TracksDrift() || planning.HasAppliedTag(planned.State) {
		return nil
	}

	var ids []string
	for _, group := range topology.Of[topology.SecurityGroup](planned.State.Topology) {
		_, isWanted := planned.Cluster.Topology.Get(group.Ref())
		isManaged := group.Ownership == topology.Owned && planned.Cluster.Policy.Lifecycles.Manages(group.Ref())
		if isWanted && isManaged {
			ids = append(ids, planned.State.Bindings[group.Ref()])
		}
	}
	if len(ids) == 0 {
		return nil
	}

	slices.Sort(ids)
	return run.applier.MarkApplied(ctx, ids)
}

// endOverride forgets an override once its plan is applied, so that it releases no later drift or maintenance. An empty plan is
// not enough: a rollout can still roll back, and a restore is followed by a rollout.
func (run reconcileRun) endOverride(ctx context.Context, result Result) error {
	isOver := result.Status.Reconcile.PlanDone && !result.Report.Rollout.RolloutActive && !result.Planned.Restore.IsActive()
	if !isOver || !result.Mode.AppliesPlan() || !result.Planned.OverrideRequest().Confirmed {
		return nil
	}

	return run.planner.Store.UpdateSettings(ctx, run.Cluster, func(stored *desired.Settings) {
		stored.Confirmations.Override = confirm.Override{}
	})
}
