package reconcile

import (
	"context"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
)

// findGrowthDespiteDamage returns the larger sizes of worker groups that the manifests ask for, while a damaged record stops their
// plan. Like a repair, they must not wait until someone has restored that record. It returns none if anything else is wrong.
func (run reconcileRun) findGrowthDespiteDamage(ctx context.Context) []diff.Change {
	if !run.mayWrite() || !run.Source.TracksDrift() {
		return nil
	}

	open := func(ctx context.Context, cluster desired.Cluster) (*state.Store, error) {
		store, err := run.cfg.Backend.ClusterStore(ctx, cluster)
		if err != nil {
			return nil, err
		}
		return store.WithoutDamaged(), nil
	}

	// This plan lacks what the record held, so nothing else of it is used, and it stores nothing.
	planner := run.planner
	planner.Store = open
	planner.Identity = new(*planner.Identity)
	planner.Identity.Store = open
	planned, err := planner.Plan(ctx, run.Cluster)
	if err != nil || !planning.HasAppliedTag(planned.State) {
		return nil
	}

	growth := run.findGrowth(planned, &rules.Verdict{Answer: rules.Wait})
	if run.Hold.IsSet() {
		_, growth = run.hold(planned)
	}

	// Without a plan, the operations know only the groups that exist.
	return slices.DeleteFunc(growth, func(change diff.Change) bool {
		return change.Ref.Kind != topology.KindAutoScalingGroup || change.Effect == diff.Create
	})
}
