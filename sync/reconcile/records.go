package reconcile

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/state"
)

// saveRecords stores what later reconciles rely on, before anything is changed: which manifests are being applied, the cluster's
// identity (account, region, VPC and etcd volumes), its settings, and the audit record.
func (run reconcileRun) saveRecords(ctx context.Context, saved *Result) error {
	planned := saved.Planned
	if !planned.Compared && !planned.Plan.IsTeardown() {
		return nil // kops refused the manifests
	}

	// This comes first, because only the drift history from before tells what an override has released.
	if err := run.admitEdits(ctx, saved); err != nil {
		return fmt.Errorf("nothing was changed: cannot save the admitted manifests: %w", err)
	}
	result := *saved

	if err := run.recordDriftStart(ctx, result); err != nil {
		return fmt.Errorf("nothing was changed: cannot record which manifests are being applied: %w", err)
	}

	proceeds := result.AppliesManifests() || result.restoresAlone()
	if err := run.planner.Identity.Save(ctx, run.Cluster, planned.Identity, proceeds); err != nil {
		return fmt.Errorf("nothing was changed: cannot save the cluster's identity: %w", err)
	}

	if err := run.saveSettings(ctx, result); err != nil {
		return fmt.Errorf("nothing was changed: cannot save the cluster's settings: %w", err)
	}

	// Without the copy, plans of the read-only role are only too cautious, so that stops nothing.
	if err := run.planner.Store.PublishAddons(ctx, planned.Cluster); err != nil {
		run.cfg.Log.Warn("cannot store the copy of Cilium's addon", "cluster", run.Cluster.Name, "error", err)
	}

	if result.hasStartRecord() {
		if err := run.Source.RecordStart(ctx, result, run.Commit); err != nil {
			return fmt.Errorf("nothing was changed: cannot write the audit record: %w", err)
		}
	}

	if result.Mode != input.ModeApply {
		return nil
	}
	return run.planner.Restorer().ResetEtcd(ctx, run.Cluster, planned.Restore, planned.Plan)
}

// copyPause keeps a pause from ending with its record. A failure is only logged, because the pause holds, and the next reconcile tries
// again.
func (run reconcileRun) copyPause(ctx context.Context, pauses state.Pauses) {
	if !run.mayWrite() || pauses.NextCopy() == pauses.PauseCopy {
		return
	}

	store, err := run.cfg.Backend.ClusterStore(ctx, run.Cluster)
	if err == nil {
		err = records.CopyPause(ctx, store, pauses)
	}
	if err != nil {
		run.cfg.Log.Warn("cannot save that the cluster was paused or resumed", "cluster", run.Cluster.Name, "error", err)
	}
}

// copyRolloutTime lets later reconciles tell an older record of the rollout from the latest. The copy matters only if one is put back,
// so its failure is only logged.
func (run reconcileRun) copyRolloutTime(ctx context.Context, report apply.Report) {
	if !report.Acted() || !report.Rollout.RolloutActive {
		return
	}

	if err := run.planner.Store.CopyRolloutTime(ctx, run.Cluster); err != nil && ctx.Err() == nil {
		run.cfg.Log.Warn("cannot store the copy of the time of the rollout's record", "cluster", run.Cluster.Name, "error", err)
	}
}

// recordUnplannedStart returns a function that records, once, that the reconcile writes without a step. A failure is only logged,
// because it must not keep a node from being repaired.
func (run reconcileRun) recordUnplannedStart(ctx context.Context) func() {
	began := Result{Planned: planning.Planned{Cluster: run.Cluster, At: run.cfg.Now()}}

	// A sync.Once would do, but simulated time stands still while a second write waits for it.
	var mu netutil.Mutex
	isRecorded := false
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if isRecorded || !run.mayWrite() {
			return
		}

		isRecorded = true
		if err := run.Source.RecordStart(ctx, began, run.Commit); err != nil {
			run.cfg.Log.Warn("cannot save the audit record before a repair", "cluster", run.Cluster.Name, "error", err)
		}
	}
}

// recordDriftStart saves which changes a commit or a user's confirmation asks for, so that later reconciles do not take them for
// drift.
func (run reconcileRun) recordDriftStart(ctx context.Context, result Result) error {
	planned := result.Planned
	switch {
	case result.Mode == input.ModeTeardown && len(planned.Steps) > 0:
		return run.tracker.RecordDeletion(ctx)
	case planned.Drift == nil:
		return nil
	case result.AppliesManifests():
		// The plan of a later reconcile no longer shows what this one has done.
		beginsChange := !planned.Drift.PreviouslyApplied && !planned.Plan.Empty()
		if beginsChange && !planned.Drift.Irreversible {
			planned.Drift.Irreversible = planned.Render().Irreversible()
		}
		return run.tracker.RecordStart(ctx, *planned.Drift, planned.At)
	}
	return run.tracker.RecordPending(ctx, listPartsAhead(result))
}

// listPartsAhead returns what may change although the manifests wait: added capacity, a revert, and the volumes of a restore.
func listPartsAhead(result Result) drift.Parts {
	ahead := result.growth
	if result.postponed.IsSet() {
		ahead = slices.Concat(ahead, result.Planned.Plan.Changes)
	}

	parts := drift.Parts{}
	for _, change := range ahead {
		for _, field := range change.Fields {
			if field.Path != diff.InstancesField {
				parts[change.Ref] = append(parts[change.Ref], change.PartOf(field))
			}
		}
	}

	if result.restoresAlone() {
		for _, volume := range result.Planned.Restore.Log.Last().Volumes {
			parts.AddResource(volume.Ref())
		}
	}
	return parts
}

// saveSettings writes the cluster's settings if they have changed.
func (run reconcileRun) saveSettings(ctx context.Context, result Result) error {
	next := nextSettings(run.Cluster, result)
	next.Service = run.nextServiceRevision(result.Planned.Accepted.Service, result.lineage, result.AppliesManifests())
	if !cmp.Equal(next, result.Planned.Accepted, cmpopts.EquateEmpty()) {
		if err := run.planner.Store.UpdateSettings(ctx, run.Cluster, func(stored *desired.Settings) { *stored = next }); err != nil {
			return err
		}
	}

	// The copy matters only if the settings are lost, so its failure stops nothing.
	if err := run.planner.Store.CopyRotation(ctx, run.Cluster, next.Rotation); err != nil {
		run.cfg.Log.Warn("cannot store the copy of the key rotation's record", "cluster", run.Cluster.Name, "error", err)
	}
	return nil
}

// nextSettings returns the settings of the manifests if their plan is about to be applied. Otherwise it returns the accepted
// settings, with the little that must be known of manifests that wait.
func nextSettings(manifests desired.Cluster, result Result) desired.Settings {
	planned := result.Planned
	accepts := result.Mode == input.ModeApply && result.AppliesManifests()

	next := planned.Accepted
	switch {
	case accepts:
		next = planned.SettingsToAccept(manifests)
	case next.Name == "": // a cluster without a record gets only what is needed to connect to it
		next = manifests.Settings()
		next.Digest = ""
		next.SpecDigest = ""
		next.Rolling = nil
		next.VerifyBackups = 0
	default: // a pause and a resume never wait
		next.Paused = manifests.Policy.Paused
	}

	// Other manifests end an override even if they have to wait, so that it does not survive a revert.
	if request := planned.OverrideRequest(); request.Confirmed && result.AppliesManifests() {
		override := confirm.Override{ID: request.ID, Manifests: planned.SpecDigest}
		next.Confirmations = next.Confirmations.StartOverride(override, planned.At)
	} else if next.Confirmations.Override.Manifests != planned.SpecDigest {
		next.Confirmations.Override = confirm.Override{}
	}

	next.MinSizes = nextMinSizes(result)

	next.WaitingRestore = ""
	if planned.Restore.Requested {
		next.WaitingRestore = manifests.Policy.Restore.Text
	}

	// The intermediate Kubernetes versions are fixed even while the plan waits for a window or a confirmation.
	if planned.Compared && (accepts || len(planned.UpgradeSteps) > 0) {
		next.UpgradeSteps = planned.UpgradeSteps
	}
	return next
}

// nextMinSizes returns [desired.Settings.MinSizes] after a reconcile. A group or a higher size counts once AWS has it, so that a new
// group which waits for its turn is not missing. A lower size counts as soon as its plan is applied.
func nextMinSizes(result Result) map[topology.Ref]int {
	planned := result.Planned
	if !planned.Compared {
		return planned.Accepted.MinSizes
	}

	wanted := map[topology.Ref]int{}
	for _, group := range topology.Of[topology.AutoScalingGroup](planned.Comparison.Want) {
		if group.Role != topology.Bastion && group.Max > 0 && planned.Cluster.Policy.Lifecycles.Manages(group.Ref()) {
			wanted[group.Ref()] = group.Min
		}
	}

	sizes := map[topology.Ref]int{}
	for ref, size := range planned.Accepted.MinSizes {
		least, isWanted := wanted[ref]
		isDeletedNow := result.Mode.AppliesPlan() && planned.Plan.Change(ref).Effect == diff.Delete
		switch {
		case result.AppliesManifests() && isWanted:
			sizes[ref] = min(size, least)
		case !result.AppliesManifests() && !isDeletedNow:
			sizes[ref] = size
		}
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](planned.State.Topology) {
		least, isWanted := wanted[group.Ref()]
		switch {
		case isWanted && len(planned.State.Facts.ScheduledActions[group.Ref()]) > 0:
			sizes[group.Ref()] = 0 // they may decide the size
		case isWanted && group.Min == least:
			sizes[group.Ref()] = least
		}
	}
	return sizes
}

// recordOutcome stores what later reconciles need to know of one that has ended. None of its failures fails the reconcile.
func (r *Reconciler) recordOutcome(ctx context.Context, run reconcileRun, result Result) {
	if report := result.Planned.Drift; report != nil && result.Err == nil {
		if err := run.recordDriftEnd(ctx, result); err != nil {
			report.SaveError = err.Error()
		}
	}

	if err := run.endOverride(ctx, result); err != nil && ctx.Err() == nil {
		r.cfg.Log.Warn("cannot record that the override of the rules has ended", "cluster", run.Cluster.Name, "error", err)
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
	case result.Status.Reconcile.Finished && !result.postponed.IsSet() && !planned.WithholdsWork():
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

// hasEndedPlan reports whether the plan is applied. An empty one is not enough: a rollout can still roll back, and a restore is followed by
// a rollout.
func (r Result) hasEndedPlan() bool {
	return r.Status.Reconcile.PlanDone && !r.Report.Rollout.RolloutActive && !r.Planned.Restore.IsActive()
}

// endOverride forgets an override once its plan is applied, so that it releases no later drift or maintenance.
func (run reconcileRun) endOverride(ctx context.Context, result Result) error {
	if !result.hasEndedPlan() || !result.Mode.AppliesPlan() || !result.Planned.OverrideRequest().Confirmed {
		return nil
	}

	return run.planner.Store.UpdateSettings(ctx, run.Cluster, func(stored *desired.Settings) {
		stored.Confirmations.Override = confirm.Override{}
	})
}
