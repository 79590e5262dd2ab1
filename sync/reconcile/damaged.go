package reconcile

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
)

// findGrowthDespiteDamage returns the larger sizes of worker groups that the manifests ask for, while a damaged record or tag stops
// their plan. Like a repair, they must not wait until someone has restored that. It returns none if anything else is wrong.
//
// ids has what those groups depend on, such as their subnets, which an observation without a plan lacks.
func (run reconcileRun) findGrowthDespiteDamage(ctx context.Context) (growth []diff.Change, ids topology.Bindings) {
	if !run.mayWrite() || !run.Source.TracksDrift() {
		return nil, nil
	}

	// This plan lacks what the record held, so nothing else of it is used, and it stores nothing.
	planner := run.planner
	planner.Observe = planner.Observe.WithoutDamagedTags()
	planner.Store = run.openWithoutDamaged
	planner.Identity = new(*planner.Identity)
	planner.Identity.Store = run.openWithoutDamaged
	planned, err := planner.Plan(ctx, run.Cluster)
	if err != nil || !planning.HasAppliedTag(planned.State) {
		return nil, nil
	}

	growth = run.findGrowth(planned, &rules.Verdict{Answer: rules.Wait})
	if run.Hold.IsSet() {
		_, growth = run.hold(planned)
	}

	// Without a plan, the operations know only the groups that exist.
	growth = slices.DeleteFunc(growth, func(change diff.Change) bool {
		return change.Ref.Kind != topology.KindAutoScalingGroup || change.Effect == diff.Create
	})
	if len(growth) == 0 {
		return nil, nil
	}
	return growth, planned.State.Bindings
}

func (run reconcileRun) openWithoutDamaged(ctx context.Context, cluster desired.Cluster) (*state.Store, error) {
	store, err := run.cfg.Backend.ClusterStore(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return store.WithoutDamaged(), nil
}

// checkKnownPause returns a wait for a pause that pause.json or its copy shows. Every other check takes a damaged pause.json for a
// pause. That stops each disruption, and must not also keep workers from a cluster that nobody has paused.
func (run reconcileRun) checkKnownPause(ctx context.Context) error {
	store, err := run.openWithoutDamaged(ctx, run.Cluster)
	if err != nil {
		return err
	}

	pause, err := store.Pause(ctx)
	if err != nil || pause == nil {
		return err
	}
	return condition.WaitIdle(condition.Of(condition.Paused, "why", pause, "cluster", run.Cluster.Name))
}

// predatesRollout reports whether the record is older than a rollout that a group's tags show. It then counts as lost.
//
// Say the first drain has moved a workload to a node on which it crashes, and an earlier rollout.json is put back. A rollout that began
// anew would take the missing pods for the baseline, and go on to evict the last one.
func predatesRollout(stored records.Rollout, in apply.Input) bool {
	// A rollout that is tracked saves its record as active before it writes a tag.
	if stored.Active || !in.NeedsRollout() {
		return false
	}

	return slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](in.Have()), func(group topology.AutoScalingGroup) bool {
		marks := in.Facts.Marks[group.Ref()]
		isKnown := stored.Statuses[group.Ref()].SavedMarks().RolledFrom.IsSet()
		if !marks.IsRolling || marks.RolledFrom.Held || isKnown {
			return false
		}

		// Without an old node, AWS may only be slow to show that the tag of a finished rollout is gone.
		isOld := func(instance topology.Instance) bool { return instance.Template != group.Template }
		return slices.ContainsFunc(topology.ActiveInstances(group.Ref(), in.Instances), isOld)
	})
}
